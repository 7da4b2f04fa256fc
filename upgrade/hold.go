package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
)

// hold does the next step towards holding the release of the run. If this member never will, that
// ends its turn, or the run.
func (o *Orchestrator) hold(ctx context.Context, v decide.View) error {
	why, err := o.staging.Hold(ctx, v)
	if why == nil {
		return err
	}
	if t := v.Run.Turn(o.self); t != nil {
		return o.swapView(ctx, v, v.FailTurn(*t, why.Reason, why.Text))
	}
	if v.Alone() {
		return o.swapView(ctx, v, v.FailRun(v.Draft(), o.self, why.Reason, o.self+" "+why.Text))
	}
	c := tracking.Checked{Run: v.Run.ID, Target: v.Local.Program}
	if o.staging.Reject(ctx, v, *why) {
		c = tracking.Checked{Run: v.Run.ID, Reason: why.Reason, Text: why.Text}
	}
	o.remember(func(m *memory) { m.checked = map[string]tracking.Checked{c.Run: c} })
	return nil
}

// prune removes the binaries and the copies of the data that no rollback can go to any more.
func (o *Orchestrator) prune(ctx context.Context, r tracking.Run) {
	if err := o.binaries.Prune(ctx, r); err != nil {
		o.c.Logger.Warn("cannot prune the kept binaries", "error", err)
	}
	if err := o.data.prune(r); err != nil {
		o.c.Logger.Warn("cannot prune the copies of the data", "error", err)
	}
}
