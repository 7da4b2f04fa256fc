package lifecycle

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const (
	// stallLimit is how long the loop may be overdue until it counts as stalled.
	stallLimit = 2 * time.Minute
	// exitLimit is how long a process may keep answering after its loop has returned, before it counts as stalled.
	exitLimit = 30 * time.Second
)

// Expect records that the control loop starts a step, and is overdue after limit. A limit of 0 is for steps that should
// be quick. The deadline is used to detect a loop that hangs.
func (s *State) Expect(limit time.Duration) {
	due := time.Now().Add(limit)
	s.due.Store(&due)
}

// Idle records that the control loop may now wait indefinitely without being overdue.
func (s *State) Idle() { s.due.Store(nil) }

// Overdue returns how far the control loop is past the deadline of its current step, or 0 if it is on time or idle.
func (s *State) Overdue() time.Duration {
	if due := s.due.Load(); due != nil {
		return max(0, time.Since(*due))
	}
	return 0
}

// Stalled returns a refusal if the control loop is long overdue, because no run can then roll this member back. The
// loop may hang, have returned, or never have started. since is the deadline that it has missed.
//
// Stalled blocks for a second if the loop is long overdue.
func (s *State) Stalled() (refusal *api.Refusal, since time.Time) {
	due := s.due.Load() // nil while the loop is idle, which has no deadline
	limit := stallLimit
	select {
	case <-s.ended: // the loop has returned
		limit = exitLimit
	default:
	}
	if due == nil || time.Since(*due) < limit {
		return nil, time.Time{}
	}

	// The whole process may have been suspended, so give the loop a moment to continue.
	time.Sleep(time.Second)
	if s.due.Load() != due { // every step stores a new pointer
		return nil, time.Time{}
	}

	state := " hangs"
	if s.Running() != nil {
		state = " is not running"
	}
	return &api.Refusal{
		Kind:    api.Unavailable,
		Reason:  reasons.NotRunning,
		Member:  s.self,
		Message: "the upgrade engine of " + s.self + state,
		Remedy:  "restart that server, or roll it back with the command put-back on its machine",
	}, due.UTC()
}
