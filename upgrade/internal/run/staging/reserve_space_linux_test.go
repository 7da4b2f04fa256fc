package staging_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// unit scales the disks and archives of these tests.
const unit = 128 << 10

// A disk is a small file system with an archive store. It records the lowest free space during writes.
type disk struct {
	archive.Store
	t     testing.TB
	dir   string
	low   atomic.Int64 // bytes that were free at the worst moment
	total int64
	puts  atomic.Int64
	opens atomic.Int64
	lacks chan struct{} // signalled when its server finds too little free space
}

// A noSpaceLog is the logger of that server, and signals disk.lacks.
type noSpaceLog struct {
	upgrade.Logger
	d *disk
}

func (l noSpaceLog) Debug(msg string, args ...any) {
	if msg == "no free space for an archive" {
		select {
		case l.d.lacks <- struct{}{}:
		default:
		}
	}
}

func newDisk(t testing.TB, size int) *disk {
	t.Helper()
	hosttest.Needs(t, os.Geteuid() == 0, "root")
	d := &disk{t: t, dir: t.TempDir(), lacks: make(chan struct{})}
	options := fmt.Sprint("mode=0700,size=", size)
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", options, "kvd-test", d.dir).CombinedOutput(); err != nil {
		hosttest.Needs(t, false, fmt.Sprintf("to mount a tmpfs: %v: %s", err, out))
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", "-l", d.dir).CombinedOutput(); err != nil {
			t.Errorf("umount: %v: %s", err, out)
		}
	})
	var err error
	d.Store, err = archive.OpenDir(filepath.Join(d.dir, "archives"))
	if err != nil {
		t.Fatal(err)
	}
	_, d.total = d.space()
	d.low.Store(d.total)
	return d
}

func (d *disk) space() (free, total int64) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(d.dir, &s); err != nil {
		d.t.Error(err)
	}
	return int64(s.Bavail) * s.Bsize, int64(s.Blocks) * s.Bsize
}

func (d *disk) Put(ctx context.Context, want archive.Digest, r io.Reader) (archive.Digest, error) {
	d.puts.Add(1)
	defer d.measure()
	return d.Store.Put(ctx, want, &measuringReader{r, d})
}

func (d *disk) Open(ctx context.Context, digest archive.Digest) (io.ReadSeekCloser, int64, error) {
	d.opens.Add(1)
	return d.Store.Open(ctx, digest)
}

func (d *disk) measure() {
	free, _ := d.space()
	for low := d.low.Load(); free < low && !d.low.CompareAndSwap(low, free); low = d.low.Load() {
	}
}

type measuringReader struct {
	r io.Reader
	d *disk
}

func (l *measuringReader) Read(p []byte) (int, error) {
	l.d.measure()
	return l.r.Read(p)
}

// wantReserve fails the test if less than a twentieth of the disk was left at any time.
func (d *disk) wantReserve() {
	d.t.Helper()
	if low := d.low.Load(); low < d.total/20 {
		d.t.Errorf("only %d of %d bytes were left to the server", low, d.total)
	}
}

// fill occupies all but free bytes of the disk, until the returned function is called.
func (d *disk) fill(free int64) (empty func()) {
	d.t.Helper()
	path := filepath.Join(d.dir, "data")
	now, _ := d.space()
	if err := os.WriteFile(path, make([]byte, now-free), 0o600); err != nil {
		d.t.Fatal(err)
	}
	return func() {
		if err := os.Remove(path); err != nil {
			d.t.Error(err)
		}
	}
}

// on puts the archive stores of the members in disks on those disks.
func on(disks map[string]*disk) func(string, *upgrade.Config) {
	return func(id string, c *upgrade.Config) {
		if d := disks[id]; d != nil {
			c.Archives, c.StoreDir, c.Logger = d, d.dir, noSpaceLog{c.Logger, d}
		}
	}
}

// compressible returns a small archive that unpacks to size bytes.
func compressible(c *Crowd, version string, size int) archivetest.Packed {
	c.T.Helper()
	return archivetest.Pack(c.T, archivetest.Spec{Product: "kvd", Program: "kvd", Version: version, Key: c.Key,
		Files: map[string][]byte{"share/ballast": make([]byte, size)}})
}

// fullRefusal checks for the refusal that member lacks free space.
func fullRefusal(t testing.TB, err error, member string) {
	t.Helper()
	no := WantRefusal(t, err, upgrade.NoSpace, "StoreFull")
	if no.Member != member || !strings.Contains(no.Message, "free") || !strings.Contains(no.Message, "need") {
		t.Errorf("names %q, and not both what is free and what is needed: %s", no.Member, no.Message)
	}
}

