package upgrade_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A new binary is not read right after the restart, because the waiting clients need the CPU.
func TestNewBinaryIsNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		b, err := os.ReadFile(m.Path)
		if err != nil {
			t.Fatal(err)
		}
		s, err := m.Start()
		defer GuardOf(s).Trial.End()
		if err == nil {
			err = os.WriteFile(m.Path, []byte("other bytes in the same file"), 0o755)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, err := s.Program.Digest(t.Context()); err != nil || got != archive.DigestOf(b) {
			t.Errorf("%s, %v", got, err)
		}
	})
}

// A binary that crashes at each start is rolled back at the fourth, and the previous binary reports that to the
// cluster.
func TestAutoRollbackAfterCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		for range 3 {
			s, err := m.Start()
			if err != nil || s.UpgradedFrom != "1.0.0" {
				t.Fatalf("%+v, %v", s, err)
			}
			GuardOf(s).Trial.End() // simulates a crash
		}
		started := ""
		s := guard.NewStarted(guard.Identity{Product: "kvd", Version: "1.1.0"})
		s.Process.Start = func(p string) error { started = p; return ErrKilled }
		p, err := ProgramAt(m.Path)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.BootAs(Inner(p)); !errors.Is(err, ErrKilled) || !strings.Contains(err.Error(), "exited 3 times within 1m0s") {
			t.Error(err)
		}
		if started != m.Path || m.Installed() != "1.0.0" {
			t.Errorf("started %q, installed %s", started, m.Installed())
		}
		WantRolledBack(t, m, "exited 3 times within 1m0s of its start")
	})
}

// A start that lasts, or that ends because it was asked to, does not count.
func TestStartsThatLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		for i := range 10 {
			s, err := m.Start()
			if err != nil {
				t.Fatal(err)
			}
			if i%2 == 0 {
				time.Sleep(time.Minute)
				synctest.Wait()
				GuardOf(s).Trial.End()
			} else {
				s.AskedToEnd()
			}
		}
		if m.Installed() != "1.1.0" {
			t.Errorf("installed %s", m.Installed())
		}
	})
}

// A binary that hangs before it serves is rolled back at its deadline. The reason names the setting that raises it.
func TestAutoRollbackOfHang(t *testing.T) {
	if !strings.Contains(guard.MoreTime, "confirm timeout") {
		t.Fatal(guard.MoreTime)
	}
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		s, err := m.Start()
		if err != nil {
			t.Fatal(err)
		}
		defer GuardOf(s).Trial.End()
		time.Sleep(30*time.Minute - time.Second)
		synctest.Wait()
		if m.Installed() != "1.1.0" {
			t.Fatal("put back too early")
		}
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if m.Installed() != "1.0.0" {
			t.Fatalf("installed %s", m.Installed())
		}
		WantRolledBack(t, m, "did not become ready within 30m0s"+guard.MoreTime)
	})
}

// A binary that serves but is never ready for long enough is also rolled back.
func TestAutoRollbackIfNeverHealthy(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, ready := range map[string]func(age time.Duration) error{
		"never ready": func(time.Duration) error { return errors.New("no licence") },
		"flaps": func(age time.Duration) error {
			if age/(5*time.Second)%2 == 0 {
				return nil
			}
			return errors.New("no licence")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := NewMachine(t)
				m.Edit = func(c *Config) {
					if started := c.Started; started.Identity.Version == "1.1.0" {
						begin := time.Now()
						c.Ready = func(context.Context) error { return ready(time.Since(begin)) }
					}
				}
				p := m.Boot()
				Stage(t, p, "1.1.0")
				if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
					t.Fatal(err)
				}
				<-p.Ended
				q := m.Boot()
				time.Sleep(30*time.Minute + time.Second)
				synctest.Wait()
				if m.Installed() != "1.0.0" {
					t.Fatalf("installed %s after its time:\n%s", m.Installed(), m.Transcript())
				}
				q.Dies()
				WantRolledBack(t, m, "")
			})
		})
	}
}

// A rollback is reported to the application at every start until one reaches Run, because a start that crashes earlier
// may not have restored its data. Only then is the acknowledgement written.
func TestAutoRollbackIsReportedUntilRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		if m.DiesAtEachStart(); m.Installed() != "1.0.0" {
			t.Fatalf("installed %s", m.Installed())
		}
		for i := range 2 { // a third crash of the previous binary would excuse the release
			s, err := m.Start()
			if err != nil || s.PutBackFrom != "1.1.0" || !strings.Contains(s.PutBackWhy, "exited 3 times") {
				t.Fatalf("start %d: %+v, %v", i, s, err)
			}
			if i == 1 { // something else is noted meanwhile
				if err := GuardOf(s).Journal.Edit(func(j *journal.Journal) { j.Floor++ }); err != nil {
					t.Fatal(err)
				}
			}
		}
		WantRolledBack(t, m, "exited 3 times")
		s, err := m.Start()
		if err != nil || s.PutBackFrom != "" {
			t.Errorf("told again after Run: %+v, %v", s, err)
		}
		GuardOf(s).Trial.End() // the run that WantRolledBack started may have installed the new binary
	})
}
