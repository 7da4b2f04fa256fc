package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// trialDeadline returns the time by which the new binary of t must be healthy. It prefers the deadline that the new
// process reports to the limit that the old one recorded, and returns the zero time if there is neither.
func (v *View) trialDeadline(t tracking.Turn) time.Time {
	e := v.Reports[t.Member].Rejoin
	switch {
	case e != nil && e.Run == v.Run.ID && t.NewBoot != "" && e.Boot == t.NewBoot && !e.PutBackAt.IsZero():
		return e.PutBackAt
	case t.Confirm == 0:
		return time.Time{}
	}
	return t.Since.Add(t.Confirm)
}
