package situation

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// The status advises undoing a rollback that has stopped halfway only if the release that it left has not failed.
func TestAdviceAfterAnAbandonedRollback(t *testing.T) {
	for _, troubled := range []bool{false, true} {
		status := upgraded(3)
		status.Status = "none"
		status.Members[0].Version = "1.0.0"
		status.Versions = map[string]int{"1.0.0": 1, "1.1.0": 2}
		status.Rollback.ByName = []string{"1.1.0"}
		status.Run = &api.StatusRun{
			Kind:     tracking.KindRollback,
			From:     "1.1.0",
			To:       "1.0.0",
			Reason:   new(reasons.Cancelled),
			Troubled: troubled,
		}

		steps := Of(&status, status.ObservedAt).Next

		undoes := slices.ContainsFunc(steps, func(s Step) bool { return slices.Contains(s.Command, "1.1.0") })
		if undoes == troubled {
			t.Errorf("troubled is %v, and the steps are %+v", troubled, steps)
		}
	}
}