// A server refuses an archive that, packed or unpacked, would leave less than the reserve on its disk, and keeps
// nothing of it.
func TestDiskReserveIsKept(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	d := newDisk(t, 32*unit)
	c := CrowdWith(t, on(map[string]*disk{"m1": d}), "m1")
	m := c.Members["m1"]
	_, err := m.Stage(t.Context(), Unread{T: t}, api.StageOptions{Size: 31 * unit})
	fullRefusal(t, err, "m1")
	if d.puts.Load() > 0 {
		t.Error("something was written for an archive that was known not to fit")
	}
	_, err = c.Stage("m1", compressible(c, "1.1.0", 31*unit))
	fullRefusal(t, err, "m1")
	big := c.Release("1.1.0", 40*unit)
	_, err = m.Stage(t.Context(), bytes.NewReader(big.Bytes), api.StageOptions{Size: -1})
	if no := WantRefusal(t, err, upgrade.NoSpace, "StoreFull"); !strings.Contains(no.Message, "nearly full") {
		t.Errorf("%s", no.Message)
	}
	d.wantReserve()
	if !c.Empty("m1") || c.Run().Status != tracking.None {
		t.Errorf("something is left, run %s", c.Run().Status)
	}
	if _, err := c.Stage("m1", c.Release("1.1.0", 10*unit)); err != nil {
		t.Error(err)
	}
	d.wantReserve()
	if err := m.Unstage(t.Context(), api.UnstageOptions{}); err != nil {
		t.Fatal(err)
	}
	// The operator can skip that check.
	d.fill(unit)
	small := c.Release("1.1.0", unit/10)
	_, err = c.Stage("m1", small)
	fullRefusal(t, err, "m1")
	if _, err := m.Stage(t.Context(), bytes.NewReader(small.Bytes), api.StageOptions{Size: -1, Skip: []string{"store-space"}}); err != nil {
		t.Error(err)
	}
}

// A member without free space is named before anything is written. The packed size comes from the request, and the
// unpacked size from the archive's head.
func TestFreeSpaceOnEveryMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(t, 32*unit)
		c := CrowdWith(t, on(map[string]*disk{"m3": d}), "m1", "m2", "m3")
		_, err := c.Members["m1"].Stage(t.Context(), Unread{T: t}, api.StageOptions{Size: 31 * unit})
		fullRefusal(t, err, "m3")
		_, err = c.Stage("m1", compressible(c, "1.1.0", 31*unit))
		fullRefusal(t, err, "m3")
		if r := c.Run(); r.Status != tracking.None || r.Rev != 0 || d.puts.Load() > 0 || !c.Empty("m1") {
			t.Errorf("run %s, revision %d; %d blobs were written on m3", r.Status, r.Rev, d.puts.Load())
		}
		if _, err := c.Stage("m1", c.Release("1.1.0", 5*unit)); err != nil {
			t.Error(err)
		}
	})
}

// withoutSpaceReports hides the other members' free space from m.
func withoutSpaceReports(m *Member) {
	m.Wire.Set(nil, func(r *http.Request, resp *http.Response) {
		if !strings.HasSuffix(r.URL.Path, "/peer/report") {
			return
		}
		var p peerapi.Report
		json.NewDecoder(resp.Body).Decode(&p)
		p.Room = nil
		b, _ := json.Marshal(p)
		resp.Body = io.NopCloser(bytes.NewReader(b))
	})
}

// packs are an archive of 30 units, and a small one that unpacks to that size.
var packs = map[string]func(*Crowd) archivetest.Packed{
	"the archive":   func(c *Crowd) archivetest.Packed { return c.Release("1.1.0", 30*unit) },
	"what is in it": func(c *Crowd) archivetest.Packed { return compressible(c, "1.1.0", 30*unit) },
}

// If a member turns out to lack space only after the archive is in the record, staging ends for all members.
func TestNoSpaceAfterUpload(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, pack := range packs {
		InBubble(t, "for "+name, func(t *testing.T) {
			d := newDisk(t, 32*unit)
			c := CrowdWith(t, on(map[string]*disk{"m2": d}), "m1", "m2")
			withoutSpaceReports(c.Members["m1"])
			_, err := c.Stage("m1", pack(c))
			fullRefusal(t, err, "m2")
			if r := c.Run(); r.Status != tracking.None {
				t.Errorf("the run is %s", r.Status)
			}
			emptyEverywhere(c)
			d.wantReserve()
			if _, err := c.Stage("m1", c.Release("1.1.0", 5*unit)); err != nil {
				t.Error(err)
			}
		})
	}
}

// cancelOnStage is a record that ends the upload's request once the run is written.
type cancelOnStage struct {
	tracking.Store
	gone func()
}

func (l cancelOnStage) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	rev, err := l.Store.Swap(ctx, key, old, value)
	if r, _ := runstate.DecodeRun(value); key == runstate.KeyRun && r.Status == tracking.Staging {
		l.gone()
	}
	return rev, err
}

