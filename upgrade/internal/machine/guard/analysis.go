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
	return !t.healthySince.IsZero() && !t.outages.failing && time.Since(t.lastRead) <= limits.RecordStalledAfter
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
	if now := time.Now(); !t.healthySince.IsZero() && t.healthyFor(now) >= minHealthy {
		t.prolonged, t.outagesAtProlonged = now, t.outages.total(now)
	}
}

// keepCount reports whether this start must still count toward the limit of failed starts although it has survived
// StartTime. That is the case once canary analysis has prolonged the trial; otherwise a binary that crashes every few
// minutes would be neither accepted nor rolled back.
func (s *Started) keepCount() bool {
	s.Trial.mu.Lock()
	prolonged := !s.Trial.prolonged.IsZero()
	s.Trial.mu.Unlock()
	if prolonged && !s.Journal.Now().Analysis.Prolonged {
		_ = s.Journal.Edit(func(j *journal.Journal) { j.Analysis.Prolonged = true }) // it affects only a message
	}
	return prolonged
}

// MayReject reports whether the binary is on trial and can be rolled back automatically, so that Reject would take
// effect.
func (s *Started) MayReject() bool {
	j := s.Journal.Now()
	return s.OnTrial() && j.TrialReversible() && (s.hasStandby(j) || s.checkRollback() == nil)
}

// RequestsHang notes that the binary on trial leaves requests unanswered, so that its rollback waits only briefly for
// them and for the application to stop. Call it before Reject.
func (t *trial) RequestsHang() { t.hangs.Store(true) }

// Reject asks the guard to roll back the binary on trial, for the given reason. It does not wait.
func (s *Started) Reject(why journal.Failure) {
	select {
	case s.Trial.rejected <- why:
	default:
	}
}
