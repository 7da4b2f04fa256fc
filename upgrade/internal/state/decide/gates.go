package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// The three gates that a turn passes, by the letters that the record stores.
const (
	GateAdmission  = "A" // before the turn is granted
	GatePreRestart = "B" // before the member may restart
	GateHealth     = "C" // before its new binary is accepted
)

// admissionGate returns why member cannot be granted a turn now, or nil if it can. The availability limits must hold
// without member and, outside fleets, all participants must be healthy.
func (v *View) admissionGate(member string) *tracking.Waiting {
	if wait := v.Rules().unhealthyAtGate(member); wait != nil {
		return wait
	}
	return v.checkLimits(GateAdmission, member)
}

// gatedVerb returns the verb for messages about a gate: "upgraded", "restarted" or "allowed to stop".
func (v *View) gatedVerb() string {
	restart := v.Run.Restart
	switch {
	case !restart.InProgress() || v.Run.Status == tracking.Working:
		return "upgraded"
	case restart.Drain:
		return "allowed to stop"
	}
	return "restarted"
}

// UnhealthyExcept returns the IDs of the unhealthy participants other than member.
func (v *View) UnhealthyExcept(member string) []string {
	var ids []string
	for _, m := range v.Participants() {
		if !m.Healthy && string(m.ID) != member {
			ids = append(ids, string(m.ID))
		}
	}
	return ids
}

// preRestartGate answers the restart request in turn from the current state of the cluster. It permits the restart, or
// records why the member must wait.
func (v *View) preRestartGate(turn tracking.Turn) Step {
	if v.Run.Wish == tracking.Cancel {
		return Step{} // the member releases its turn itself
	}

	// Keep the more specific wait reason of a failed transfer, or the two reasons would replace each other forever.
	asLeader := v.IsLeader(turn.Member) && !v.Standalone()
	if wait := v.WaitOf(turn.Member); asLeader && wait != nil && wait.Reason == reasons.HandOverRefused {
		return Step{Wait: v.nextTurnDeadline()}
	}
	if wait := v.stopRefusal(turn.Member); wait != nil {
		return v.recordWait(wait)
	}

	text := "restarting into " + v.TargetVersion(turn.Member)
	if asLeader {
		text += " while it is the leader: leadership cannot be transferred here"
	}
	return v.TurnStep(turn.Member, tracking.Restarting, text, permit)
}

// reportOverdue is how long after MinHealthy a member may take to report that it is still healthy.
const reportOverdue = 10 * time.Second

// Healthy reports whether the membership lists id as healthy. The local member counts as healthy if it is listed,
// unless it was marked as down for its drain.
func (v View) Healthy(id string) bool {
	m, found := v.MemberOf(id)
	return found && v.isHealthy(m)
}

// isHealthy is like Healthy, but needs no lookup.
func (v *View) isHealthy(m cluster.Member) bool {
	isSelfInService := string(m.ID) == v.Self && v.Self != v.Holder()
	return m.Healthy || isSelfInService
}
