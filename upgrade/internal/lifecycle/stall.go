package lifecycle

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const (
	// StepLimit is ample for a step of the loop that neither copies files nor drains.
	StepLimit = 2 * time.Minute
	// exitLimit is ample for a process to stop answering after its loop has returned.
	exitLimit = 30 * time.Second
)

// Expect notes that the loop is stalled unless it calls Expect again within limit.
func (s *State) Expect(limit time.Duration) {
	due := time.Now().Add(limit)
	s.due.Store(&due)
}

// Idle notes that the loop may wait for any length of time.
func (s *State) Idle() { s.due.Store(nil) }

// Stalled returns a refusal, and since when it applies, if the loop is overdue: it hangs, has returned, or has never
// begun. No run can roll this member back then. It takes a second to say so, since the process may have been frozen.
func (s *State) Stalled() (no *api.Refusal, since time.Time) {
	due := s.due.Load()
	if due == nil || time.Now().Before(*due) {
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
