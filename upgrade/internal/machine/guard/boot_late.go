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
	noted bool
}

var untilBoot bootWait

// begin starts a timer that records a failure in the journal if the binary on trial takes far longer to reach Boot than
// its predecessor took to start. If the process is then stopped, the next start rolls back. Probe calls it even if a
// watchdog or an old process also monitors this start.
func (w *bootWait) begin(p binfile.Program) {
	j, err := journal.Load(p)
	if err != nil || j.Guard == nil || j.Guard.Took == 0 {
		return
	}
	limit := overdueAfter(*j.Guard)
	time.AfterFunc(limit, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.over {
			return
		}
		s := Complete(&Started{Program: p})
		j, err := s.Journal.Open(p)
		if err != nil || !j.TrialCanFail() {
			return
		}
		clusterDown := !s.majorityReachable(j.Guard.Others) // the application may only be waiting for its quorum
		if clusterDown || s.CheckRestorable(context.Background()) != nil {
			return
		}
		w.noted = s.Journal.Edit(func(j *journal.Journal) {
			j.Failure = journal.CauseUnready.Failure(
				"had not become ready when it was stopped, more than %v after its start (%s took %v)",
				limit, j.OldVersion, j.Guard.Took.Round(time.Millisecond))
		}) == nil
	})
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
	s := journal.NewStore(p)
	if _, err := s.Open(p); err == nil {
		_ = s.Edit(func(j *journal.Journal) { j.Failure = journal.Failure{} }) // Boot reports journal errors
	}
}
