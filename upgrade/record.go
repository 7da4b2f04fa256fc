package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// Record returns the current or last run (upgrade or rollback), as stored in the record that all members share.
func (o internalOperations) Record(ctx context.Context) (runstate.Run, error) {
	return o.record.Run(ctx)
}

// Wait blocks until the shared upgrade state has changed after the revision since, and returns the new revision. Pass
// the result of an earlier Wait, or "" to get the current revision immediately.
//
// When the context of [Orchestrator.Run] is done, Wait returns a [*Refusal] with the reason ServerEnds, so that callers
// do not delay the shutdown.
func (o *Orchestrator) Wait(ctx context.Context, since tracking.Revision) (tracking.Revision, error) {
	return o.record.Wait(ctx, since)
}

// An Ending is the result of an upgrade or rollback that has finished, failed or been cancelled. [tracking.Ending]
// documents the fields.
type Ending = tracking.Ending

// History returns the results of up to twenty past upgrades and rollbacks, newest first. It omits a run in progress.
func (o *Orchestrator) History(ctx context.Context) ([]Ending, error) {
	return readOrRefuse(ctx, o, o.record.History)
}
