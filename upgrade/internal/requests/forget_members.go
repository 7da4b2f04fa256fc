package requests

import (
	"context"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// exclude makes the run in progress continue without the members in opt.Forget. If one of them is in its turn, the run
// fails instead. Repeating the call succeeds.
func (h *Handler) exclude(ctx context.Context, callerView decide.View, opt api.RetryOptions) error {
	// The first attempt uses the caller's view, and later ones read the record again.
	firstAttempt := true
	observe := func(ctx context.Context) (decide.View, error) {
		if firstAttempt {
			firstAttempt = false
			return callerView, nil
		}
		return h.Observe(ctx)
	}

	return h.Record.Request(ctx, observe, func(v decide.View) (*runstate.Run, error) {
		return h.attemptExclude(ctx, v, opt)
	})
}

// attemptExclude excludes the members in opt.Forget from the run in v. It returns the run to write, or nil if there is
// nothing to write.
func (h *Handler) attemptExclude(ctx context.Context, v decide.View, opt api.RetryOptions) (*runstate.Run, error) {
	if v.Run.Status != tracking.Working {
		return nil, &api.Refusal{Kind: api.Conflict, Reason: reasons.NotWorking,
			Message: fmt.Sprintf("run %s is now %s", v.Run.ID, v.Run.Status), Remedy: "look at its status"}
	}

	// Reduce the request to what is new: members that are not excluded yet, and an outage that is not allowed yet.
	alreadyExcluded := func(id string) bool { return slices.Contains(v.Run.Forgotten, id) }
	ids := slices.DeleteFunc(slices.Clone(opt.Forget), alreadyExcluded)
	allowOutage := opt.AllowOutage && !v.Run.Rules.AllowOutage
	if len(ids) == 0 && !allowOutage {
		return nil, nil
	}
	if err := v.CheckExcludableInRun(ids); err != nil {
		return nil, err
	}

	// A member in its turn might still restart, so the run fails instead.
	if failed, inTurn := v.EndTurns(ids, opt.By); inTurn {
		return &failed, nil
	}

	// The run lists the excluded members only for display. Leaders obey the stored plan, so update both.
	next := v.ExcludeMembers(ids, allowOutage, opt.By)
	err := h.Record.ExcludeInPlan(ctx, v.Run.ID, ids, allowOutage)
	return &next, err
}
