package bake

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// readableInterval is the time between two calls of the Readable hook in a trial, and in an observation outside its bake
// time.
const readableInterval = 2 * time.Second

// pollReadable keeps the journal up to date on whether the previous binary could read the data, in the trial and the
// watch. A starting process or a watchdog needs that answer, but cannot ask the application. A hook call that
// hangs changes nothing, since the release may be the cause.
func (m *Monitor) pollReadable(ctx context.Context) {
	s := m.c.Started
	for ctx.Err() == nil {
		switch j := s.Journal.Now(); {
		case s.Ending(): // the application may have closed its data
			return
		case s.OnTrial() && !j.IsRollback():
			m.recordReadable(ctx)
		case s.Observed() && j.Idle() && (j.Bake.IsWatch() || decide.Continues(m.c.LastRun(), j.Bake.Run)):
			why, known := m.c.WhyNoRollback(ctx)
			vouched := known && why == "" && m.c.Vouches()
			m.edit(j.Bake, func(b *journal.Bake) {
				b.Vouched = vouched
				if known {
					b.NoRollback = why
				}
			})
		default:
			select {
			case <-m.dataWakeup:
			case <-ctx.Done():
			}
			continue
		}
		wait.For(ctx, readableInterval)
	}
}

// recordReadable checks, during a trial, whether the previous binary could read the data, and writes a changed answer
// to the journal. An automatic rollback is ruled out while the answer is no.
func (m *Monitor) recordReadable(ctx context.Context) {
	store := m.c.Started.Journal
	why, known := m.c.Unreadable(ctx)
	if j := store.Now(); !known || j.Migrated() || (why == "") == (j.Unreadable == "") {
		return
	}
	if why != "" {
		m.c.Log.Warn("this binary is no longer rolled back automatically", "because", why)
	}
	err := store.Note(func(j *journal.Journal) {
		if !j.Confirmed {
			j.NoteReadable(why)
		}
	})
	if err != nil {
		m.c.Log.Warn("cannot record in the journal whether the previous binary can read the data", "error", err)
	}
}
