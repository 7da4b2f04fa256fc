package decide

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// A leader without a successor records a single wait reason. Two reasons would overwrite each other forever.
func TestLeaderWaitsForOneReason(t *testing.T) {
	v := three()
	v.Members = v.Members[:2]
	v.Run.Joined = nil
	v.Plan.Members = []string{"m1", "m2"}
	v.Members[1].Healthy = false
	v.done("m2")
	v.Run.Turns = []tracking.Turn{{Member: "m1", Attempt: 1, State: tracking.Prepared, Budget: time.Hour, Digest: "new", OldBoot: "b1", Asked: "n"}}
	for range 5 {
		s := Next(v)
		if s.Do != ActSwap {
			return
		}
		v.Run = s.Run
	}
	t.Errorf("still written: %+v", v.Run.Waiting)
}
