package upgrade

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/tracking"
)

// goes upgrades the fleet to version, and fails unless that finishes.
func (f *fleet) goes(version string) {
	f.t.Helper()
	stage(f.t, f.at("m1"), version)
	if _, err := f.at("m1").Start(f.t.Context(), StartOptions{}); err != nil {
		f.t.Fatal(err)
	}
	if r := f.ends(); r.Status != tracking.Finished {
		f.t.Fatalf("to %s: %s: %s", version, r.Status, r.FinalState)
	}
	synctest.Wait()
}

// stops upgrades the fleet to version, and cancels that when one member is done.
func (f *fleet) stops(version string) {
	f.t.Helper()
	f.sim.Lead("m1")
	stage(f.t, f.at("m1"), version)
	f.once(inState("m2", tracking.Rejoining), func() {
		go f.at("m1").Unstage(f.t.Context(), UnstageOptions{})
	})
	if _, err := f.at("m1").Start(f.t.Context(), StartOptions{}); err != nil {
		f.t.Fatal(err)
	}
	f.gone()
	synctest.Wait()
	if got := f.machines["m2"].installed(); got != version {
		f.t.Fatalf("m2 has %s, not %s: %s", got, version, f.versions())
	}
}

// back rolls the fleet back, and fails unless all members then run version, and the
// record says so.
func (f *fleet) back(version string) {
	f.t.Helper()
	if _, err := f.at("m3").Rollback(f.t.Context(), RollbackOptions{}); err != nil {
		f.t.Fatal(err)
	}
	r := f.ends()
	all := fmt.Sprintf("m1 %s, m2 %[1]s, m3 %[1]s", version)
	if got := f.versions(); r.Status != tracking.Finished || got != all || r.Archive.Version != version {
		f.t.Fatalf("back to %s: %s, want %s: %s", r.Archive.Version, got, all, r.FinalState)
	}
	synctest.Wait()
}

func (f *fleet) unstage() {
	f.t.Helper()
	if err := f.at("m1").Unstage(f.t.Context(), UnstageOptions{}); err != nil {
		f.t.Fatal(err)
	}
	synctest.Wait()
}

// A release that stopped half-way is no version to go back to, although a member ran it
// right before the next one.
func TestRollbackPastAReleaseThatStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "m1", "m2", "m3")
		f.stops("1.1.0")
		f.goes("1.2.0")
		f.back("1.0.0")
		if err := f.at("m2").Commit(t.Context(), CommitOptions{}); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		for id, m := range f.machines {
			if left := m.beside(); len(left) > 0 {
				t.Errorf("left over at %s: %v", id, left)
			}
		}
	})
}

// What did not run on all members takes the place of nothing: after it was undone there
// is still the way back from before it.
func TestRollbackAfterReleasesThatFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := upgraded(t, "m1", "m2", "m3")
		f.stops("1.2.0")
		f.back("1.1.0")
		f.unstage()
		f.stops("1.2.0")
		f.stops("1.3.0")
		f.back("1.1.0")
		f.unstage()
		f.back("1.0.0")
		f.unstage()
		f.back("1.1.0") // the last rollback is undone like any run
	})
}

// A program that is put back leaves what was kept before it.
func TestRollbackAfterPutBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := upgraded(t, "m1", "m2", "m3")
		bad := func(c *Config) {
			c.Ready = func(context.Context) error {
				if c.Started.Identity.Version == "1.2.0" {
					return errors.New("the port is taken")
				}
				return nil
			}
		}
		for _, m := range f.machines {
			m.edit = bad
		}
		f.sim.Lead("m1")
		stage(t, f.at("m1"), "1.2.0")
		if _, err := f.at("m1").Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		if r := f.ends(); r.Reason != "PutBack" || f.versions() != "m1 1.1.0, m2 1.1.0, m3 1.1.0" {
			t.Fatalf("%s: %s", f.versions(), r.FinalState)
		}
		synctest.Wait()
		f.unstage()
		s, err := f.at("m1").Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range s.Members {
			if m.Previous == nil || *m.Previous != "1.0.0" {
				t.Errorf("%s keeps %v", m.ID, m.Previous)
			}
		}
		f.back("1.0.0")
	})
}
