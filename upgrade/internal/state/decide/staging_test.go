package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// A release is staged once every member holds it for this run; a copy from an earlier run may have been deleted.
// Excluded members are not awaited, and a member that refuses the release fails the staging.
func TestStagingWaitsForAll(t *testing.T) {
	v := three()
	v.Run.Status = tracking.Staging
	if s := v.coordinateStaging(); s.Run.Status != tracking.Staged {
		t.Errorf("all hold it, but the run is %q", s.Run.Status)
	}
	v.report("m3", func(r *tracking.Report) { r.HoldsFor = "Q" })
	if s := v.coordinateStaging(); s.Do != ActNothing {
		t.Errorf("m3 held it for another run, but: %s %s", s.Do, s.Run.Status)
	}
	v.report("m3", func(r *tracking.Report) { r.Lacks = &tracking.Lack{Run: "R", Reason: "NoSpace", Text: "has no room"} })
	if s := v.coordinateStaging(); s.Do != ActNothing {
		t.Errorf("m3 still tries, but: %s %s", s.Do, s.Run.Status)
	}
	v.report("m3", func(r *tracking.Report) { r.Lacks.Refused = true })
	if s := v.coordinateStaging(); s.Run.Status != tracking.Failed || s.Run.FailedMember != "m3" || s.Run.Reason != "NoSpace" {
		t.Errorf("m3 refuses it, but: %s %q %s", s.Do, s.Run.Status, s.Run.FailedMember)
	}
	v.Run.Forgotten = []string{"m3"}
	if s := v.coordinateStaging(); s.Run.Status != tracking.Staged {
		t.Errorf("m3 is given up, but: %s %q", s.Do, s.Run.Status)
	}
}
