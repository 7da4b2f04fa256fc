package decide

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// The steps of the follower m2 in its own turn.
func TestDecideMember(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*View)
		want outcome
	}{
		// Before and after the turn.
		"lacks the release": {
			edit: func(v *View) { v.Local.VerifiedSums = "" },
			want: outcome{Do: ActFetchRelease},
		},
		"runs it, so it holds it": {
			edit: func(v *View) {
				v.turnOf2(tracking.Accepted, nil)
				v.Local.Digest = "new"
				v.Local.VerifiedSums = ""
			},
			want: outcome{Do: ActReport},
		},
		"not checked yet": {
			edit: func(v *View) { v.report("m2", withoutChecks) },
			want: outcome{Do: ActCheck},
		},
		"turn gone, something left behind": {
			edit: func(v *View) { v.Local.NeedsCleanup = true },
			want: outcome{Do: ActCleanUp},
		},

		// Claiming and preparing.
		"granted: claims": {
			edit: func(v *View) { v.turnOf2(tracking.Granted, nil) },
			want: writesTurns("m2:claimed"),
		},
		"granted and cancelled: waits": {
			edit: func(v *View) {
				v.turnOf2(tracking.Granted, nil)
				v.Run.Wish = tracking.Cancel
			},
			want: outcome{Do: ActNothing},
		},
		"claimed: prepares": {
			edit: func(v *View) { v.turnOf2(tracking.Claimed, nil) },
			want: outcome{Do: ActPrepare},
		},
		"claimed and cancelled": {
			edit: func(v *View) {
				v.turnOf2(tracking.Claimed, nil)
				v.Run.Wish = tracking.Cancel
			},
			want: writesTurns(""),
		},
		"claimed by an earlier process": {
			edit: func(v *View) { v.turnOf2(tracking.Claimed, ofEarlierProcess) },
			want: writesTurns("m2:claimed"),
		},
		"interrupted too often": {
			edit: func(v *View) {
				v.turnOf2(tracking.Claimed, func(t *tracking.Turn) {
					t.OldBoot = "b0"
					t.Attempt = MaxAttempts
				})
			},
			want: writesTurns("m2:failed"),
		},
		"claimed, runs the new one": {
			edit: func(v *View) {
				v.turnOf2(tracking.Claimed, nil)
				v.Local.Digest = "new"
			},
			want: writesTurns("m2:rejoining"),
		},

		// The permission to restart.
		"prepared: asks": {
			edit: func(v *View) { v.turnOf2(tracking.Prepared, nil) },
			want: outcome{Do: ActRequestRestart},
		},
		"asked: waits": {
			edit: func(v *View) {
				v.turnOf2(tracking.Prepared, withRequest)
				v.hasRequested()
			},
			want: outcome{Do: ActNothing},
		},
		"asked too long ago: asks again": {
			edit: func(v *View) {
				v.turnOf2(tracking.Prepared, withRequest)
				v.hasRequested()
				v.Local.LeaseExpired = true
			},
			want: outcome{Do: ActRequestRestart},
		},
		"answered: restarts": {
			edit: func(v *View) {
				v.turnOf2(tracking.Restarting, withAnswer)
				v.hasRequested()
			},
			want: outcome{Do: ActInstallAndRestart},
		},
		"answer is for an earlier process": {
			edit: func(v *View) {
				v.turnOf2(tracking.Restarting, withAnswer)
			},
			want: writesTurns("m2:prepared"),
		},
		"answered too late": {
			edit: func(v *View) {
				v.turnOf2(tracking.Restarting, withAnswer)
				v.hasRequested()
				v.Local.LeaseExpired = true
			},
			want: writesTurns("m2:prepared"),
		},

		// Failures of the turn.
		"restart aborted": {
			edit: func(v *View) {
				v.turnOf2(tracking.Restarting, ofEarlierProcess)
				v.Local.RestartError = "exec format error"
			},
			want: writesTurns("m2:failed"),
		},
		"rolled back: reports that before any other work": {
			edit: func(v *View) {
				v.turnOf2(tracking.Restarting, ofEarlierProcess)
				v.Local.RollbackReason = "ended 3 times"
				v.Local.VerifiedSums = ""
				v.Local.StaleBlobs = true
			},
			want: writesTurns("m2:failed"),
		},
		"cannot roll back: reports that first": {
			edit: func(v *View) {
				v.turnOf2(tracking.Restarting, ofEarlierProcess)
				v.Local.Digest = "new"
				v.Local.CannotRollBack = "ended 3 times, and no program is kept"
				v.Local.StaleBlobs = true
			},
			want: writesTurns("m2:failed"),
		},
		"installed manually: fails in any state": {
			edit: func(v *View) {
				v.turnOf2(tracking.Accepted, nil)
				v.Local.InstalledManually = true
			},
			want: writesTurns("m2:failed"),
		},
		"installed manually before the claim": {
			edit: func(v *View) {
				v.turnOf2(tracking.Granted, nil)
				v.Local.InstalledManually = true
			},
			want: writesTurns("m2:failed"),
		},
		"rejoining with the old binary": {
			edit: func(v *View) { v.turnOf2(tracking.Rejoining, nil) },
			want: writesTurns("m2:failed"),
		},

		// After the restart.
		"rejoining: reports its health": {
			edit: func(v *View) {
				v.turnOf2(tracking.Rejoining, func(t *tracking.Turn) { t.NewBoot = "b2" })
				v.Local.Digest = "new"
				v.Local.Rejoin = &runstate.Rejoin{Run: "R", Boot: "b2"}
			},
			want: outcome{Do: ActReport},
		},
		"accepted: reports its result": {
			edit: func(v *View) {
				v.turnOf2(tracking.Accepted, nil)
				v.Local.Digest = "new"
			},
			want: outcome{Do: ActReport},
		},
	} {
		t.Run(name, func(t *testing.T) {
			v := three()
			v.seenByM2()
			c.edit(&v)

			if diff := cmp.Diff(c.want, outcomeOf(v)); diff != "" {
				t.Errorf("step (-want +got):\n%s", diff)
			}
		})
	}
}

