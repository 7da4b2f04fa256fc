package staging_test

import (
	"bytes"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// These tests cover the guarantees of SECURITY.md that need a whole server. Package archive tests the verification of
// archives.

// A trusting server accepts releases that key has signed, and for testing also unsigned ones.
func trusting(t *testing.T, key archive.PrivateKey) *Machine {
	t.Helper()
	m := NewMachine(t)
	m.Edit = func(c *Config) { c.Keys, c.AllowUnsigned = []archive.PublicKey{key.Public()}, true }
	return m
}

func newKey(t *testing.T) archive.PrivateKey {
	t.Helper()
	key, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// upload stages a release signed by key, or an unsigned one if key is zero.
func upload(t *testing.T, p *Proc, version string, counter uint64, key archive.PrivateKey) error {
	t.Helper()
	pack := archivetest.Pack(t, archivetest.Spec{
		Product: "kvd", Program: "kvd", Version: version, Counter: counter, Key: key, Unsigned: key.IsZero(),
		Files: map[string][]byte{"bin/" + guard.Goos + "/" + guard.Goarch + "/kvd": []byte(Script(version))},
	})
	_, err := p.Stage(t.Context(), bytes.NewReader(pack.Bytes), api.StageOptions{Size: int64(len(pack.Bytes))})
	return err
}

// install has p install a release, and returns the process of the new binary once the run has ended.
func install(t *testing.T, m *Machine, p *Proc, version string, counter uint64, key archive.PrivateKey) *Proc {
	t.Helper()
	if err := upload(t, p, version, counter, key); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
		t.Fatal(err)
	}
	<-p.Ended
	next := m.Boot()
	if r, err := next.EndOfRun(); err != nil || r.Status != tracking.Finished {
		t.Fatalf("%s %s: %v", r.Status, r.FinalState, err)
	}
	return next
}

// A release needs the configured number of signatures.
func TestThreshold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := newKey(t)
		m := NewMachine(t)
		m.Edit = func(c *Config) {
			c.Keys, c.Threshold, c.AllowUnsigned = []archive.PublicKey{key.Public(), newKey(t).Public()}, 2, false
		}
		p := m.Boot()
		defer p.End()
		WantRefusal(t, upload(t, p, "1.1.0", 1, key), Untrusted, archive.ThresholdUnmet)
	})
}

// A caller who may stage can use only the space of one archive, within the size limits.
func TestLimitsOfAnArchive(t *testing.T) {
	for reason, edit := range map[string]func(*Config){
		"ArchiveTooLarge": func(c *Config) { c.MaxArchive = 100 },
		archive.TooLarge:  func(c *Config) { c.MaxUnpacked = 100 },
	} {
		t.Run(reason, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := NewMachine(t)
				m.Edit = edit
				p := m.Boot()
				defer p.End()
				WantRefusal(t, upload(t, p, "1.1.0", 1, archive.PrivateKey{}), TooLarge, reason)
			})
		})
	}
}

// An endless upload is read only up to the size limit.
func TestEndlessUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const most = 1 << 20
		m := NewMachine(t)
		m.Edit = func(c *Config) { c.MaxArchive = most }
		p := m.Boot()
		defer p.End()
		body := &zeros{end: 10 * most}
		_, err := p.Stage(t.Context(), body, api.StageOptions{Size: -1})
		WantRefusal(t, err, TooLarge, "ArchiveTooLarge")
		if body.read > 2*most {
			t.Errorf("%d bytes were read, where %d are allowed", body.read, most)
		}
	})
}

// zeros is a reader of zero bytes, up to end.
type zeros struct{ read, end int }

func (z *zeros) Read(p []byte) (int, error) {
	if z.read >= z.end {
		return 0, io.EOF
	}
	clear(p)
	z.read += len(p)
	return len(p), nil
}

