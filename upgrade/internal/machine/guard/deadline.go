package guard

import (
	"cmp"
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
	j := s.Journal.Now()
	if s.UpgradedFrom == "" || j.Confirmed || !j.TrialReversible() {
		return time.Time{}
	}
	at := s.deadline(*j.Guard)
	if !at.After(time.Now()) {
		return time.Time{}
	}
	return at
}

// deadline returns the current deadline for this process to become healthy in its trial. A binary that has never
// reached its fleet's database has a separate deadline, which outages do not extend.
func (s *Started) deadline(g journal.Guard) time.Time {
	if s.Isolated() {
		return s.isolatedDeadline(g)
	}
	return s.Trial.deadline(g, s.At, time.Now())
}

// deadline returns the time by which a process started at start must be healthy, as of now. StillStarting and Prolong
// restart the countdown, and outages of the record extend it.
func (t *trial) deadline(g journal.Guard, start, now time.Time) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	outages := t.outagesAtProgress
	if t.lastProgress.After(start) {
		start = t.lastProgress
	}
	if t.prolonged.After(start) {
		start = t.prolonged
		outages = t.outagesAtProlonged
	}
	at := start.Add(g.Confirm + t.outages.total(now) - outages)
	if replay := t.replayDeadline(g); replay.After(at) {
		return replay
	}
	return at
}

// replayDeadline returns the deadline that follows from the last progress in restoring a snapshot or replaying the log.
// It is at most g.Longest after the start, and zero if there was no progress.
func (t *trial) replayDeadline(g journal.Guard) time.Time {
	advanced := replica.LastAdvance()
	if t.booted.IsZero() || advanced.IsZero() {
		return time.Time{}
	}
	longest := cmp.Or(g.Longest, time.Hour) // older library versions store no limit; this is their default
	return t.booted.Add(min(advanced.Sub(t.booted)+g.Confirm, longest))
}

// outageTotal returns how long the record has been unreadable since the process started. That time does not count
// against the binary on trial.
func (t *trial) outageTotal(now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.outages.total(now)
}
