package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// A leader without a successor records a single wait reason. Two reasons would overwrite each other forever.
func TestLeaderWaitsForOneReason(t *testing.T) {
	// The leader has requested its restart, and the only other member is down.
	v := three()
	v.Members = v.Members[:2]
	v.Plan.Members = []string{"m1", "m2"}
	v.Members[1].Healthy = false
	v.done("m2")
	v.turnOf1(tracking.Prepared, withRequest)

	const maxWrites = 5
	for range maxWrites {
		step := Next(v)
		if step.Do != ActSwap {
			return
		}
		v.Run = step.Run
	}
	t.Errorf("the leader has written %d times, last the wait %+v; want it to become idle", maxWrites, v.Run.Waiting)
}
