package guard

import (
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// OnTrial reports whether this binary has yet to be confirmed or rolled back. A rollback that has failed for good also
// ends the trial.
func (s *Started) OnTrial() bool {
	confirmed := s.Journal.Now().Confirmed

	s.Trial.mu.Lock()
	defer s.Trial.mu.Unlock()
	return s.UpgradedFrom != "" && !s.Trial.settled && !confirmed
}

// EverReached reports whether this process has successfully read the shared upgrade record at least once.
func (t *trial) EverReached() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.lastRead.IsZero()
}

// Settle records that the trial is decided, so that the binary no longer counts as on trial. End does not imply that,
// since it is also called at shutdown, after which the next start continues the trial.
func (t *trial) Settle() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.settled = true
}

// A standing is the state of a trial, as far as this process can judge it.
type standing int

const (
	standingOpen   standing = iota // the trial continues, or its rollback has begun
	standingPassed                 // the binary has been healthy for MinHealthy
	standingStuck                  // it has not, and has missed its deadline, but cannot be rolled back
)

// Standing evaluates the trial against the limits g. passed means that the binary has been healthy for MinHealthy.
// stays means that it has not, and has missed its deadline, but cannot be rolled back.
func (s *Started) Standing(g journal.Guard) (passed, stays bool) {
	current := s.standing(g)
	return current == standingPassed, current == standingStuck
}

// standing evaluates the trial against the limits g.
func (s *Started) standing(g journal.Guard) standing {
	state := s.Journal.Now()
	now := time.Now()
	if state.Phase == journal.PhaseReturning {
		return standingOpen
	}

	cannotRollBack := !state.TrialReversible() || s.Trial.StuckReason() != ""
	missedDeadline := !now.Before(s.Trial.deadline(g, s.At, now))

	s.Trial.mu.Lock()
	defer s.Trial.mu.Unlock()
	switch {
	case s.Trial.hasStayedHealthy(g.MinHealthy, now):
		return standingPassed
	case missedDeadline && cannotRollBack:
		return standingStuck
	default:
		return standingOpen
	}
}
