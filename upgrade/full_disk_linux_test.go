package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// smallDisk gives m its own file system. fill uses up all its bytes and, if names is true, all its inodes.
func smallDisk(m *Machine, names bool) (fill func()) {
	m.T.Helper()
	if os.Geteuid() != 0 {
		m.T.Skip("needs root: it mounts a small file system")
	}
	dir := m.T.TempDir()
	options := "size=256k,mode=0700,nr_inodes=64"
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", options, "kvd-test", dir).CombinedOutput(); err != nil {
		m.T.Skipf("needs to mount a tmpfs: %v: %s", err, out)
	}
	m.T.Cleanup(func() {
		if out, err := exec.Command("umount", "-l", dir).CombinedOutput(); err != nil {
			m.T.Errorf("umount: %v: %s", err, out)
		}
	})
	m.Path = filepath.Join(dir, "kvd")
	if err := os.WriteFile(m.Path, []byte(Script("1.0.0")), 0o755); err != nil {
		m.T.Fatal(err)
	}
	return func() {
		f, err := os.OpenFile(filepath.Join(dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			m.T.Fatal(err)
		}
		defer f.Close()
		for err == nil {
			_, err = f.Write(make([]byte, 4096))
		}
		for n := 0; names && errors.Is(err, syscall.ENOSPC); n++ {
			if err := os.WriteFile(filepath.Join(dir, fmt.Sprint("log", n)), nil, 0o600); err != nil {
				return
			}
		}
		if !errors.Is(err, syscall.ENOSPC) {
			m.T.Fatal(err)
		}
	}
}

// wantNoLeftovers fails the test if the upgrade has left any files other than those for a rollback.
func wantNoLeftovers(m *Machine) {
	m.T.Helper()
	left := slices.DeleteFunc(m.Leftovers(), func(name string) bool { return strings.HasPrefix(name, "log") })
	if len(left) > 0 {
		m.T.Errorf("left over: %v", left)
	}
}

// If the disk runs out of bytes or inodes after the binary is replaced, starts are still counted, and the rollback
// still happens and is reported.
func TestAutoRollbackOnAFullDisk(t *testing.T) {
	for _, names := range []bool{false, true} {
		InBubble(t, fmt.Sprint("dies, no more names ", names), func(t *testing.T) {
			m := NewMachine(t)
			m.Leaving = smallDisk(m, names)
			fill := m.Leaving
			p := m.Boot()
			Stage(t, p, "1.1.0")
			if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
				t.Fatal(err)
			}
			<-p.Ended
			for range 3 {
				s, err := m.Start()
				if err != nil || s.UpgradedFrom != "1.0.0" {
					t.Fatalf("%+v, %v", s, err)
				}
				GuardOf(s).Trial.End() // simulates a crash
				fill()                 // use up any space that the journal has freed
			}
			if _, err := m.Start(); !errors.Is(err, ErrKilled) || m.Installed() != "1.0.0" {
				t.Fatalf("installed %s: %v", m.Installed(), err)
			}
			fill()
			wantRollbackReported(m, "exited 3 times within 1m0s of its start")
		})
		InBubble(t, fmt.Sprint("hangs, no more names ", names), func(t *testing.T) {
			m := NewMachine(t)
			m.Leaving = smallDisk(m, names)
			p := m.Boot()
			Stage(t, p, "1.1.0")
			if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
				t.Fatal(err)
			}
			<-p.Ended
			s, err := m.Start()
			if err != nil {
				t.Fatal(err)
			}
			defer GuardOf(s).Trial.End()
			time.Sleep(31 * time.Minute)
			synctest.Wait()
			m.Leaving()
			wantRollbackReported(m, "did not become ready within 30m0s")
		})
	}
}

