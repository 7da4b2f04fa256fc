package decide

import (
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// This file limits which members may be out of service together. At the admission gate, every active turn counts as
// down, because its member is about to restart. At the pre-restart gate, members with a permission to restart count as
// down, however healthy they still look.

// An outage lists the members that are out of service according to the membership and the reports, regardless of turns.
type outage struct {
	down       map[string]bool
	order      []string // the keys of down, sorted
	mayRestart []string // those that may restart without a turn, because they are on trial or catching up
}

// outage returns the members that are out of service. It scans all members, so the result is cached for the current
// step.
func (v *View) outage() outage {
	if v.outageCache != nil && v.outageCache.down != nil {
		return *v.outageCache
	}

	out := v.scanForOutage()
	if v.outageCache != nil {
		*v.outageCache = out
	}
	return out
}

// scanForOutage returns the members that are out of service, without using the cache.
func (v *View) scanForOutage() outage {
	out := outage{down: map[string]bool{}}
	rules := v.Rules()
	for _, member := range v.Members {
		if rules.countsAsInService(member) {
			continue
		}

		id := string(member.ID)
		out.down[id] = true
		out.order = append(out.order, id)

		upOnTrial := v.OnTrial(id) && v.isHealthy(member)
		if upOnTrial || slices.Contains(v.Run.Fleet.CatchingUp, id) {
			out.mayRestart = append(out.mayRestart, id)
		}
	}
	return out
}

// IsRestarting reports whether the member of t has a permission to restart, or has used it and is not accepted yet.
func IsRestarting(t tracking.Turn) bool {
	return t.State == tracking.Restarting || t.State == tracking.Rejoining
}

// competingTurns returns the other turns that count as down when member is at gate.
func (v *View) competingTurns(gate, member string) []tracking.Turn {
	var competing []tracking.Turn
	grantedEarlier := true // turns are listed in the order of their grants
	for _, turn := range v.Run.Turns {
		switch {
		case turn.Member == member:
			grantedEarlier = false
		case gate != GatePreRestart:
			// At the admission gate, all turns count.
			competing = append(competing, turn)
		case IsRestarting(turn):
			competing = append(competing, turn)
		case grantedEarlier && v.queuesForRestart(&turn):
			// This priority prevents a livelock: a refused member undoes its drain and lets its next permission lapse,
			// and if the other member were permitted in that gap, the two would alternate forever.
			competing = append(competing, turn)
		}
	}
	return competing
}

// queuesForRestart reports whether turn is prepared, and needs nothing but to pass the pre-restart gate.
func (v *View) queuesForRestart(turn *tracking.Turn) bool {
	waitsElsewhere := turn.Waiting != nil && turn.Waiting.Gate != GatePreRestart
	return turn.State == tracking.Prepared && !waitsElsewhere && !v.IsLeader(turn.Member)
}

// othersDown returns how many other members count as down when member is at gate, and the IDs of up to MaxNamed of
// them. gate is the checkpoint before a turn is granted, or the one before a restart.
func (v *View) othersDown(gate, member string) (count int, named []string) {
	out := v.outage()
	count, named = out.without(member)

	// Add those whose turns are about to take them out.
	for _, turn := range v.competingTurns(gate, member) {
		if !out.down[turn.Member] {
			count++
			named = append(named, turn.Member)
		}
	}
	return count, named[:min(len(named), MaxNamed)]
}

// without returns how many members other than member are out of service, and the IDs of the first few. It copies one ID
// more than MaxNamed, so that enough remain if member is among them.
func (o outage) without(member string) (count int, first []string) {
	count = len(o.order)
	if o.down[member] {
		count--
	}

	first = slices.Clone(o.order[:min(len(o.order), MaxNamed+1)])
	return count, slices.DeleteFunc(first, func(id string) bool { return id == member })
}

// alreadyOutOfService reports whether a member of a fleet is out of service already, so that its restart costs nothing.
func (v *View) alreadyOutOfService(member string) bool {
	return v.Reports[member].Presence.Unready || v.TooOldForData(v.RunningVersion(member))
}

// checkLimits returns the wait reason of the first availability limit that keeps member from passing gate, or nil if
// none does. gate is the checkpoint before a turn is granted, or the one before a restart.
func (v *View) checkLimits(gate, member string) *tracking.Waiting {
	checks := []func(gate, member string) *tracking.Waiting{
		v.Rules().tooFewUp,
		v.tooManyDown,
		v.otherZone,
		v.laggingVoterWait,
	}
	for _, check := range checks {
		if wait := check(gate, member); wait != nil {
			return v.blameHolder(wait)
		}
	}
	return nil
}

// tooFewWithout returns a wait reason if fewer than required servers would serve while member restarts, and otherwise
// nil. servers is their total number.
func (v *View) tooFewWithout(gate, member string, servers, required int) *tracking.Waiting {
	if v.Plan.Rules.AllowOutage || v.alreadyOutOfService(member) {
		return nil
	}

	down, named := v.othersDown(gate, member)
	up := servers - down - 1 // without member
	if up >= required {
		return nil
	}

	message := fmt.Sprintf("%d of %d servers would be up while %s restarts; %d are required",
		up, servers, member, required)
	if down > 0 {
		message += "; not serving: " + listOf(named, down, " ")
	}
	return &tracking.Waiting{
		Gate:    gate,
		Reason:  reasons.QuorumAtRisk,
		Member:  member,
		Because: named,
		Message: message,
		Do:      "bring a server back, or add one; the upgrade then continues automatically",
	}
}

// competingVoter returns another member that restarts before member, if the quorum depends on both, and otherwise "".
// This happens when non-voters are promoted during their turns. Members also check it themselves, because the promotion
// may follow the permission.
func (v *View) competingVoter(member string) string {
	if !v.HoldsQuorum(member) {
		return ""
	}

	for _, turn := range v.competingTurns(GatePreRestart, member) {
		if v.HoldsQuorum(turn.Member) {
			return turn.Member
		}
	}
	return ""
}

// tooManyDown returns a wait reason if restarting member would exceed Rollout.MaxDown, and otherwise nil.
func (v *View) tooManyDown(gate, member string) *tracking.Waiting {
	if v.rollout().MaxDown == "" || v.alreadyOutOfService(member) {
		return nil
	}

	maxDown := rollout.MaxDown(v.rollout(), len(v.Members))
	down, named := v.othersDown(gate, member)
	if down < maxDown {
		return nil // the limit leaves room for member
	}

	// The limit is reached, but a rollback leaves some unreachable members out of the count.
	if down-v.Rules().exemptFromMaxDown() < maxDown {
		return nil
	}

	message := fmt.Sprintf("%d of %d servers would be down while %s restarts, and max-down is %d; not serving: %s",
		down+1, len(v.Members), member, maxDown, listOf(named, down, " "))
	return &tracking.Waiting{
		Gate:    gate,
		Reason:  reasons.TooManyDown,
		Member:  member,
		Because: named,
		Message: message,
		Do: "bring a server back, and the upgrade continues; " +
			"or cancel it, and start again with a larger --max-down",
	}
}

// checkUnreachable returns a refusal if so many members are unreachable that a run with settings could grant no turn.
func (v *View) checkUnreachable(settings tracking.Rollout) error {
	maxDown := rollout.MaxDown(settings, len(v.Members))
	unreachable := MemberIDsWhere(v.Members, func(id string) bool { return !v.Healthy(id) })
	if len(unreachable) < maxDown {
		return nil
	}

	message := fmt.Sprintf("max-down is %d, so no member could restart; no answer from %s",
		maxDown, ListNames(unreachable, " "))
	return &api.Refusal{
		Kind:    api.NotReady,
		Reason:  reasons.TooManyDown,
		Member:  unreachable[0],
		Message: message,
		Remedy:  "bring a server back; or upgrade or roll back with a larger --max-down",
	}
}
