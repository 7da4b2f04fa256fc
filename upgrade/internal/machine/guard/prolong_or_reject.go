package guard

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// Healthy reports whether the binary on trial was healthy when it was last checked, and can read the shared record.
// Canary analysis judges the binary only while both are true.
func (t *trial) Healthy() bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	healthy := !t.healthySince.IsZero()
	readsRecord := !t.outages.failing && time.Since(t.lastRead) <= limits.RecordStalledAfter
	return healthy && readsRecord
}

// Starting reports whether the application has recently called StillStarting to say that its slow startup continues.
// Canary analysis ignores its resource use meanwhile.
func (t *trial) Starting() bool { return t.StartingSince(time.Time{}) }

// StartingSince is like Starting, but counts only the calls of StillStarting after since.
func (t *trial) StartingSince(since time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lastProgress.After(since) && time.Since(t.lastProgress) < limits.StillStartingFor
}

// Prolong notes that canary analysis keeps a healthy binary on trial. If the binary has been healthy for minHealthy, it
// would otherwise have been accepted, so the countdown to the trial's deadline restarts.
func (t *trial) Prolong(minHealthy time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()

	now := time.Now()
	if t.hasStayedHealthy(minHealthy, now) {
		t.prolonged = now
		t.outagesAtProlonged = t.outages.total(now)
	}
}

// DiscountHealth keeps the time up to now from counting as healthy, because the binary has no clients. Its Ready hook
// may pass only for that reason.
func (t *trial) DiscountHealth() {
	t.mu.Lock()
	defer t.mu.Unlock()

	if !t.healthySince.IsZero() {
		t.healthySince = time.Now()
		t.outagesAtHealthy = t.outages.total(t.healthySince)
	}
}

// keepCount reports whether this start must still count toward the limit of failed starts although it has survived
// StartTime. That is the case once canary analysis has prolonged the trial; otherwise a binary that crashes every few
// minutes would be neither accepted nor rolled back.
func (s *Started) keepCount() bool {
	s.Trial.mu.Lock()
	prolonged := !s.Trial.prolonged.IsZero()
	s.Trial.mu.Unlock()
	if !prolonged {
		return false
	}

	if !s.Journal.Now().Analysis.Prolonged {
		// The field affects only a message, so a failed write is ignored.
		_ = s.Journal.Edit(func(j *journal.Journal) { j.Analysis.Prolonged = true })
	}
	return true
}

// MayReject reports whether the binary is on trial and can be rolled back automatically, so that Reject would take
// effect.
func (s *Started) MayReject() bool {
	state := s.Journal.Now()
	if !s.OnTrial() || !state.TrialReversible() {
		return false
	}
	if s.hasStandby(state) {
		return true // the old process of the hand-over checks the files itself
	}
	return s.checkRollback() == nil
}

// RequestsHang notes that the binary on trial leaves requests unanswered, so that its rollback waits only briefly for
// them and for the application to stop. Call it before Reject.
func (t *trial) RequestsHang() { t.hangs.Store(true) }

// Reject asks the guard to roll back the binary on trial, for the given reason. It does not wait.
func (s *Started) Reject(why journal.Failure) {
	select {
	case s.Trial.rejected <- why:
	default: // an earlier rejection is pending
	}
}
