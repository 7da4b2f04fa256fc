package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/tracking"
)

// Record returns the run on record.
func (o *Orchestrator) Record(ctx context.Context) (tracking.Run, error) {
	return o.record.Run(ctx)
}

// Wait returns once the record has changed after since, which is the result of an earlier
// Wait. With "" it returns at once. When the context of Run is done, Wait returns a
// *Refusal with the reason ServerEnds, so that callers do not hold up the end of the
// server.
func (o *Orchestrator) Wait(ctx context.Context, since tracking.Revision) (tracking.Revision, error) {
	return o.record.Wait(ctx, since)
}

// An Ending says how a run has ended: see tracking.Ending.
type Ending = tracking.Ending

// History returns how the last runs have ended, at most twenty, the latest first. A run
// that still works is not among them.
func (o *Orchestrator) History(ctx context.Context) ([]Ending, error) {
	return o.record.History(ctx)
}
