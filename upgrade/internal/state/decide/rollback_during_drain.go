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
	if !v.Fleet {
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
	var refusal *api.Refusal
	if errors.As(v.Startable(launch), &refusal) {
		if refusal.Reason == reasons.QuorumAtRisk || refusal.Reason == reasons.TwoVoters {
			return true
		}
	}
	if v.WithinMaxDown(launch.Rollout, launch.By) != nil {
		return true
	}

	// The others need a leader among them and, outside fleets, a voter that can take over from it.
	if v.Standalone() || v.isLeader(holder) {
		return true
	}
	others := v.Without([]string{holder})
	return !v.Fleet && others.HasNoSecondVoter()
}

// Reservation returns the drain that a new rollback must carry along, or nil if no absence is reserved.
func (v *View) Reservation() *tracking.Restart {
	if v.Holder() == "" {
		return nil
	}

	drain := *v.Run.Restart
	drain.RollbackWaits = false // the rollback is beginning
	return &drain
}

// rollsBackBesideHolder reports whether a run is in progress beside a reservation. That run is a rollback, and counts
// the holder as down.
func (v *View) rollsBackBesideHolder() bool {
	return v.Holder() != "" && v.Run.Status == tracking.Working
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
