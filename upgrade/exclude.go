package upgrade

import (
	"context"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// exclude makes the run in progress continue without the members in opt.Forget. It first writes them to the stored
// plan, which leaders of every library version obey; the list in the run is only for display. If one of them is in its
// turn, the run fails instead, because that machine might still restart. Repeating the call succeeds.
func (o *Orchestrator) exclude(ctx context.Context, v decide.View, opt RetryOptions) error {
	fresh := &v // the first try needs no new view
	observe := func(ctx context.Context) (decide.View, error) {
		if first := fresh; first != nil {
			fresh = nil
			return *first, nil
		}
		return o.observe(ctx)
	}
	return o.record.Request(ctx, observe, func(v decide.View) (*tracking.Run, error) {
		if v.Run.Status != tracking.Working {
			return nil, &Refusal{Kind: Conflict, Reason: reasons.NotWorking,
				Message: fmt.Sprintf("run %s is now %s", v.Run.ID, v.Run.Status), Remedy: "look at its status"}
		}
		gone := slices.DeleteFunc(slices.Clone(opt.Forget), func(id string) bool {
			return slices.Contains(v.Run.Forgotten, id)
		})
		outage := opt.AllowOutage && !v.Run.Rules.AllowOutage
		if len(gone) == 0 && !outage {
			return nil, nil
		}
		if err := v.CheckExcludableInRun(gone); err != nil {
			return nil, err
		}
		if next, ends := v.EndTurns(gone, opt.By); ends {
			return &next, nil
		}
		next := v.ExcludeMembers(gone, outage, opt.By)
		return &next, o.record.ExcludeInPlan(ctx, v.Run.ID, gone, outage)
	})
}
