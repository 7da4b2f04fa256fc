package rolling

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// A stagger measures the time between two members of a rolling restart. Every member measures it on its own clock, so a
// new leader continues the wait. One that has only just started waits in full.
type stagger struct {
	id        string
	restarted int // members that have restarted, as opposed to those that were skipped
	since     time.Time
}

// left returns how long the restart r must still wait before its next turn.
func (s *stagger) left(r *tracking.Restart) time.Duration {
	restarted := r.Done - r.Skipped
	if r.ID != s.id || restarted != s.restarted {
		*s = stagger{id: r.ID, restarted: restarted, since: time.Now()}
	}

	if restarted == 0 || r.Turn != nil {
		return 0
	}
	return max(0, r.Stagger-time.Since(s.since))
}
