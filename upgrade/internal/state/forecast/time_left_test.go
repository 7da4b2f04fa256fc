package forecast

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A good release may be in doubt for a moment. The limit of that wait must not become the estimate.
func TestNoEstimateWhileEvidenceIsAwaited(t *testing.T) {
	v := decide.View{Now: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Self: "m1"}
	v.Members = []cluster.Member{{ID: "m1", Leader: true, Healthy: true}, {ID: "m2", Healthy: true}}
	v.Run = runstate.Run{ID: "R", Status: tracking.Working}
	v.Run.Turns = []tracking.Turn{{Member: "m2", State: tracking.Rejoining, Began: v.Now}}
	rejoin := &runstate.Rejoin{Run: v.Run.ID, AnalyzedUntil: v.Now.Add(10 * time.Minute)}
	v.Reports = map[string]runstate.Report{"m2": {Rejoin: rejoin}}
	if left := TimeLeft(&v, nil); left < 10*time.Minute {
		t.Errorf("a trial of a fixed length has 10m left, and the run %v", left)
	}

	rejoin.Awaits = "is waiting for more evidence"
	if left := TimeLeft(&v, nil); left != 0 {
		t.Errorf("%v left, want no estimate", left)
	}
}
