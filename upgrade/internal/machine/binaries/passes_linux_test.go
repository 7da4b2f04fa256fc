package binaries_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// passes returns the bytes that this process reads and writes during do, as multiples of size. No other test of this
// package runs concurrently.
func passes(t *testing.T, size int, do func()) (read, written float64) {
	count := func(sign float64) {
		var r, w float64
		text, err := os.ReadFile("/proc/self/io")
		hosttest.Needs(t, err == nil, "a kernel that counts what a process reads and writes")
		if _, err := fmt.Sscanf(string(text), "rchar: %f\nwchar: %f", &r, &w); err != nil {
			t.Fatal(err)
		}
		read, written = read+sign*r/float64(size), written+sign*w/float64(size)
	}
	count(-1)
	do()
	count(+1)
	return read, written
}

// During a run, the new binary is read once for its probe, and read and written once to prepare it. The old one is
// never read.
func TestBinaryReadAndWriteCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		store, err := archive.OpenDir(hosttest.FastDir(t))
		if err := errors.Join(err, os.WriteFile(m.Path, []byte(Ballast()+Script("1.0.0")), 0o755)); err != nil {
			t.Fatal(err)
		}
		m.Edit = func(c *Config) { c.Archives = store }
		p := m.Boot()
		next := PackedAs(t, "1.1.0", Ballast()+Script("1.1.0")) // of the same size, and differs late
		if _, err := p.Stage(t.Context(), bytes.NewReader(next), api.StageOptions{Size: -1}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		read, written := passes(t, len(Ballast()), func() {
			if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
				t.Fatal(err)
			}
			<-p.Ended
			if r := m.RunToEnd(); r.Status != tracking.Finished {
				t.Fatal(r.FinalState)
			}
		})
		// Machine.Boot and the probe's shell read it once each. Commit reads it twice, since no stamp settles under
		// synctest's clock.
		read -= 4
		if read > 2.5 || written > 1.5 {
			t.Errorf("read %.2f and wrote %.2f times the size of the program, want 2 and 1", read, written)
		}
	})
}

// An overwritten binary is detected even if its inode, size and modification time are unchanged.
func TestOverwrittenInPlace(t *testing.T) {
	m := NewMachine(t)
	s, err := m.Start()
	if err != nil {
		t.Fatal(err)
	}
	started := GuardOf(s)
	running, err := started.Program.Digest(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	set := binaries.New(binaries.Config{Started: started})
	for was := binfile.Info(started.Program); ; { // until the clock of the file system has moved
		err := errors.Join(os.WriteFile(m.Path, []byte(Script("1.2.0")), 0), os.Chtimes(m.Path, time.Time{}, was.Written))
		now, statErr := durable.OS{}.Lstat(m.Path)
		if err := errors.Join(err, statErr); err != nil {
			t.Fatal(err)
		}
		if !now.Changed.Equal(was.Changed) {
			break
		}
	}
	set.KeepBoth(t.Context(), running)
	if manual, err := set.NoteDisplaced(t.Context(), archive.DigestOf(nil)); !manual || err != nil {
		t.Errorf("installed manually: %v, %v", manual, err)
	}
}
