package lifecycle

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const (
	// stallLimit is how long the loop may be overdue until it counts as stalled.
	stallLimit = 2 * time.Minute
	// exitLimit is ample for a process to stop answering after its loop has returned.
	exitLimit = 30 * time.Second
)

// Expect notes that the loop begins a step, which has that limit of its own; 0 if it has none.
func (s *State) Expect(limit time.Duration) {
	due := time.Now().Add(limit)
	s.due.Store(&due)
}

// Idle notes that the loop may wait for any length of time.
func (s *State) Idle() { s.due.Store(nil) }

// Overdue returns for how long the present step has outlasted its limit; 0 if it has not.
func (s *State) Overdue() time.Duration {
	if due := s.due.Load(); due != nil {
		return max(0, time.Since(*due))
	}
	return 0
}

// Stalled returns a refusal, and since when it applies, if the loop is overdue: it hangs, has returned, or has never
// begun. No run can roll this member back then. It takes a second to say so, since the process may have been frozen.
func (s *State) Stalled() (no *api.Refusal, since time.Time) {
	due, limit := s.due.Load(), stallLimit
	select {
	case <-s.ended:
		limit = exitLimit
	default:
	}
	if due == nil || time.Since(*due) < limit {
		return nil, since
	}
	if time.Sleep(time.Second); s.due.Load() != due {
		return nil, since
	}
	state := " hangs"
	if s.Running() != nil {
		state = " is not running"
	}
	return &api.Refusal{Kind: api.Unavailable, Reason: reasons.NotRunning, Member: s.self,
		Message: "the upgrade engine of " + s.self + state,
		Remedy:  "restart that server, or roll it back with the command put-back on its machine"}, due.UTC()
}
