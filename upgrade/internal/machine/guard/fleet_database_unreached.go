package guard

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// whyIsolated ends a sentence that begins with the version of an isolated binary.
const whyIsolated = "could not use the fleet's database at any time of its trial"

// InFleet notes that this process is joining a fleet, so that a binary on trial is rolled back if it never reaches the
// fleet's database.
func (s *Started) InFleet() { s.joining.Store(true) }

// Isolated reports whether this binary is on trial in a fleet's upgrade, and has not reached the shared database in any
// of its starts. It cannot ask another member whether the database is down, so the previous binary tests that after a
// rollback.
func (s *Started) Isolated() bool {
	if !s.joining.Load() {
		return false
	}

	state := s.Journal.Now()
	reversibleUpgrade := !state.NoWayBack && !state.IsRollback()
	return s.OnTrial() && reversibleUpgrade && !state.Reached
}

// UsedRecord notes that this process has read and written the record of its fleet. That proves that a binary on trial
// can use the database, so later outages do not count against it.
func (s *Started) UsedRecord() {
	isolated := s.Isolated()
	s.joining.Store(false)
	if !isolated {
		return
	}

	// If the write fails, the next start checks again.
	_ = s.Journal.Note(func(j *journal.Journal) {
		j.Reached = true
		j.Unreached = 0
	})
}

// isolatedDeadline returns the time at which a binary that has never reached its fleet's database is rolled back.
// Earlier starts count, because a platform may restart an unhealthy server before the limit.
func (s *Started) isolatedDeadline(g journal.Guard) time.Time {
	s.Trial.mu.Lock()
	defer s.Trial.mu.Unlock()

	if !s.Trial.lastProgress.IsZero() { // StillStarting has restarted the countdown
		return s.Trial.lastProgress.Add(g.Confirm)
	}
	return s.At.Add(s.firstCheck(g))
}

// firstCheck returns the delay before the guard first judges this start. Time that earlier starts spent without the
// fleet's database is deducted, but each start gets a chance to connect.
func (s *Started) firstCheck(g journal.Guard) time.Duration {
	remaining := g.Confirm - s.unreached
	timeToConnect := min(g.Confirm, limits.RecordStalledAfter)
	return max(remaining, timeToConnect)
}

// noteIsolation records how long this binary has run, across all its starts, without reaching its fleet's database. A
// restart therefore does not reset the time until it is rolled back.
func (s *Started) noteIsolation() {
	if s.Isolated() {
		// If the write fails, the binary gets more time.
		_ = s.Journal.Edit(func(j *journal.Journal) { j.Unreached = s.unreached + time.Since(s.At) })
	}
}

// excuseIsolation marks a binary that never reached its fleet's database as suspect rather than failed, since the
// database may really be down. The previous binary decides after the rollback, which also retries a failed write of the
// journal.
func (s *Started) excuseIsolation() {
	_ = s.Journal.Note(func(j *journal.Journal) {
		j.Excused = true
		j.Fleet.Suspect = journal.FailedBinary{
			Program: j.New,
			Version: j.NewVersion,
			Why:     whyIsolated,
			Cause:   journal.CauseIsolated,
		}
	})
}
