package fleet_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A networkFault cuts one member off from the database while it runs 1.1.0, so the previous binary connects at once.
type networkFault struct {
	member string
	lasts  int32 // for so many starts of 1.1.0

	starts atomic.Int32
}

func (n *networkFault) edit(id string, c *upgrade.Config) {
	if id != n.member || c.Started.Identity.Version != "1.1.0" {
		return
	}
	if n.starts.Add(1) <= n.lasts {
		cutOff(c)
	}
}

// waitForRetry lets limits.RetryGap pass for the members ids, and gives them time for another trial.
func waitForRetry(f *Servers, ids ...string) {
	stopFor(f, limits.RetryGap, ids...)
	f.Rest(3 * time.Minute)
}

// excusedInStatus reports whether the status says that a retry need not skip the check failed-before.
func excusedInStatus(f *Servers) bool {
	f.T.Helper()
	f.Rest(20 * time.Second) // the members publish their reports
	status, err := f.At("a").Status(f.Ctx)
	must(f.T, err)
	return status.Run.Excused
}

func TestNetworkFaultDoesNotBarAnAcceptedRelease(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	tolerant := upgrade.StartOptions{Rollout: tracking.Rollout{MaxFailures: 1}}

	scene(t, "in a catch-up", func(t *testing.T) {
		fault := &networkFault{member: "late", lasts: 1}
		f := NewSignedServers(t, fault.edit, "a")
		f.Upgrade("a", "1.1.0")
		f.Add("late", "1.0.0")
		f.Rest(3 * time.Minute)
		f.Have("a 1.1.0, late 1.0.0")
		wantContains(t, f.Status("a", "late").Behind, "it is retried at")

		waitForRetry(f, "a", "late")
		f.Have("a 1.1.0, late 1.1.0")
	})

	scene(t, "in a turn whose failure is tolerated", func(t *testing.T) {
		fault := &networkFault{member: "c", lasts: 1}
		f := NewSignedServers(t, fault.edit, "a", "b", "c")
		upgradeWith(f, "1.1.0", tolerant)
		f.Have("a 1.1.0, b 1.1.0, c 1.0.0")

		waitForRetry(f, "a", "b", "c")
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0")
	})

	scene(t, "in a turn that fails the run", func(t *testing.T) {
		fault := &networkFault{member: "c", lasts: 1}
		f := NewSignedServers(t, fault.edit, "a", "b", "c")
		f.Begin("a", "1.1.0")
		f.Ends(tracking.Failed)
		f.Have("a 1.0.0, b 1.1.0, c 1.0.0")
		if !excusedInStatus(f) {
			t.Error("the release is blamed, although b has accepted it")
		}

		_, err := f.At("a").Retry(f.Ctx, api.RetryOptions{})
		must(t, err)
		f.Ends(tracking.Finished)
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0")
	})

	scene(t, "on the canary, once a later run has upgraded the others", func(t *testing.T) {
		fault := &networkFault{member: "b", lasts: 1}
		f := NewSignedServers(t, fault.edit, "a", "b", "c")
		f.Begin("a", "1.1.0")
		f.Ends(tracking.Failed)
		if excusedInStatus(f) {
			t.Error("the release is excused, although no member has accepted it")
		}

		upgradeWith(f, "1.1.0", tolerant)
		f.Have("a 1.1.0, b 1.0.0, c 1.1.0")
		waitForRetry(f, "a", "b", "c")
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0")
	})

	scene(t, "with a crash in the trial, and another after the rollback", func(t *testing.T) {
		fault := &networkFault{member: "late", lasts: 2}
		f := NewSignedServers(t, fault.edit, "a")
		f.Upgrade("a", "1.1.0")
		f.Add("late", "1.0.0")
		f.Until(func(r runstate.Run) bool { return len(r.Fleet.CatchingUp) > 0 })
		f.Rest(20 * time.Second)
		f.Have("a 1.1.0, late 1.1.0")
		for range 2 {
			f.Kill("late")
			f.Start("late")
			f.Rest(2 * time.Minute)
			f.Have("a 1.1.0, late 1.0.0")
		}

		waitForRetry(f, "a", "late")
		f.Have("a 1.1.0, late 1.1.0")
	})
}

func TestReleaseThatCannotUseTheDatabaseOnOneMachineIsBarredInTheEnd(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	InBubble(t, "late member", func(t *testing.T) {
		fault := &networkFault{member: "late", lasts: 100}
		f := NewSignedServers(t, fault.edit, "a")
		f.Upgrade("a", "1.1.0")
		f.Add("late", "1.0.0")
		f.Rest(3 * time.Minute)

		for days := range int32(limits.MaxTries + 1) {
			want := min(days+1, limits.MaxTries)
			if tries := fault.starts.Load(); tries != want {
				t.Fatalf("%d tries after %d days, want %d", tries, days, want)
			}
			waitForRetry(f, "a", "late")
		}
		wantContains(t, f.Status("a", "late").Behind, "is not tried again", "could not use the fleet's database")
	})
}