// A standalone server that is not the leader yet keeps polling, because its election does not change the record.
func TestDecideStandaloneWithoutLeader(t *testing.T) {
	v := three()
	v.seenByM2()
	v.Members = v.Members[1:2]
	v.turnOf2(tracking.TurnFailed, nil)

	v.lead("")
	if step := Next(v); step.Do != ActNothing || step.Wait <= 0 {
		t.Errorf("without a leader: step %q with a wait of %v, want only a wait", step.Do, step.Wait)
	}

	v.lead("m2")
	if step := Next(v); step.Do != ActSwap {
		t.Errorf("as the leader: step %q, want %q", step.Do, ActSwap)
	}
}

// Drained clients wait only seconds for the coordinator's answer, and a little longer after each late answer.
func TestAnswerTimeoutGrows(t *testing.T) {
	for _, c := range []struct {
		requestAge time.Duration
		unanswered int // earlier requests
		want       Step
	}{
		{requestAge: 4 * time.Second, unanswered: 0, want: Step{Wait: 500 * time.Millisecond}},
		{requestAge: 5 * time.Second, unanswered: 0, want: Step{Do: ActUndrain, Wait: 5 * time.Second}},
		{requestAge: 7 * time.Second, unanswered: 1, want: Step{Wait: 500 * time.Millisecond}},
		{requestAge: 10 * time.Second, unanswered: 1, want: Step{Do: ActUndrain, Wait: 10 * time.Second}},
		{requestAge: 20 * time.Second, unanswered: 9, want: Step{Do: ActUndrain, Wait: time.Minute}},
	} {
		v := three()
		v.seenByM2()
		v.turnOf2(tracking.Prepared, withRequest)
		v.hasRequested()
		v.Local.RequestAge = c.requestAge
		v.Local.UnansweredRequests = c.unanswered

		got := Next(v)

		if got.Do != c.want.Do || got.Wait != c.want.Wait {
			t.Errorf("request %v old, after %d unanswered ones: step %q, wait %v; want %q, %v",
				c.requestAge, c.unanswered, got.Do, got.Wait, c.want.Do, c.want.Wait)
		}
	}
}
