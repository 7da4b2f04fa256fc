package staging_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

const ballast = 200 << 20

// BenchmarkReplicate stages a 200 MB archive on a cluster over loopback, including upload, distribution, verification
// and unpacking. It alternates with a baseline, in which as many receivers copy, hash and sync the same file from a
// plain server. Memory is the growth of the whole process, with all members.
//
//	go test -run '^$' -bench Replicate -benchtime 5x ./upgrade/internal/run/staging
func BenchmarkReplicate(b *testing.B) {
	for _, n := range []int{3, 5} {
		b.Run(fmt.Sprintf("members=%d", n), func(b *testing.B) {
			var ours, plain, memory []float64
			for range b.N {
				c := bigCrowd(b, n)
				file := bigFile(b, c)
				emptyStores(c)
				for _, m := range c.Members {
					c.Boot(m)
				}
				took, peak := measured(b, func() {
					f, err := os.Open(file)
					if err != nil {
						b.Fatal(err)
					}
					defer f.Close()
					if _, err := c.Members["m1"].Stage(b.Context(), f, api.StageOptions{Size: -1}); err != nil {
						b.Fatal(err)
					}
				})
				ours, memory = append(ours, took.Seconds()), append(memory, peak)
				for _, m := range c.Members {
					m.Stop()
				}
				took, _ = measured(b, func() { copyAll(b, file, n-1) })
				plain = append(plain, took.Seconds())
				emptyStores(c)
			}
			b.ReportMetric(median(ours), "s/stage")
			b.ReportMetric(median(plain), "s/copy")
			b.ReportMetric(slices.Max(memory)/float64(n), "MB-peak/member")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// bigCrowd returns a cluster that is not running, and whose first member has an archive.
func bigCrowd(b *testing.B, n int) *Crowd {
	b.Helper()
	c := CrowdWith(b, func(id string, c *upgrade.Config) {
		dir, err := archive.OpenDir(filepath.Join(filepath.Dir(c.Started.Program.Path), "store"))
		if err != nil {
			b.Fatal(err)
		}
		c.Archives, c.Keys, c.AllowUnsigned, c.StageTimeout = dir, nil, true, 5*time.Minute
	})
	for i := range n {
		c.Boot(c.Join(fmt.Sprintf("m%d", i+1), i == 0)).Stop()
	}
	r, w := io.Pipe()
	go func() {
		_, err := archive.Pack(w, archive.PackConfig{
			Manifest: archive.Manifest{Product: "kvd", Version: "2.0.0", Counter: 1}, Stored: true,
			Files: []archive.PackFile{
				{Name: "bin/" + Platform().String() + "/kvd", Open: func() (io.ReadCloser, error) {
					return io.NopCloser(bytes.NewReader(archivetest.Program(Platform(), "new"))), nil
				}},
				{Name: "share/ballast", Open: func() (io.ReadCloser, error) {
					return io.NopCloser(io.LimitReader(rand.NewChaCha8([32]byte{1}), ballast)), nil
				}},
			},
		})
		w.CloseWithError(err)
	}()
	if _, err := c.Members["m1"].Blobs.Put(b.Context(), "", r); err != nil {
		b.Fatal(err)
	}
	return c
}

func write(c *Crowd, key string, encode func() ([]byte, error)) {
	c.T.Helper()
	data, err := encode()
	if err != nil {
		c.T.Fatal(err)
	}
	_, rev, err := c.Record.Load(context.Background(), key)
	if err == nil {
		_, err = c.Record.Swap(context.Background(), key, rev, data)
	}
	if err != nil {
		c.T.Fatal(err)
	}
}

// emptyStores empties the stores and the record.
func emptyStores(c *Crowd) {
	for _, m := range c.Members {
		for info := range m.Blobs.List(context.Background()) {
			m.Blobs.Delete(context.Background(), info.Digest)
		}
	}
	write(c, runstate.KeyRun, runstate.Run{}.Encode)
	for id := range c.Members {
		write(c, runstate.KeyMember+id, runstate.Report{}.Encode)
	}
}

// bigFile returns a copy of the archive outside any store.
func bigFile(b *testing.B, c *Crowd) string {
	b.Helper()
	path := filepath.Join(b.TempDir(), "archive")
	for info := range c.Members["m1"].Blobs.List(b.Context()) {
		r, _, err := c.Members["m1"].Blobs.Open(b.Context(), info.Digest)
		if err != nil {
			b.Fatal(err)
		}
		f, err := os.Create(path)
		if err != nil {
			b.Fatal(err)
		}
		if _, err := io.Copy(f, r); err != nil {
			b.Fatal(err)
		}
		r.Close()
		f.Sync()
		f.Close()
	}
	return path
}

// copyAll is the baseline: n receivers copy one file.
func copyAll(b *testing.B, file string, n int) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, file) }))
	defer s.Close()
	dir := b.TempDir()
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			resp, err := http.Get(s.URL)
			if err != nil {
				b.Error(err)
				return
			}
			defer resp.Body.Close()
			f, err := os.Create(filepath.Join(dir, strconv.Itoa(i)))
			if err != nil {
				b.Error(err)
				return
			}
			defer f.Close()
			if _, err := io.Copy(io.MultiWriter(f, sha256.New()), resp.Body); err != nil {
				b.Error(err)
			}
			if err := f.Sync(); err != nil {
				b.Error(err)
			}
		})
	}
	all.Wait()
	for i := range n {
		os.Remove(filepath.Join(dir, strconv.Itoa(i)))
	}
}

// measured returns how long do took, and by how many MB the memory of the
// process grew meanwhile, at most.
func measured(b *testing.B, do func()) (time.Duration, float64) {
	runtime.GC()
	debug.FreeOSMemory()
	os.WriteFile("/proc/self/clear_refs", []byte("5"), 0) // forget the peak
	before := memoryOf(b, "VmRSS")
	begin := time.Now()
	do()
	return time.Since(begin), memoryOf(b, "VmHWM") - before
}

func memoryOf(b *testing.B, what string) float64 {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		b.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(status), what+":")
	kb, err := strconv.Atoi(strings.Fields(rest)[0])
	if err != nil {
		b.Fatal(err)
	}
	return float64(kb) / 1000
}

func median(x []float64) float64 {
	slices.Sort(x)
	return x[len(x)/2]
}
