package upgrade_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// shortTimeout is for tests that outwait MemberTimeout, because running members make simulated time expensive.
func shortTimeout(c *Config) { c.MemberTimeout = 3 * time.Minute }

// waitingForDeadMember returns a cluster whose run waits because m5 died before its turn.
func waitingForDeadMember(t *testing.T) *Cluster {
	t.Helper()
	f := NewClusterWith(t, shortTimeout, "m1", "m2", "m3", "m4", "m5")
	f.Once(InState("m2", tracking.Accepted), func() { f.Sim.SetHealthy("m5", false) })
	f.Start("m1", StartOptions{})
	if err := f.At("m1").Until(f.Ctx, func(r runstate.Run) bool { return r.Waiting != nil && r.Waiting.Gate == "A" }); err != nil {
		t.Fatal(err)
	}
	return f
}

// A run waits only a limited time for a member that died before its turn, and reports the deadline.
func TestClusterWaitsForTheDeadNoLongerThanATurn(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		f := waitingForDeadMember(t)
		f.SetDowntime(24 * time.Hour)
		f.At("m5").Dies() // or it would report that it has stalled, and be restarted
		w := f.Machines["m1"].Run().Waiting
		if left := time.Until(w.Until); w.Reason != "MemberUnhealthy" || left > 3*time.Minute || left < 2*time.Minute ||
			!strings.Contains(w.Do, "retry --forget m5") {
			t.Errorf("waits %+v, for %v", w, left)
		}
		// Time does not count while the run is paused.
		if err := f.At("m1").Pause(t.Context(), api.PauseOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(4 * time.Minute)
		if err := f.At("m1").Resume(t.Context(), api.PauseOptions{}); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		r := f.Ends()
		if r.Status != tracking.Failed || r.FailedMember != "m5" || r.Reason != "MemberUnhealthy" || !strings.Contains(r.FinalState, "retry --forget m5") {
			t.Errorf("ended %s at %s for %s: %s", r.Status, r.FailedMember, r.Reason, r.FinalState)
		}
		if took := time.Since(began); took < 3*time.Minute || took > 4*time.Minute {
			t.Errorf("waited %v", took)
		}
	})
}

// A permanently removed member can be excluded during a run.
func TestClusterExcludesDeadMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := waitingForDeadMember(t)
		before := f.Machines["m1"].Run().ID
		_, err := f.At("m1").Retry(t.Context(), api.RetryOptions{By: "jane", Forget: []string{"m4"}})
		WantRefusal(t, err, Conflict, "NotGone")
		for range 2 { // a reply may be lost
			if id, err := f.At("m1").Retry(t.Context(), api.RetryOptions{By: "jane", Forget: []string{"m5"}}); err != nil || id != before {
				t.Fatalf("Retry = %q, %v", id, err)
			}
		}
		r := f.Ends()
		if r.Status != tracking.Finished || r.ID != before || !slices.Equal(r.Forgotten, []string{"m5"}) || !strings.Contains(r.FinalState, "without m5") {
			t.Errorf("ended %s: %s, without %s", r.Status, r.FinalState, r.Forgotten)
		}
		f.TranscriptHas("member.forgotten", "m5 excluded by jane")
	})
}

// If a member dies before it claims its turn, the grant is revoked, and the member can be excluded as usual.
func TestClusterExcludesMemberWithGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3", "m4", "m5")
		f.Once(InState("m5", tracking.Granted), func() {
			f.SetDowntime(24 * time.Hour)
			f.At("m5").Kill(ErrKilled)
		})
		f.Start("m1", StartOptions{})
		if err := f.At("m1").Until(f.Ctx, func(r runstate.Run) bool { return r.Waiting != nil && r.Waiting.Member == "m5" }); err != nil {
			t.Fatal(err)
		}
		f.SetDowntime(time.Second)
		f.TranscriptHas("member.revoked", "does not answer")
		if _, err := f.At("m1").Retry(t.Context(), api.RetryOptions{By: "jane", Forget: []string{"m5"}}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished || !strings.Contains(r.FinalState, "without m5") {
			t.Errorf("ended %s: %s", r.Status, r.FinalState)
		}
	})
}

