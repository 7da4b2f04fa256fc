package requests

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/preview"
)

// PlanRollback rehearses [Handler.Rollback] without changing anything.
func (h *Handler) PlanRollback(ctx context.Context, opt api.RollbackOptions) (api.RollbackPlan, error) {
	dry := &rehearsal{decision: preview.Decision{Action: api.RollbackRepeats}}
	if _, err := h.rollback(ctx, opt, dry); err != nil {
		return api.RollbackPlan{}, err
	}
	if dry.decision.Action == api.RollbackRepeats {
		return api.RollbackPlan{Action: api.RollbackRepeats}, nil
	}

	status, err := h.Status(ctx)
	if err != nil {
		return api.RollbackPlan{}, err
	}

	// These checks only warn, so the plan does without them if they fail to run.
	limited, cancel := context.WithTimeout(ctx, preview.CheckTime)
	defer cancel()
	checked, _ := h.Check(limited, preview.CheckOptions(opt.Skip))

	plan := preview.Rollback(&status, &dry.decision, checked.Checks)
	if len(checked.Checks) == 0 && limited.Err() != nil {
		plan.Warnings = append(plan.Warnings, preview.Unchecked)
	}
	return plan, nil
}

// A rehearsal takes the place of the record for the writes of a request that is only previewed. A real request has a
// nil rehearsal.
type rehearsal struct {
	written  *runstate.Run // the last run that the request would have written
	decision preview.Decision
}

// updateOrRehearse is like update. In a rehearsal it writes nothing, but edit sees the request's earlier writes.
func (h *Handler) updateOrRehearse(ctx context.Context, dry *rehearsal,
	edit func(decide.View) (*runstate.Run, error)) error {
	if dry == nil {
		return h.update(ctx, edit)
	}

	return h.update(ctx, func(v decide.View) (*runstate.Run, error) {
		if dry.written != nil {
			v.Run = *dry.written
		}
		next, err := edit(v)
		if next != nil {
			dry.written = next
		}
		return nil, err
	})
}

// note records that the request has led to action in the state v, with these rules and excluded members. It does
// nothing in a real request.
func (r *rehearsal) note(action api.RollbackAction, v *decide.View, rules *tracking.Rules, excluded []string) {
	if r == nil {
		return
	}

	target := v.RollbackPlan()
	r.decision = preview.Decision{
		Action:      action,
		To:          target.To,
		Members:     target.Members,
		Cannot:      target.Cannot,
		Excluded:    excluded,
		Rollout:     rules.Rollout,
		RestoreData: rules.RestoreData,
	}
}
