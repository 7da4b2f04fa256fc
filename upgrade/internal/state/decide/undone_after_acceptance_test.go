package decide

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// watching returns the view of three, with all features supported, after the members in upgraded have had their turns.
func watching(upgraded ...string) View {
	v := three()
	v.Run.Takeover = 1
	v.Run.From = "1"
	v.Run.Ran = []string{"1"}
	v.Run.Rules = v.Plan.Rules

	for id := range v.Reports {
		v.report(id, func(r *runstate.Report) {
			if slices.Contains(upgraded, id) {
				r.Program = "new"
				r.Version = "2"
				r.Last = &runstate.LastWord{Run: "R", Attempt: 1, State: tracking.Done, Program: "new", Version: "2"}
			}
		})
	}
	return v
}

// Only a fleet goes on after an accepted member has rolled back, and only within MaxFailures and past the first wave.
func TestLateFailureAndMaxFailures(t *testing.T) {
	goesOn := writesTurns("m3:granted")
	fails := failsRunFor(reasons.PutBack)

	for name, c := range map[string]struct {
		fleet             bool
		wave, maxFailures int
		failedBefore      []runstate.Failure
		want              outcome
		wantTolerated     bool // the failure counts against MaxFailures
	}{
		"a fleet within its budget":    {fleet: true, wave: 2, maxFailures: 1, want: goesOn, wantTolerated: true},
		"a fleet without a budget":     {fleet: true, wave: 2, maxFailures: 0, want: fails},
		"the canary of a fleet":        {fleet: true, wave: 1, maxFailures: 1, want: fails},
		"a cluster within that budget": {fleet: false, wave: 2, maxFailures: 1, want: fails},
		"a fleet with a spent budget": {
			fleet: true, wave: 2, maxFailures: 1, failedBefore: []runstate.Failure{{Member: "m9"}}, want: fails,
		},
	} {
		v := watching("m2")
		v.Fleet = c.fleet
		v.MinAvailable = 1
		v.Run.Rules.Rollout = tracking.Rollout{Waves: "1", MaxFailures: c.maxFailures}
		v.Run.Wave = runstate.Wave{Of: "R", Number: c.wave, Size: 1, Ended: 1, Failed: c.failedBefore}

		// m2 rolls back after its turn, and the leader records that.
		v.report("m2", func(r *runstate.Report) {
			r.Program = "old"
			r.Version = "1"
			r.Last.State = tracking.TurnFailed
			r.Last.Reason = reasons.PutBack
		})
		v.Run = v.Coordinate().Run

		if diff := cmp.Diff(c.want, outcomeOf(v)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
		if tolerated := v.ToleratedFailure("m2") != nil; tolerated != c.wantTolerated {
			t.Errorf("%s: failure tolerated = %t, want %t", name, tolerated, c.wantTolerated)
		}
	}
}
