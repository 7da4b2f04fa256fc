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

// probeOnly is Probe at a start of the server, and nothing else. Where that puts the program from
// before back, started is its path.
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

// A program that ends between the first line of main and Boot is put back like one
// that ends after it.
func TestPutBackBeforeBoot(t *testing.T) {
	t.Setenv(guard.BegunEnv, "")
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		for n := range 3 {
			if started := probeOnly(m); started != "" || m.Installed() != "1.1.0" {
				t.Fatalf("start %d: started %q, installed %s", n, started, m.Installed())
			}
			os.Unsetenv(guard.BegunEnv) // with the process that ends
		}
		if started := probeOnly(m); started != m.Path || m.Installed() != "1.0.0" {
			t.Errorf("started %q, installed %s", started, m.Installed())
		}
		if s, err := m.Start(); err != nil || s.PutBackFrom != "1.1.0" || !strings.Contains(s.PutBackWhy, "exited 3 times") {
			t.Errorf("%+v, %v", s, err)
		}
	})
}

// One start is counted once, and the last one that is allowed is no reason against
// itself.
func TestCountedOnce(t *testing.T) {
	t.Setenv(guard.BegunEnv, "")
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		for n := range 3 {
			probeOnly(m)
			s, err := m.Start()
			if err != nil || s.UpgradedFrom != "1.0.0" || GuardOf(s).Ledger.Now().Starts != n+1 {
				t.Fatalf("start %d: %+v, %v", n, GuardOf(s).Ledger.Now(), err)
			}
			if os.Getenv(guard.BegunEnv) != "" {
				t.Error("it would be inherited")
			}
			GuardOf(s).Trial.End() // dead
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

// What hangs before Boot is put back when its time is up.
func TestPutBackHungBeforeBoot(t *testing.T) {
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

// What somebody else has installed meanwhile stays.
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

// Only what is meant for this process keeps it from counting.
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
		t.Setenv(guard.LifeEnv, c.life)
		if got := guard.SeenFromOutside(); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
