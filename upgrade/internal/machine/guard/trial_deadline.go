package guard

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// RollbackDeadline returns the time at which this binary will be rolled back unless it is confirmed or healthy by then.
// It returns zero if the binary is not on trial, cannot be rolled back, or is already past that deadline.
func (s *Started) RollbackDeadline() time.Time {
	select {
	case <-s.Trial.Over:
		return time.Time{}
	default:
	}

	state := s.Journal.Now()
	onTrial := s.UpgradedFrom != "" && !state.Confirmed
	if !onTrial || !state.TrialReversible() {
		return time.Time{}
	}

	deadline := s.deadline(*state.Guard)
	if !deadline.After(time.Now()) {
		return time.Time{}
	}
	return deadline
}

// deadline returns the current deadline for this process to become healthy in its trial. A binary that has never
// reached its fleet's database has a separate deadline, which outages do not extend.
func (s *Started) deadline(g journal.Guard) time.Time {
	if s.Isolated() {
		return s.isolatedDeadline(g)
	}
	return s.Trial.deadline(g, s.At, time.Now())
}

// deadline returns the time by which a process started at start must be healthy, as of now.
func (t *trial) deadline(g journal.Guard, start, now time.Time) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()

	countdownStart, earlierOutages := t.latestCountdownStart(start)
	paused := t.outages.total(now) - earlierOutages // outages of the record pause the countdown
	deadline := countdownStart.Add(g.Confirm + paused)

	// A restore or replay that advances may take longer.
	if replay := t.replayDeadline(g); replay.After(deadline) {
		return replay
	}
	return deadline
}

// latestCountdownStart returns when the countdown of a process started at start last began, and the total time of
// outages before that. StillStarting and Prolong restart the countdown. The caller holds t.mu.
func (t *trial) latestCountdownStart(start time.Time) (at time.Time, earlierOutages time.Duration) {
	at = start
	if t.lastProgress.After(at) {
		at = t.lastProgress
	}
	if t.prolonged.After(at) {
		return t.prolonged, t.outagesAtProlonged
	}
	return at, t.outagesAtProgress
}

// replayDeadline returns the deadline that follows from the last progress in restoring a snapshot or replaying the log.
// It is at most g.Longest after the start, and zero if there was no progress.
func (t *trial) replayDeadline(g journal.Guard) time.Time {
	advanced := replica.LastAdvance()
	if t.booted.IsZero() || advanced.IsZero() {
		return time.Time{}
	}

	allowed := advanced.Sub(t.booted) + g.Confirm
	return t.booted.Add(min(allowed, g.Longest))
}

// outageTotal returns how long the record has been unreadable since the process started. That time does not count
// against the binary on trial.
func (t *trial) outageTotal(now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.outages.total(now)
}