// wantRollbackReported boots the restored binary, and checks that it ends its turn with the reason why.
func wantRollbackReported(m *Machine, why string) {
	m.T.Helper()
	p := m.Boot()
	defer p.End()
	if s := p.Guard; m.Installed() != "1.0.0" || s.PutBackFrom != "1.1.0" || !strings.Contains(s.PutBackWhy, why) {
		m.T.Errorf("installed %s, put back from %q: %q; want %q", m.Installed(), s.PutBackFrom, s.PutBackWhy, why)
	}
	r, err := p.EndOfRun()
	if err != nil || r.Status != tracking.Failed || r.Reason != "PutBack" || !strings.Contains(r.FinalState, why) {
		m.T.Errorf("%v: the run is %s %s: %s", err, r.Status, r.Reason, r.FinalState)
	}
	synctest.Wait()
	wantNoLeftovers(m)
	if s, err := m.Start(); err != nil || s.PutBackFrom != "" || len(GuardOf(s).Journal.Now().Failed) != 1 {
		m.T.Errorf("the next start: %v: %+v", err, s)
	}
}

// A failed hand-over also rolls back on a full disk, while the old process keeps serving.
func TestFailedHandOverOnAFullDisk(t *testing.T) {
	for _, names := range []bool{false, true} {
		InBubble(t, fmt.Sprint("no more names ", names), func(t *testing.T) {
			var fill func()
			h := &HandOverScenario{After: func(*Proc) { fill(); time.Sleep(3 * time.Second); fill() }}
			h.Machine = NewMachine(t)
			fill = smallDisk(h.Machine, names)
			h.Leaving = fill
			h.Edit = func(c *Config) {
				c.Restart.Overlaps = true
				if c.Started.Identity.Version == "1.1.0" {
					return
				}
				c.Restart.Restart = func(context.Context, string) error {
					fill()
					q := h.Boot()
					h.After(q)
					q.Dies()
					return errors.New("the successor ended")
				}
			}
			p := h.Boot()
			defer p.End()
			Stage(t, p, "1.1.0")
			if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
				t.Fatal(err)
			}
			r, err := p.EndOfRun()
			if err != nil || r.Reason != "PutBack" || !strings.Contains(r.FinalState, "the successor ended") {
				t.Fatalf("%v: %s %s %s", err, r.Status, r.Reason, r.FinalState)
			}
			synctest.Wait()
			if h.Installed() != "1.0.0" || p.Journal().Phase != journal.PhaseNone {
				t.Errorf("installed %s, journal %+v", h.Installed(), p.Journal())
			}
			wantNoLeftovers(h.Machine)
		})
	}
}

// If the disk becomes read-only after the binary is replaced, starts cannot be counted and no rollback is possible.
// Each start reports that and keeps serving. Once the disk is writable, starts count and the rollback happens.
func TestReadOnlyFromTheSwapOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		smallDisk(m, false)
		remount := func(how string) {
			if out, err := exec.Command("mount", "-o", "remount,"+how, filepath.Dir(m.Path)).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
		}
		m.Leaving = func() { remount("ro") }
		p := m.Boot()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		for range 5 {
			s, err := m.Start()
			if !errors.Is(err, syscall.EROFS) || !strings.Contains(err.Error(), "count this start") || s.UpgradedFrom != "1.0.0" {
				t.Fatalf("%+v, %v", s, err)
			}
			GuardOf(s).Trial.End() // simulates a crash
		}
		m.Damaged = true // this start keeps running
		q := m.Boot()
		if err := q.Until(t.Context(), func(r runstate.Run) bool {
			return r.Waiting != nil && r.Waiting.Reason == "JournalNotWritable"
		}); err != nil {
			t.Errorf("nobody is told: %v\n%s", err, m.Transcript())
		}
		q.Dies()
		m.Damaged = false
		remount("rw")
		if m.DiesAtEachStart(); m.Installed() != "1.0.0" {
			t.Fatalf("installed %s", m.Installed())
		}
		wantRollbackReported(m, "exited 3 times within 1m0s of its start")
	})
}
