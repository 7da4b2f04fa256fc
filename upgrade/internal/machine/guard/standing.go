package guard

import (
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// OnTrial reports whether this binary has yet to be confirmed or rolled back. A failed attempt to roll back also ends
// the trial.
func (s *Started) OnTrial() bool {
	j := s.Journal.Now()
	t := s.Trial
	t.mu.Lock()
	defer t.mu.Unlock()
	return s.UpgradedFrom != "" && !t.settled && !j.Confirmed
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

// Standing evaluates the trial against the limits g. passed means that the binary has been healthy for MinHealthy.
// stays means that it has not, and has missed its deadline, but cannot be rolled back.
func (s *Started) Standing(g journal.Guard) (passed, stays bool) {
	j := s.Journal.Now()
	t := s.Trial
	now := time.Now()
	if j.Phase == journal.PhaseReturning {
		return false, false
	}
	stays = (!j.TrialReversible() || t.StuckReason() != "") && !now.Before(t.deadline(g, s.At, now))
	t.mu.Lock()
	defer t.mu.Unlock()
	passed = !t.healthySince.IsZero() && t.healthyFor(now) >= g.MinHealthy
	return passed, stays && !passed
}
