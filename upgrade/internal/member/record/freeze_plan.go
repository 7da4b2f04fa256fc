package record

import (
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// FreezePlan writes the plan of v.Run, which fixes its rules and the current list of members. It does nothing if the
// run already has a plan, or has been replaced.
func (r *Record) FreezePlan(ctx context.Context, v *decide.View) error {
	newPlan := runstate.Plan{
		Run:       v.Run.ID,
		ID:        v.Run.Plan,
		Rules:     v.Run.Rules,
		Forgotten: v.Run.Forgotten,
		Members:   v.PlanMembers(),
	}

	data, rev, err := r.c.Store.Load(ctx, runstate.KeyPlan)
	if err != nil {
		return fmt.Errorf("upgrade: read the plan: %w", err)
	}

	// Another leader may have begun a later run since v was read, and the swap below must not overwrite its plan.
	// So read the run after the plan: if the run is still ours, the loaded plan cannot be that of a later run.
	currentRun, err := r.Run(ctx)
	if err != nil {
		return err
	}
	storedPlan, err := runstate.DecodePlan(data)
	if err != nil {
		return err
	}
	if storedPlan.Run == v.Run.ID || currentRun.ID != v.Run.ID { // our run has a plan already, or has been replaced
		return nil
	}

	data, err = newPlan.Encode()
	if err != nil {
		return err
	}
	if _, err := r.c.Store.Swap(ctx, runstate.KeyPlan, rev, data); err != nil {
		return fmt.Errorf("upgrade: write the plan: %w", err)
	}
	return nil
}

// ExcludeInPlan adds ids to the members that the plan of run excludes, and permits an outage if allowOutage is set. It
// is called from the edit function of an Update, so it returns ErrRetry on a conflict. Any other error is an
// *api.Refusal.
func (r *Record) ExcludeInPlan(ctx context.Context, run string, ids []string, allowOutage bool) error {
	data, rev, err := r.c.Store.Load(ctx, runstate.KeyPlan)
	if err != nil {
		return Unavailable(err)
	}
	p, err := runstate.DecodePlan(data)
	if err != nil {
		return Unavailable(err)
	}
	if p.Run != run {
		return &api.Refusal{Kind: api.Unavailable, Reason: reasons.NotPlanned,
			Message: "run " + run + " has only just begun, and has no plan yet", Remedy: "try again in a moment"}
	}

	p.Forgotten = decide.Union(p.Forgotten, ids)
	p.Rules.AllowOutage = p.Rules.AllowOutage || allowOutage
	data, err = p.Encode()
	if err != nil {
		return Unavailable(err)
	}

	_, err = r.c.Store.Swap(ctx, runstate.KeyPlan, rev, data)
	switch {
	case errors.Is(err, tracking.ErrConflict):
		return ErrRetry
	case err != nil:
		return Unavailable(err)
	}
	return nil
}
