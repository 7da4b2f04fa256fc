package upgrade_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A partially installed release is not a rollback target, even if a member ran it right before the next one.
func TestRollbackPastAReleaseThatStopped(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.UpgradePartly("1.1.0")
		f.MustUpgrade("1.2.0")
		f.MustRollBackTo("1.0.0")
		if err := f.At("m2").Commit(t.Context(), api.CommitOptions{}); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		for id, m := range f.Machines {
			if left := m.ExtraFiles(); len(left) > 0 {
				t.Errorf("left over at %s: %v", id, left)
			}
		}
	})
}

// A release that did not run on all members does not displace the earlier rollback target.
func TestRollbackAfterReleasesThatFailed(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		f.UpgradePartly("1.2.0")
		f.MustRollBackTo("1.1.0")
		f.Unstage()
		f.UpgradePartly("1.2.0")
		f.UpgradePartly("1.3.0")
		f.MustRollBackTo("1.1.0")
		f.Unstage()
		f.MustRollBackTo("1.0.0")
		f.Unstage()
		_, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{})
		RefusedFor(t, err, "NoPrevious") // 1.1.0 is kept, but was rolled back
	})
}

// A release whose rollback has stopped half-way is no target for the rollback of the next one.
func TestRollbackSkipsRejectedRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		_, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{})
		f.Must(err)
		time.Sleep(5 * time.Second)
		f.Unstage()
		time.Sleep(time.Minute)
		Stage(t, f.At("m1"), "1.2.0")
		_, err = f.At("m1").Start(t.Context(), StartOptions{})
		f.Must(err)
		f.Ends()
		f.MustRollBackTo("1.0.0")
	})
}

// An automatic rollback preserves the earlier rollback target.
func TestRollbackAfterAutoRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		f := NewClusterWith(t, shortTimeout, "m1", "m2", "m3")
		f.MustUpgrade("1.1.0")
		bad := func(c *Config) {
			shortTimeout(c)
			UnreadyAs(c, "1.2.0", "the port is taken")
		}
		for _, m := range f.Machines {
			m.Edit = bad
		}
		f.Sim.Lead("m1")
		Stage(t, f.At("m1"), "1.2.0")
		if _, err := f.At("m1").Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Reason != "PutBack" || f.Versions() != "m1 1.1.0, m2 1.1.0, m3 1.1.0" {
			t.Fatalf("%s: %s", f.Versions(), r.FinalState)
		}
		synctest.Wait()
		f.Unstage()
		s, err := f.At("m1").Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range s.Members {
			if m.Previous == nil || *m.Previous != "1.0.0" {
				t.Errorf("%s keeps %v", m.ID, m.Previous)
			}
		}
		f.MustRollBackTo("1.0.0")
	})
}
