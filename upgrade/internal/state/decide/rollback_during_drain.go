package decide

import (
	"errors"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// MakeWayForRollback returns the run after a rolling restart or a drain has made way for a rollback, or nil if nothing
// changes. by is who has requested the rollback.
func (v *View) MakeWayForRollback(by string) *runstate.Run {
	restart := v.Run.Restart
	if !restart.InProgress() {
		return nil
	}
	if restart.Wish == tracking.Cancel || restart.RollbackWaits {
		return nil // it is making way already
	}

	var step Step
	switch {
	case !restart.Drain:
		step = v.CancelRestart(by)
	case v.Holder() == "":
		step = v.WithdrawDrain("a rollback was requested" + By(by))
	default:
		// The drained member is permitted to stop at any time, so its drain stays. Only copy it for the change below.
		step = v.editRestart(func(*tracking.Restart) {})
	}

	// Only a drain gets this mark. It makes the next drain wait, so that the rollback can start first.
	step.Run.Restart.RollbackWaits = restart.Drain
	return &step.Run
}

// LeaveOutHolder returns the view and the launch for a rollback without the holder: a drained member that is permitted
// to stop. It returns a refusal if the other members cannot roll back without the holder.
func (v View) LeaveOutHolder(launch Launch) (View, Launch, error) {
	holder := v.Holder()
	if _, listed := v.MemberOf(holder); !listed {
		return v, launch, nil // there is no holder, or it has left the cluster
	}

	// The holder may stop at any time, so it counts as down.
	v = v.WithDown(holder)

	// A cluster must also exclude the holder. A fleet skips a member that is down, and lets it catch up later.
	if !v.Rules().SkipsMembers() {
		launch.Forget = Union(launch.Forget, []string{holder})
	}

	if v.rollbackNeedsHolder(launch, holder) {
		return v, launch, &api.Refusal{
			Kind:    api.Conflict,
			Reason:  reasons.Drained,
			Member:  holder,
			Message: holder + " is drained and counts as down, so no other member can restart for the rollback",
			Remedy: "wait until " + holder + " has restarted; " +
				"or, if it is not going to stop, return it to service with cancel",
		}
	}
	return v, launch, nil
}

// rollbackNeedsHolder reports whether no member could restart for the rollback launch, now that holder counts as down.
func (v *View) rollbackNeedsHolder(launch Launch, holder string) bool {
	// Too few members would be up.
	if refusal, ok := errors.AsType[*api.Refusal](v.Startable(launch)); ok {
		if refusal.Reason == reasons.QuorumAtRisk || refusal.Reason == reasons.TwoVoters {
			return true
		}
	}
	if v.Rules().WithinMaxDown(launch.Rollout, launch.By) != nil {
		return true
	}

	// The others need a leader among them and, outside fleets, a voter that can take over from it.
	if v.Standalone() || v.IsLeader(holder) {
		return true
	}
	others := v.Without([]string{holder})
	return v.Rules().Replicates() && others.HasNoSecondVoter()
}

// CarryReservation puts the drain that has reserved an absence into next, the run that is about to start. Any other
// rolling restart or drain ends with the last run.
func (v *View) CarryReservation(next *runstate.Run) {
	next.Restart = nil
	next.Leaving = runstate.Leaving{}
	holder := v.Holder()
	if holder == "" {
		return
	}

	// The rollback is beginning. If it leaves the holder out, the rest of it still goes before the next drain.
	drain := *v.Run.Restart
	drain.RollbackWaits = slices.Contains(next.Forgotten, holder)
	next.Restart = &drain
	next.Leaving = v.Run.Leaving
}

// rollsBackBesideHolder reports whether a run is in progress that counts the holder of a reservation as down. Any
// rollback does, except the one with which a cluster's holder follows the others after its return.
func (v *View) rollsBackBesideHolder() bool {
	holder := v.Holder()
	if holder == "" || v.Run.Status != tracking.Working {
		return false
	}

	returned := v.Run.Restart.Turn.State != tracking.Restarting
	return v.Rules().SkipsMembers() || !returned || slices.Contains(v.Run.Forgotten, holder)
}

// blameHolder adds the holder of a reservation to the wait at a gate of a rollback, if too few members are up.
func (v *View) blameHolder(wait *tracking.Waiting) *tracking.Waiting {
	tooFew := wait.Reason == reasons.QuorumAtRisk || wait.Reason == reasons.TooManyDown
	if !tooFew || !v.rollsBackBesideHolder() {
		return wait
	}

	holder := v.Holder()
	if _, listed := v.MemberOf(holder); !listed {
		return wait
	}

	if !slices.Contains(wait.Because, holder) {
		wait.Because = append(wait.Because, holder)
	}
	wait.Message += "; " + holder + " is drained"
	wait.Do += "; or, if " + holder + " is not going to stop, return it to service with cancel"
	return wait
}
