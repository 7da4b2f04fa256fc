package upgrade

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// decide returns the next step for v. Some inputs, such as the Ready hook and queries to other members, are too costly
// for every iteration. It gathers them only if the chosen step depends on them, and then chooses again.
func (o *Orchestrator) decide(ctx context.Context, v *decide.View) decide.Step {
	o.turn.ObserveBusy(v)
	step := o.askApplication(ctx, v, decide.Next(*v))

	// An automatic update must still be wanted before it restarts a member.
	leadsToRestart := changesServer(v, step) || v.Permits(step)
	if v.Automatic() && leadsToRestart && !o.feed.Confirm(ctx, *v) {
		return decide.Step{Wait: time.Second}
	}

	step = o.askMembers(ctx, v, step)
	if stepEndsRun(v, step) {
		return o.reviseEndOfRun(ctx, *v, step)
	}
	return step
}

// stepEndsRun reports whether step records the run in progress in v as failed or finished.
func stepEndsRun(v *decide.View, step decide.Step) bool {
	if step.Do != decide.ActSwap || v.Run.Status != tracking.Working {
		return false
	}
	return step.Run.Status == tracking.Failed || step.Run.Status == tracking.Finished
}

// reviseEndOfRun returns the step to take in place of end, which ends the run in v. It queries the unhealthy members,
// so that the result does not list a serving member as down. Their answers never change the status of the run.
func (o *Orchestrator) reviseEndOfRun(ctx context.Context, v decide.View, end decide.Step) decide.Step {
	o.probeUnhealthy(ctx, &v, peer.IsReady)
	revised := decide.Next(v)
	if revised.Do == end.Do && revised.Run.Status == end.Run.Status {
		return revised
	}
	return end
}

// changesServer reports whether step prepares a new binary for this server, or drains it for a restart.
func changesServer(v *decide.View, step decide.Step) bool {
	drains := step.Do == decide.ActRequestRestart && !v.Local.Drained
	return step.Do == decide.ActPrepare || drains
}

// askApplication calls the Ready and Busy hooks if step depends on them, and adds their results to v. It returns the
// step to take in view of those results.
func (o *Orchestrator) askApplication(ctx context.Context, v *decide.View, step decide.Step) decide.Step {
	preparesOrDrains := changesServer(v, step)

	if preparesOrDrains && needsReadyServer(v) {
		if err := o.health.Ready(ctx); err != nil {
			v.Local.NotReadyReason = err.Error()
			step = decide.Next(*v)
		}
	}

	// A busy server postpones both its turn and a catch-up with its fleet.
	turnProceeds := preparesOrDrains && v.Local.NotReadyReason == ""
	if turnProceeds || step.Do == decide.ActCatchUp {
		if o.turn.AskBusy(ctx, v) {
			step = decide.Next(*v)
		}
	}
	return step
}

// needsReadyServer reports whether this member gets a new binary only while it is ready. That is so unless the run
// waives readiness, or the running binary is outdated.
func needsReadyServer(v *decide.View) bool {
	return !health.Waives(v.Run) && v.Outdated() == ""
}

// askMembers queries the other members on which step relies, and adds their responses to v. It returns the step to take
// in view of those responses.
func (o *Orchestrator) askMembers(ctx context.Context, v *decide.View, step decide.Step) decide.Step {
	// Witnesses must confirm that they are applying the log. A step that needs none still requires that the other
	// voters are not shutting down.
	witnesses, transfer := v.Rules().Witnesses(step)
	if len(witnesses) > 0 {
		v.Local.FailedLeaders = o.successor.FailedVersions()
		o.progress.Confirm(ctx, v, witnesses, o.successor.Question(*v, transfer))
		step = decide.Next(*v)
	} else if voters := v.Rules().ReliedOn(step); len(voters) > 0 {
		o.progress.CountStopping(ctx, v, voters)
		step = decide.Next(*v)
	}
	return step
}
