package record_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// The members of a large cluster poll rarely, but that delays nothing: a member is nudged when it gets its turn, and
// notices when it becomes the leader.
func TestClusterOfMany(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, dies := range []bool{false, true} {
		t.Run(fmt.Sprintf("leader dies %v", dies), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var ids []string
				for i := range decide.LargeCluster + 2 {
					ids = append(ids, fmt.Sprintf("m%02d", i+1))
				}
				ids[0] = "m1" // whose record the fleet reads
				f := NewCluster(t, ids...)
				limit := time.Duration(len(ids))*11150*time.Millisecond + 11*time.Second // with the leader's trial
				if dies {
					f.Once(InState("m06", tracking.Claimed), func() { f.At(f.Leader()).Kill(ErrKilled) })
					limit += time.Second
				}
				begin := time.Now()
				f.Start("m04", StartOptions{})
				if r := f.Ends(); r.Status != tracking.Finished {
					t.Fatalf("ended %s: %s", r.Status, r.FinalState)
				}
				if took := time.Since(begin); took > limit {
					t.Errorf("took %v, want %v at most: somebody was waited for while it rested", took, limit)
				} else {
					t.Log(took)
				}
			})
		})
	}
}
