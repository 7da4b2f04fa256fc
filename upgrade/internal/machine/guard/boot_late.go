package guard

import (
	"context"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A bootWait is a start of a program on trial between main and Boot. Nobody can say
// there that a stop was asked for, or what it says of the program (overdue). So once
// Boot should have been reached long ago the journal has that already: if the start
// ends then, the next one puts the program before back.
type bootWait struct {
	mu    sync.Mutex
	over  bool // Boot was reached
	noted bool
}

var untilBoot bootWait // of this process

// begin is called by Probe, whoever else watches this start.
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
		j, err := s.Ledger.Open(p)
		if err != nil || j.Guard == nil || j.Confirmed || j.NoWayBack || j.Why != "" || !s.majorityReachable(j.Guard.Others) || s.Returnable(context.Background()) != nil {
			return
		}
		w.noted = s.Ledger.Edit(func(j *journal.Journal) {
			j.Failure = journal.CauseUnready.Failure(
				"had not become ready when it was stopped, more than %v after its start (%s took %v)",
				limit, j.OldVersion, j.Guard.Took.Round(time.Millisecond))
		}) == nil
	})
}

// end is called by Boot, before it reads the journal: the start was slow, and goes on.
func (w *bootWait) end(p binfile.Program) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.over = true
	if !w.noted {
		return
	}
	s := journal.NewStore(p)
	if _, err := s.Open(p); err == nil {
		_ = s.Edit(func(j *journal.Journal) { j.Failure = journal.Failure{} }) // Boot says what is wrong with it
	}
}
