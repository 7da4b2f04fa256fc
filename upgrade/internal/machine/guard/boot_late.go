package guard

import (
	"context"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A bootWait covers the time between main and Boot in a trial, when the application cannot yet report a stop. Once Boot
// is long overdue, it records a failure in advance. If the process then exits, the next start rolls back.
type bootWait struct {
	mu    sync.Mutex
	over  bool // Boot was reached
	noted bool // a failure was recorded in the journal
}

var untilBoot bootWait

// begin starts a timer that records a failure in the journal if the binary on trial takes far longer to reach Boot than
// its predecessor took to start. If the process is then stopped, the next start rolls back. Probe calls it even if a
// watchdog or an old process also monitors this start.
func (w *bootWait) begin(p binfile.Program) {
	state, err := journal.Load(p)
	if err != nil || state.Guard == nil {
		return
	}
	if state.Guard.Took == 0 { // the predecessor's startup time is unknown
		return
	}

	limit := overdueAfter(*state.Guard)
	time.AfterFunc(limit, func() { w.expire(p, limit) })
}

// expire is called when limit has passed since the start of the binary p. If p has not reached Boot by then, expire
// records a failure in the journal, so that the next start rolls back.
func (w *bootWait) expire(p binfile.Program, limit time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.over {
		return
	}

	s := Complete(&Started{Program: p})
	state, err := s.Journal.Open(p)
	if err != nil || !state.TrialCanFail() {
		return
	}
	if !s.majorityReachable(state.Guard.Others) {
		return // the application may only be waiting for its quorum
	}
	if s.CheckRestorable(context.Background()) != nil {
		return // the next start could not roll back
	}

	why := journal.CauseUnready.Failure(
		"had not become ready when it was stopped, more than %v after its start (%s took %v)",
		limit, state.OldVersion, state.Guard.Took.Round(time.Millisecond))
	err = s.Journal.Edit(func(j *journal.Journal) { j.Failure = why })
	w.noted = err == nil
}

// end disarms the timer that detects a hung startup, and clears any failure that it has recorded, since the start was
// merely slow. Boot calls it before reading the journal.
func (w *bootWait) end(p binfile.Program) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.over = true
	if !w.noted {
		return
	}

	// Boot reports errors of the journal.
	store := journal.NewStore(p)
	if _, err := store.Open(p); err != nil {
		return
	}
	_ = store.Edit(func(j *journal.Journal) { j.Failure = journal.Failure{} })
}
