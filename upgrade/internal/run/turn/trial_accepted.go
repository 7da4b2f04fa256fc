package turn

import (
	"context"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// recordAcceptance records in the journal that the new binary was accepted in ownTurn, and starts its observation.
func (t *Trial) recordAcceptance(ctx context.Context, ownTurn tracking.Turn, v *decide.View) error {
	bake := t.newBake(ctx, v)
	err := t.editJournal(func(j *journal.Journal) {
		t.noteRunningInTurn(j, ownTurn, v)
		j.NoteReadable("") // lift any ban on rollbacks that the application's Readable hook caused
		j.Accept()
		j.Bake = bake
	})
	if err != nil {
		return err
	}

	t.beginObservation(ctx)
	return nil
}

// noteRunningInTurn notes in j that this process runs the binary that ownTurn has installed.
func (t *Trial) noteRunningInTurn(j *journal.Journal, ownTurn tracking.Turn, v *decide.View) {
	j.Phase = journal.PhaseRunning
	j.Confirmed = ownTurn.State == tracking.Accepted
	j.Run = v.Run.ID
	j.Origin = v.Run.Origin
	j.Attempt = ownTurn.Attempt
	j.New = archive.Digest(ownTurn.Digest)
	j.NewVersion = t.Started.Identity.Version
}

// beginObservation follows the end of the trial in the journal. It replaces the watchdog of the trial with that of the
// observation, if one is needed, and finishes the trial in this process.
func (t *Trial) beginObservation(ctx context.Context) {
	t.Started.Watchdog.Over()
	t.WatchBake(ctx)
	t.finish(watchdogStays)
}

// A watchdogFate says what becomes of the watchdog when a trial finishes.
type watchdogFate int

const (
	watchdogStops watchdogFate = iota
	watchdogStays              // it keeps observing the accepted binary
)

// finish signals that the running binary stays installed: it disarms the trial's automatic rollback, and releases an
// old process that stands by.
func (t *Trial) finish(fate watchdogFate) {
	t.Started.Trial.Settle()
	t.Started.Trial.End()
	if fate == watchdogStops {
		t.Started.Watchdog.Over()
	}
	t.Data.confirmed()
	if t.c.Confirm != nil {
		t.c.Confirm()
	}
}