// The signatures of a removed key no longer count, even on a release that is already staged.
func TestRemovedKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stolen, other := newKey(t), newKey(t)
		trusted := stolen
		m := NewMachine(t)
		m.Edit = func(c *Config) { c.Keys, c.AllowUnsigned = []archive.PublicKey{trusted.Public()}, false }
		p := m.Boot()
		if err := upload(t, p, "1.1.0", 1, stolen); err != nil {
			t.Fatal(err)
		}
		p.End()
		trusted = other
		p = m.Boot()
		defer p.End()
		if _, err := p.Start(t.Context(), StartOptions{}); err == nil {
			t.Error("it is installed all the same")
		}
		var r runstate.Run
		err := p.Until(p.Ctx, func(now runstate.Run) bool { r = now; return r.Status == tracking.Failed })
		if err != nil || r.Reason != archive.UnknownKey || !strings.Contains(r.FinalState, stolen.ID()) || !strings.Contains(r.FinalState, "Next: sign the release with enough trusted keys") {
			t.Errorf("%s: %s; %v", r.Reason, r.FinalState, err)
		}
		WantRefusal(t, upload(t, p, "1.1.0", 1, stolen), Untrusted, archive.UnknownKey)
	})
}

// After a release with the maximum counter, a machine accepts lower counters only once its journal is moved away.
func TestCounterUsedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := newKey(t)
		m := trusting(t, key)
		p := install(t, m, m.Boot(), "1.1.0", 1<<53, key)
		WantRefusal(t, upload(t, p, "1.2.0", 2, key), Untrusted, archive.RolledBack)
		p = install(t, m, p, "1.2.0", 1<<53, key)
		p.End()
		if err := os.Rename(binfile.DefaultJournalPath(binfile.Program{Path: m.Path}), m.Path+".moved"); err != nil {
			t.Fatal(err)
		}
		install(t, m, m.Boot(), "1.3.0", 2, key).End()
	})
}

// A rollback does not weaken a machine's trust restrictions.
func TestTrustSurvivesRollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := newKey(t)
		m := trusting(t, key)
		p := install(t, m, m.Boot(), "1.1.0", 5, key)
		p = install(t, m, p, "1.2.0", 6, key)
		if _, err := p.Rollback(t.Context(), api.RollbackOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		p = m.Boot()
		defer func() { p.End() }()
		if r, err := p.EndOfRun(); err != nil || r.Status != tracking.Finished || m.Installed() != "1.1.0" {
			t.Fatalf("%s, %s is installed: %v", r.FinalState, m.Installed(), err)
		}
		WantRefusal(t, upload(t, p, "1.3.0", 5, key), Untrusted, archive.RolledBack)
		WantRefusal(t, upload(t, p, "1.3.0", 7, archive.PrivateKey{}), Untrusted, archive.Unsigned)
	})
}

// A release that is only staged, or has not become healthy, does not set the latch.
func TestLatchWaitsForTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := newKey(t)
		m := trusting(t, key)
		p := m.Boot()
		if err := upload(t, p, "1.1.0", 7, key); err != nil {
			t.Fatal(err)
		}
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		q := m.Boot() // the new binary, which has joined but is not accepted yet
		defer q.End()
		if err := q.Until(t.Context(), func(r runstate.Run) bool {
			return r.Turn(m.ID) != nil && r.Turn(m.ID).State == tracking.Rejoining
		}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if now := q.Trust.Policy(); now.Floor != 0 || !now.AllowUnsigned {
			t.Errorf("on trial: floor %d, unsigned allowed %v", now.Floor, now.AllowUnsigned)
		}
		if r, err := q.EndOfRun(); err != nil || r.Status != tracking.Finished {
			t.Fatalf("%s: %v", r.FinalState, err)
		}
		if now := q.Trust.Policy(); now.Floor != 7 || now.AllowUnsigned {
			t.Errorf("accepted: floor %d, unsigned allowed %v", now.Floor, now.AllowUnsigned)
		}
	})
}
