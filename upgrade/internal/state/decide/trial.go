package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// trialDeadline returns the time by which the new binary of turn must be healthy, or the zero time if that is unknown.
func (v *View) trialDeadline(turn tracking.Turn) time.Time {
	// Prefer the deadline that the new process reports.
	if health := v.Reports[turn.Member].Rejoin; health != nil {
		fromNewProcess := health.Run == v.Run.ID && turn.NewBoot != "" && health.Boot == turn.NewBoot
		if fromNewProcess && !health.PutBackAt.IsZero() {
			return health.PutBackAt
		}
	}

	// Otherwise use the limit that the old process recorded.
	if turn.Confirm == 0 {
		return time.Time{}
	}
	return turn.Since.Add(turn.Confirm)
}
