package decide

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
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
		v.report(id, func(r *tracking.Report) {
			r.Features = features.OfMembers()
			r.FeaturesOf = r.Boot
			r.Checked.Waves = true
			if slices.Contains(upgraded, id) {
				r.Program = "new"
				r.Version = "2"
				r.Last = &tracking.LastWord{Run: "R", Attempt: 1, State: tracking.Done, Program: "new", Version: "2"}
			}
		})
	}
	return v
}

// Only a fleet goes on after an accepted member has rolled back, and only within MaxFailures and past the first wave.
func TestLateFailureAndMaxFailures(t *testing.T) {
	goesOn := outcome{Do: ActSwap, Status: tracking.Working, Turns: "m3:granted"}
	fails := outcome{Do: ActSwap, Status: tracking.Failed, Reason: reasons.PutBack}
	for name, c := range map[string]struct {
		fleet             bool
		wave, maxFailures int
		before            []tracking.Failure
		want              outcome
	}{
		"a fleet within its budget":    {true, 2, 1, nil, goesOn},
		"a fleet without a budget":     {true, 2, 0, nil, fails},
		"a fleet with a spent budget":  {true, 2, 1, []tracking.Failure{{Member: "m9"}}, fails},
		"the canary of a fleet":        {true, 1, 1, nil, fails},
		"a cluster within that budget": {false, 2, 1, nil, fails},
	} {
		v := watching("m2")
		v.Fleet = c.fleet
		v.MinAvailable = 1
		v.Run.Rules.Rollout = tracking.Rollout{Waves: "1", MaxFailures: c.maxFailures}
		v.Run.Wave = tracking.Wave{Of: "R", Number: c.wave, Size: 1, Ended: 1, Failed: c.before}
		v.report("m2", func(r *tracking.Report) {
			r.Program = "old"
			r.Version = "1"
			r.Last.State = tracking.TurnFailed
			r.Last.Reason = reasons.PutBack
		})
		v.Run = v.Coordinate().Run // the failure is put on record
		if diff := cmp.Diff(c.want, outcomeOf(v)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
		if counted := v.failure("m2") != nil; counted != (c.want == goesOn) {
			t.Errorf("%s: counted against MaxFailures: %t", name, counted)
		}
	}
}
