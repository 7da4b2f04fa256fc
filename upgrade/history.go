package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/tracking"
)

// An Ending says how a run has ended: see tracking.Ending.
type Ending = tracking.Ending

// History returns how the last runs have ended, at most twenty, the latest first. A run
// that still works is not among them.
func (o *Orchestrator) History(ctx context.Context) ([]Ending, error) {
	return o.record.History(ctx)
}