// If no request waits for the staging any more, a member without free space reports that, writes nothing, and continues
// once there is space.
func TestWaitsForFreeSpace(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, pack := range packs {
		t.Run("for "+name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				d := newDisk(t, 96*unit)
				ctx, gone := context.WithCancel(t.Context())
				defer gone()
				c := CrowdWith(t, func(id string, c *upgrade.Config) {
					on(map[string]*disk{"m2": d})(id, c)
					if id == "m1" {
						c.Tracking = cancelOnStage{c.Tracking, gone}
					}
				}, "m1", "m2")
				withoutSpaceReports(c.Members["m1"])
				empty := d.fill(20 * unit)
				p := pack(c)
				opt := api.StageOptions{Size: int64(len(p.Bytes))}
				if _, err := c.Members["m1"].Stage(ctx, bytes.NewReader(p.Bytes), opt); err == nil {
					t.Fatal("staged without room")
				}
				c.Until("m2 says what it lacks", func() bool {
					l := c.Report("m2").Lacks
					return l != nil && strings.Contains(l.Text, "free") && strings.Contains(l.Text, "needed")
				})
				wrote, read := d.puts.Load(), d.opens.Load()
				for range 3 {
					select {
					case <-d.lacks:
					case <-time.After(20 * time.Second):
						t.Fatal("it does not look whether there is room")
					}
				}
				if now := d.puts.Load(); now != wrote || wrote > 1 {
					t.Errorf("%d blobs were written on a disk without room for them, %d more later", wrote, now-wrote)
				}
				if now := d.opens.Load(); now != read {
					t.Errorf("it was tried again without room: %d more blobs were opened", now-read)
				}
				empty()
				c.Until("staged", func() bool { return c.Run().Status == tracking.Staged })
				if err := c.Holds("m2", p); err != nil {
					t.Error(err)
				}
				d.wantReserve()
			})
		})
	}
}

// If two archives do not fit, one that was installed everywhere is deleted for the next. The archive of a failed run is
// kept for a retry.
func TestOldArchiveFreesSpace(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, status := range []tracking.Status{tracking.Finished, tracking.Failed} {
		InBubble(t, string(status), func(t *testing.T) {
			disks := map[string]*disk{"m1": newDisk(t, 64*unit), "m2": newDisk(t, 64*unit)}
			c := CrowdWith(t, on(disks), "m1", "m2")
			first, next := c.Release("1.1.0", 20*unit), c.Release("1.2.0", 21*unit)
			if _, err := c.Stage("m1", first); err != nil {
				t.Fatal(err)
			}
			end(c, status)
			time.Sleep(time.Second) // or m2 would report its free space from before the first archive
			_, err := c.Stage("m1", next)
			if status == tracking.Failed {
				fullRefusal(t, err, "m1")
				if no := err.(*upgrade.Refusal); !strings.Contains(no.Remedy, "unstage") {
					t.Errorf("does not say what else is there: %s", no.Remedy)
				}
				next = first
			} else if err != nil {
				t.Fatal(err)
			}
			for id, d := range disks {
				if err := c.Holds(id, next); err != nil {
					t.Errorf("%s: %v", id, err)
				}
				d.wantReserve()
			}
		})
	}
}

// end puts on record that the run has ended.
func end(c *Crowd, status tracking.Status) {
	c.T.Helper()
	data, rev, err := c.Record.Load(c.T.Context(), runstate.KeyRun)
	if err != nil {
		c.T.Fatal(err)
	}
	r, err := runstate.DecodeRun(data)
	if err != nil {
		c.T.Fatal(err)
	}
	r.Status = status
	r.Rev++
	if data, err = r.Encode(); err == nil {
		_, err = c.Record.Swap(c.T.Context(), runstate.KeyRun, rev, data)
	}
	if err != nil {
		c.T.Fatal(err)
	}
}

// Before fetching an archive, a member checks the size in the record against its own limit.
func TestTooLargeForAMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := CrowdWith(t, func(id string, c *upgrade.Config) {
			if id == "m2" {
				c.MaxArchive = 1 << 20
			}
		}, "m1", "m2")
		_, err := c.Stage("m1", c.Release("1.1.0", 2<<20))
		no := WantRefusal(t, err, upgrade.TooLarge, archive.TooLarge)
		if no.Member != "m2" || !strings.Contains(no.Message, "Config.MaxArchive") {
			t.Errorf("names %q: %s", no.Member, no.Message)
		}
		if asked := c.Members["m2"].Wire.Asked(); len(asked) > 0 {
			t.Errorf("m2 asked for the archive: %q", asked)
		}
	})
}

// The disk of an archive.Dir need not be named.
func TestFreeSpaceOfADir(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, err := archive.OpenDir(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		c := CrowdWith(t, func(_ string, c *upgrade.Config) { c.Archives = store }, "m1")
		if r, err := c.Members["m1"].PeerReport(t.Context()); err != nil || r.Room == nil {
			t.Errorf("%+v, %v", r, err)
		}
	})
}