// Excluding a member that died in its turn ends the run immediately, and the next run proceeds without it.
func TestClusterExcludesMemberInItsTurn(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, state := range []tracking.State{tracking.Claimed, tracking.Restarting} {
		InBubble(t, string(state), func(t *testing.T) {
			f := NewCluster(t, "m1", "m2", "m3", "m4", "m5")
			f.Once(InState("m3", state), func() {
				f.SetDowntime(24 * time.Hour)
				f.At("m3").Kill(ErrKilled)
			})
			f.Start("m1", StartOptions{})
			if err := f.At("m1").Until(f.Ctx, func(r runstate.Run) bool {
				return r.Waiting != nil && r.Waiting.Member == "m3"
			}); err != nil {
				t.Fatal(err)
			}
			f.SetDowntime(time.Second)
			began := time.Now()
			if _, err := f.At("m1").Retry(t.Context(), api.RetryOptions{By: "jane", Forget: []string{"m3"}}); err != nil {
				t.Fatal(err)
			}
			r := f.Ends()
			if r.Status != tracking.Failed || r.FailedMember != "m3" || !strings.Contains(r.FinalState, "when it was excluded") || time.Since(began) > time.Minute {
				t.Errorf("ended %s after %v: %s", r.Status, time.Since(began), r.FinalState)
			}
			if _, err := f.At("m1").Retry(t.Context(), api.RetryOptions{By: "jane", Forget: []string{"m3"}}); err != nil {
				t.Fatal(err)
			}
			if r := f.Ends(); r.Status != tracking.Finished || !strings.Contains(r.FinalState, "without m3") {
				t.Errorf("ended %s: %s", r.Status, r.FinalState)
			}
		})
	}
}

// With one of three voters removed, neither of the others can be spared. The status suggests allowing an outage, which
// is accepted during the run.
func TestClusterAllowsAnOutageLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Once(InState("m2", tracking.Accepted), func() {
			f.SetDowntime(24 * time.Hour)
			f.At("m3").Kill(ErrKilled)
		})
		f.Start("m1", StartOptions{})
		waits := func(reason string) tracking.Waiting {
			t.Helper()
			if err := f.At("m1").Until(f.Ctx, func(r runstate.Run) bool {
				return r.Waiting != nil && r.Waiting.Reason == reason
			}); err != nil {
				t.Fatal(err)
			}
			return *f.Machines["m1"].Run().Waiting
		}
		waits("MemberUnhealthy")
		f.SetDowntime(time.Second)
		if _, err := f.At("m1").Retry(t.Context(), api.RetryOptions{Forget: []string{"m3"}}); err != nil {
			t.Fatal(err)
		}
		if w := waits("QuorumAtRisk"); !strings.Contains(w.Do, "retry --forget m3 --allow-outage") {
			t.Errorf("it says: %s", w.Do)
		}
		if _, err := f.At("m1").Retry(t.Context(), api.RetryOptions{Forget: []string{"m3"}, AllowOutage: true}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished || f.Versions() != "m1 1.1.0, m2 1.1.0, m3 1.0.0" {
			t.Errorf("ended %s, %s: %s", r.Status, f.Versions(), r.FinalState)
		}
	})
}

// A member that was excluded from a rollback returns with the newer version. It counts as a member again, and repeating
// the rollback includes it.
func TestRollbackIncludesReturnedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		f.SetDowntime(5 * time.Minute)
		f.At("m3").Kill(ErrKilled)
		time.Sleep(10 * time.Second)
		f.SetDowntime(time.Second)
		first, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{Forget: []string{"m3"}, AllowOutage: true})
		if err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished || f.Versions() != "m1 1.0.0, m2 1.0.0, m3 1.1.0" {
			t.Fatalf("ended %s, %s: %s", r.Status, f.Versions(), r.FinalState)
		}
		time.Sleep(6 * time.Minute) // it is back
		second, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{})
		if err != nil || second == first {
			t.Fatalf("again: %s after %s, %v", second, first, err)
		}
		if r := f.Ends(); r.Status != tracking.Finished || f.Versions() != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
			t.Errorf("ended %s, %s: %s", r.Status, f.Versions(), r.FinalState)
		}
		if again, err := f.At("m1").Rollback(t.Context(), api.RollbackOptions{}); again != second || err != nil {
			t.Errorf("nothing is left to do, but: %s, %v", again, err)
		}
	})
}

// Exclusions end when their run is removed, so Check must not call a cluster ready in which no run could start.
func TestCheckCountsFormerlyExcludedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := waitingForDeadMember(t)
		if _, err := f.At("m1").Retry(t.Context(), api.RetryOptions{Forget: []string{"m5"}}); err != nil {
			t.Fatal(err)
		}
		if err := f.At("m1").Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		if err := f.At("m1").Until(f.Ctx, func(r runstate.Run) bool { return r.Status == tracking.None }); err != nil {
			t.Fatal(err)
		}
		c, err := f.At("m1").Check(t.Context(), api.CheckOptions{})
		if err != nil {
			t.Fatal(err)
		}
		i := slices.IndexFunc(c.Checks, func(k api.Check) bool { return k.ID == "members-healthy" })
		if i < 0 || c.Checks[i].Result != api.Fail || c.Ready {
			t.Errorf("ready: %v; %+v", c.Ready, c.Checks)
		}
	})
}
