package guard

import (
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// OnTrial reports whether this program has yet to be confirmed or put back. It is not on
// trial any more once the guard has tried to put it back, and failed.
func (s *Started) OnTrial() bool {
	j, t := s.Ledger.Now(), s.Trial
	t.mu.Lock()
	defer t.mu.Unlock()
	return s.UpgradedFrom != "" && !t.settled && !j.Confirmed
}

// EverReached reports whether this process has read the record.
func (t *trial) EverReached() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.lastRead.IsZero()
}

// Settle notes that the trial has its outcome. End does not say so: it is also called when
// the process ends, and the next start goes on with the trial then.
func (t *trial) Settle() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.settled = true
}

// Standing reports how the trial stands by the limits g. The program has passed if it was
// healthy for MinHealthy. It stays if it has not, its time is up, and it cannot be put back.
func (s *Started) Standing(g journal.Guard) (passed, stays bool) {
	j, t, now := s.Ledger.Now(), s.Trial, time.Now()
	if j.Phase == journal.PhaseReturning {
		return false, false
	}
	stays = (j.Guard == nil || j.NoWayBack || t.Sticks() != "") && !now.Before(t.deadline(g, s.At, now))
	t.mu.Lock()
	defer t.mu.Unlock()
	passed = !t.healthySince.IsZero() && t.healthyFor(now) >= g.MinHealthy
	return passed, stays && !passed
}
