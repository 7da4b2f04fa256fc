package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A release is staged once every member holds it for this run; a copy from an earlier run may have been deleted.
// Excluded members are not awaited, and a member that refuses the release fails the staging.
func TestStagingWaitsForAll(t *testing.T) {
	v := three()
	v.Run.Status = tracking.Staging

	// All members hold the release.
	if got := v.Rules().coordinateStaging().Run.Status; got != tracking.Staged {
		t.Errorf("all hold it: the run is %q, want staged", got)
	}

	// m3 held it only for an earlier run.
	v.report("m3", func(r *runstate.Report) { r.HoldsFor = "Q" })
	if step := v.Rules().coordinateStaging(); step.Do != ActNothing {
		t.Errorf("m3 held it for another run: step %q to %q, want none", step.Do, step.Run.Status)
	}

	// m3 has failed to fetch it, and keeps trying.
	v.report("m3", func(r *runstate.Report) {
		r.Lacks = &runstate.Lack{Run: "R", Reason: "NoSpace", Text: "has no room"}
	})
	if step := v.Rules().coordinateStaging(); step.Do != ActNothing {
		t.Errorf("m3 still tries: step %q to %q, want none", step.Do, step.Run.Status)
	}

	// m3 gives up.
	v.report("m3", func(r *runstate.Report) { r.Lacks.Refused = true })
	run := v.Rules().coordinateStaging().Run
	if run.Status != tracking.Failed || run.FailedMember != "m3" || run.Reason != "NoSpace" {
		t.Errorf("m3 refuses it: the run is %q by %q for %q, want failed by m3 for NoSpace",
			run.Status, run.FailedMember, run.Reason)
	}

	// An operator has excluded m3.
	v.Run.Forgotten = []string{"m3"}
	if got := v.Rules().coordinateStaging().Run.Status; got != tracking.Staged {
		t.Errorf("m3 is excluded: the run is %q, want staged", got)
	}
}
