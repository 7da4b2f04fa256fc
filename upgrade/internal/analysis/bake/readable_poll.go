package bake

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// readableInterval is the time between two calls of the Readable hook in a trial, and in an observation outside its bake
// time.
const readableInterval = wait.Routine

// pollReadable keeps the journal up to date on whether the previous binary could read the data. A starting process or a
// watchdog needs that answer, but cannot ask the application.
func (m *Monitor) pollReadable(ctx context.Context) {
	started := m.c.Started
	for ctx.Err() == nil {
		state := started.Journal.Now()
		if started.Ending() { // the application may have closed its data
			return
		}

		switch {
		case started.OnTrial() && !state.IsRollback():
			// The new binary of an upgrade is on trial.
			m.recordReadableInTrial(ctx)
			wait.For(ctx, readableInterval)
		case started.Observed() && state.Idle() && m.outsideBakeTime(state.Bake):
			// The binary is accepted and still observed. In the bake time itself, refreshObstacle asks instead.
			m.recordReadableInWatch(ctx, state.Bake)
			wait.Tick(ctx, readableInterval)
		default:
			// No answer is needed here now, so sleep until the state changes.
			select {
			case <-m.dataWakeup:
			case <-ctx.Done():
			}
		}
	}
}

// outsideBakeTime reports whether the observation has no bake time, or its run continues. In the bake time itself,
// refreshObstacle asks the hook.
func (m *Monitor) outsideBakeTime(bake journal.Bake) bool {
	return bake.IsWatch() || decide.Continues(m.c.LastRun(), bake.Run)
}

// recordReadableInWatch writes to the journal what prevents a rollback of the accepted binary, and whether a hook
// vouches for the data.
func (m *Monitor) recordReadableInWatch(ctx context.Context, bake journal.Bake) {
	obstacle, known := m.c.WhyNoRollback(ctx)
	vouched := known && obstacle == "" && m.c.Vouches()

	m.edit(bake, func(b *journal.Bake) {
		b.Vouched = vouched
		if known {
			b.NoRollback = obstacle
		}
	})
}

// recordReadableInTrial checks whether the previous binary could read the data, and writes a changed answer to the
// journal. An automatic rollback is ruled out while the answer is no.
func (m *Monitor) recordReadableInTrial(ctx context.Context) {
	why, known := m.c.Unreadable(ctx)
	if !known {
		return // a hook call that hangs changes nothing, since the release may be the cause
	}

	store := m.c.Started.Journal
	state := store.Now()
	readable := why == ""
	wasReadable := state.Unreadable == ""

	// Write nothing if the application has ruled out a rollback for good, or if the answer is the same as before.
	if state.Migrated() || readable == wasReadable {
		return
	}

	if !readable {
		m.c.Log.Warn("this binary is no longer rolled back automatically", "because", why)
	}
	err := store.Note(func(j *journal.Journal) {
		if !j.Confirmed { // the trial may have ended meanwhile
			j.NoteReadable(why)
		}
	})
	if err != nil {
		m.c.Log.Warn("cannot record in the journal whether the previous binary can read the data", "error", err)
	}
}
