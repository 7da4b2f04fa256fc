package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// trialDeadline is when the new program of the turn t must have been well: by its own word,
// or else by what the program before has given it. Zero if neither has said so.
func (v View) trialDeadline(t tracking.Turn) time.Time {
	e := v.Reports[t.Member].Rejoin
	switch {
	case e != nil && e.Run == v.Run.ID && t.NewBoot != "" && e.Boot == t.NewBoot && !e.PutBackAt.IsZero():
		return e.PutBackAt
	case t.Confirm == 0:
		return time.Time{}
	}
	return t.Since.Add(t.Confirm)
}
