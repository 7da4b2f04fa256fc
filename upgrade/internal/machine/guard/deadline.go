package guard

import (
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// PutBackAt is when this program is put back unless it is confirmed, or at least well,
// by then. It is zero if the program is not on trial, if nothing can be put back, and
// once its time was up and the guard has left it alone.
func (s *Started) PutBackAt() time.Time {
	select {
	case <-s.Trial.Over:
		return time.Time{}
	default:
	}
	j := s.Ledger.Now()
	if s.UpgradedFrom == "" || j.Guard == nil || j.Confirmed || j.NoWayBack {
		return time.Time{}
	}
	at := s.deadline(*j.Guard)
	if !at.After(time.Now()) {
		return time.Time{}
	}
	return at
}

// deadline is when the time of this start is up, as far as is known now.
func (s *Started) deadline(g journal.Guard) time.Time {
	if s.Isolated() {
		return s.isolatedDeadline(g)
	}
	return s.Trial.deadline(g, s.At, time.Now())
}

// deadline is when the time of a start is up that began at start, as far as is known now.
// StillStarting and Prolong begin that time anew, and outages of the record put it off.
func (t *trial) deadline(g journal.Guard, start, now time.Time) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	outages := t.outagesAtProgress
	if t.lastProgress.After(start) {
		start = t.lastProgress
	}
	if t.prolonged.After(start) {
		start, outages = t.prolonged, t.outagesAtProlonged
	}
	return start.Add(g.Confirm + t.outages.total(now) - outages)
}

// outageTotal is for how long the record could not be read since the start.
func (t *trial) outageTotal(now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.outages.total(now)
}
