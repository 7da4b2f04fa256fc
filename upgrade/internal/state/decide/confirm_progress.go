package decide

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file reads what members report about their replicas, and holds turns while a voter does not apply the log.

// Standing returns the condition that a member's current process has reported, such as being stalled or damaged.
func (v *View) Standing(id string) runstate.Standing {
	if id == v.Self {
		return v.Local.Standing
	}
	return StandingIn(v.Rules().currentReport(id))
}

// StandingIn returns the replica's condition (such as stalled or damaged) from the report r, or the zero value if an
// earlier process of the member wrote it.
func StandingIn(r runstate.Report) runstate.Standing {
	if r.Standing.Boot != r.Boot {
		return runstate.Standing{}
	}
	return r.Standing
}

// standingUnreported reports whether a run is under way, and the local member's report is out of date about its
// replica's condition.
func (v *View) standingUnreported() bool {
	return UnderWay(&v.Run) && StandingIn(v.Reports[v.Self]) != v.Local.Standing
}

// Stalled reports whether a member has reported that it stopped applying the log.
func (v *View) Stalled(id string) bool { return v.Standing(id).Stalled }

// leadsToRestart reports whether a step that changes a turn of any kind from before to after grants it, or permits its
// restart. Either may be nil.
func leadsToRestart(before, after *tracking.Turn) bool {
	if after == nil || (before != nil && before.State == after.State) {
		return false
	}
	return after.State == tracking.Granted || after.State == tracking.Restarting
}

// lagReason returns why a member that looks healthy cannot be relied on, as a phrase to follow its ID, or "" if it can.
func (v *View) lagReason(id string) string {
	if v.Stalled(id) {
		return HasStalled
	}
	return v.Local.Unconfirmed[id]
}

// HasStalled is the phrase that describes a stalled member in messages.
const HasStalled = "has stopped applying the log"

// laggingVoterWait returns a wait reason if another voter's lack of progress keeps member from passing gate in an
// upgrade, and otherwise nil.
func (v *View) laggingVoterWait(gate, member string) *tracking.Waiting {
	if v.Run.Kind == tracking.KindRollback || !v.HoldsQuorum(member) {
		return nil
	}
	if v.Stalled(member) {
		return nil // a stalled member is of no use to the cluster, so it may restart
	}

	for _, voter := range v.Members {
		id := string(voter.ID)
		if !voter.Voter || !voter.Healthy {
			continue
		}
		if id == member || id == v.Self {
			continue
		}

		if lag := v.lagReason(id); lag != "" {
			return &tracking.Waiting{
				Gate:    gate,
				Reason:  reasons.NoProgress,
				Member:  member,
				Because: []string{id},
				Message: member + " is not " + v.gatedVerb() + " while " + id + " " + lag,
				Do:      restartOrRollBack(id),
			}
		}
	}
	return nil
}

// unconfirmedWait returns the wait reason at the health gate for a member that has not confirmed its progress.
func unconfirmedWait(member, why string) *tracking.Waiting {
	return &tracking.Waiting{
		Gate:    GateHealth,
		Reason:  reasons.NoProgress,
		Member:  member,
		Message: member + " " + why,
		Do:      "look at the log of " + member,
	}
}

// restartOrRollBack returns the advice for an operator whose upgrade is blocked by the stalled member id.
func restartOrRollBack(id string) string {
	return "look at the log of " + id + "; restart it, and the upgrade continues; or roll back"
}
