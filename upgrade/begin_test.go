package upgrade_test

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// probeOnly simulates a start that gets no further than Probe. If it rolls back, started is the restored binary's path.
func probeOnly(m *Machine) (started string) {
	m.T.Helper()
	s := guard.NewStarted(guard.Identity{Product: "kvd", Version: m.Installed()})
	starts := make(chan string, 1)
	s.Process.Start = func(p string) error { starts <- p; return ErrKilled }
	p, err := ProgramAt(m.Path)
	if err != nil {
		m.T.Fatal(err)
	}
	s.BeginAs(Inner(p))
	select {
	case started = <-starts:
	default:
	}
	return started
}

// A binary that exits between Probe and Boot is rolled back like one that exits later.
func TestAutoRollbackBeforeBoot(t *testing.T) {
	t.Setenv(guard.BegunEnv, "")
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		for n := range 3 {
			if started := probeOnly(m); started != "" || m.Installed() != "1.1.0" {
				t.Fatalf("start %d: started %q, installed %s", n, started, m.Installed())
			}
			os.Unsetenv(guard.BegunEnv) // the variable disappears with the process
		}
		if started := probeOnly(m); started != m.Path || m.Installed() != "1.0.0" {
			t.Errorf("started %q, installed %s", started, m.Installed())
		}
		if s, err := m.Start(); err != nil || s.PutBackFrom != "1.1.0" || !strings.Contains(s.PutBackWhy, "exited 3 times") {
			t.Errorf("%+v, %v", s, err)
		}
	})
}

// Each start is counted once, and the last permitted start does not trigger a rollback.
func TestCountedOnce(t *testing.T) {
	t.Setenv(guard.BegunEnv, "")
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		for n := range 3 {
			probeOnly(m)
			s, err := m.Start()
			if err != nil || s.UpgradedFrom != "1.0.0" || GuardOf(s).Journal.Now().Starts != n+1 {
				t.Fatalf("start %d: %+v, %v", n, GuardOf(s).Journal.Now(), err)
			}
			if os.Getenv(guard.BegunEnv) != "" {
				t.Error("it would be inherited")
			}
			GuardOf(s).Trial.End() // simulates a crash
			time.Sleep(2 * time.Hour)
		}
		if m.Installed() != "1.1.0" {
			t.Error("what came to Boot was put back as if it had not")
		}
		s, err := m.Start()
		if !errors.Is(err, ErrKilled) || m.Installed() != "1.0.0" {
			t.Errorf("%+v, %v", s, err)
		}
	})
}

// Without automatic rollback, a binary on trial has no deadline. Probe still counts its start if an earlier release
// was rolled back for crashes.
func TestCountedWithoutAutoRollback(t *testing.T) {
	t.Setenv(guard.BegunEnv, "")
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		m.Edit = func(c *Config) { c.StartLimit = -1 }
		p := m.Boot()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended

		probeOnly(m)
		time.Sleep(2 * time.Hour)
		synctest.Wait()

		if got := m.Installed(); got != "1.1.0" {
			t.Errorf("installed %s, want 1.1.0", got)
		}
	})
}

// A binary that hangs before Boot is rolled back at its deadline.
func TestAutoRollbackOfHangBeforeBoot(t *testing.T) {
	t.Setenv(guard.BegunEnv, "")
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		probeOnly(m)
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		if m.Installed() != "1.0.0" {
			t.Error("it hangs for ever")
		}
	})
}

// The rollback does not overwrite a binary that was installed externally in the meantime.
func TestHungBeforeBootAndReplaced(t *testing.T) {
	t.Setenv(guard.BegunEnv, "")
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		probeOnly(m)
		if err := errors.Join(os.Remove(m.Path), os.WriteFile(m.Path, []byte("hotfix"), 0o755)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		if b, err := os.ReadFile(m.Path); err != nil || string(b) != "hotfix" {
			t.Errorf("there is %q, %v", b, err)
		}
	})
}

// Only a marker that is meant for this process keeps its start from being counted.
func TestSeenFromOutside(t *testing.T) {
	self, parent := strconv.Itoa(os.Getpid()), strconv.Itoa(os.Getppid())
	for _, c := range []struct {
		waits, life string
		want        bool
	}{
		{"", "", false},
		{"x", "x", false},
		{self + ":0123456789abcdef", "", false},
		{parent + ":0123456789abcdef", "", true},
		{"", "3:1:" + parent, false},
		{"", "3:1:" + self, true},
	} {
		t.Setenv(guard.WaitsEnv, c.waits)
		t.Setenv(guard.WatchdogEnv, c.life)
		if got := guard.MonitoredExternally(); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
