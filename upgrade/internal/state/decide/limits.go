package decide

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// This file limits which members may be out of service together. At the admission gate, every active turn counts as
// down, because a leader with an older library version permits each restart that it inherits. At the pre-restart gate,
// members with a permission to restart count as down, however healthy they still look.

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
	o := outage{down: map[string]bool{}}
	for _, m := range v.Members {
		id := string(m.ID)
		if v.Fleet && v.serves(m) || !v.Fleet && v.isHealthy(m) && !v.OnTrial(id) {
			continue
		}
		o.down[id], o.order = true, append(o.order, id)
		if v.OnTrial(id) && v.isHealthy(m) || slices.Contains(v.Run.Fleet.CatchingUp, id) {
			o.mayRestart = append(o.mayRestart, id)
		}
	}
	if v.outageCache != nil {
		*v.outageCache = o
	}
	return o
}

// isRestarting reports whether the member of t has a permission to restart, or has used it and is not accepted yet.
func isRestarting(t tracking.Turn) bool {
	return t.State == tracking.Restarting || t.State == tracking.Rejoining
}

// competingTurns returns the other turns that count as down when member is at gate. At the admission gate, all do. At
// the pre-restart gate, restarting turns do, and so do prepared turns that were granted earlier.
//
// That priority prevents a livelock: a refused member undoes its drain and lets its next permission lapse, and if the
// other member were permitted in that gap, the two would alternate forever.
func (v *View) competingTurns(gate, member string) (turns []tracking.Turn) {
	earlier := true
	for _, t := range v.Run.Turns {
		if t.Member == member {
			earlier = false
			continue
		}
		first := earlier && t.State == tracking.Prepared && (t.Waiting == nil || t.Waiting.Gate == GatePreRestart) && !v.isLeader(t.Member)
		if gate != GatePreRestart || isRestarting(t) || first {
			turns = append(turns, t)
		}
	}
	return turns
}

// othersDown returns how many other members count as down when member is at gate, and the IDs of up to maxNamed of
// them. Those are the members that are out of service, and those whose turns are about to take them out. gate is the
// checkpoint before a turn is granted, or the one before a restart.
func (v *View) othersDown(gate, member string) (n int, named []string) {
	o := v.outage()
	if n = len(o.order); o.down[member] {
		n--
	}
	named = slices.DeleteFunc(slices.Clone(o.order[:min(len(o.order), maxNamed+1)]), func(id string) bool { return id == member })
	for _, t := range v.competingTurns(gate, member) {
		if !o.down[t.Member] {
			n = n + 1
			named = append(named, t.Member)
		}
	}
	return n, named[:min(len(named), maxNamed)]
}

// alreadyOutOfService reports whether a member of a fleet is out of service already, so that its restart costs nothing.
func (v *View) alreadyOutOfService(member string) bool {
	return v.Fleet && (v.Reports[member].Presence.Unready || v.tooOld(v.runningVersion(member)))
}

// checkLimits returns the wait reason of the first availability limit that keeps member from passing gate, or nil if
// none does. gate is the checkpoint before a turn is granted, or the one before a restart.
func (v *View) checkLimits(gate, member string) *tracking.Waiting {
	for _, limit := range []func(gate, member string) *tracking.Waiting{
		v.quorumWithout, v.quorumWithOtherTurns, v.tooManyDown, v.otherZone, v.laggingVoterWait,
	} {
		if w := limit(gate, member); w != nil {
			return v.blameHolder(w)
		}
	}
	return nil
}

// tooFewWithout returns a wait reason if fewer than least servers would serve while member restarts, and otherwise nil.
// servers is their total number.
func (v *View) tooFewWithout(gate, member string, servers, least int) *tracking.Waiting {
	if v.Plan.Rules.AllowOutage || v.alreadyOutOfService(member) {
		return nil
	}
	down, named := v.othersDown(gate, member)
	left := servers - 1 - down
	if left >= least {
		return nil
	}
	w := &tracking.Waiting{
		Gate: gate, Reason: reasons.QuorumAtRisk, Member: member, Because: named,
		Message: fmt.Sprintf("%d of %d servers would be up while %s restarts; %d are required", left, servers, member, least),
		Do:      "bring a server back, or add one; the upgrade then continues automatically",
	}
	if down > 0 {
		w.Message += "; not serving: " + listOf(named, down, " ")
	}
	return w
}

// quorumWithOtherTurns returns a wait reason if the voter member cannot restart alongside the other active turns, and
// otherwise nil. quorumWithout does not cover this, because it sees those members as healthy, and caps MinAvailable at
// a majority.
func (v *View) quorumWithOtherTurns(gate, member string) *tracking.Waiting {
	m, _ := v.MemberOf(member)
	if v.Fleet || !m.Voter || len(v.competingTurns(gate, member)) == 0 {
		return nil
	}
	if m.MinAvailable > 0 {
		voters, _ := v.Voters()
		return v.tooFewWithout(gate, member, voters, m.MinAvailable)
	}
	rival := v.competingVoter(member)
	if rival == "" {
		return nil
	}
	return &tracking.Waiting{
		Gate: gate, Reason: reasons.OtherInFlight, Member: member, Because: []string{rival},
		Message: fmt.Sprintf("%s and %s are both voters now, and restart one after the other", rival, member), Do: "nothing",
	}
}

// competingVoter returns another member that restarts before member, if the quorum depends on both, and otherwise "".
// This happens when non-voters are promoted during their turns. Members also check it themselves, because a leader with
// an older library version would permit both restarts.
func (v *View) competingVoter(member string) string {
	if !v.holdsQuorum(member) {
		return ""
	}
	for _, t := range v.competingTurns(GatePreRestart, member) {
		if v.holdsQuorum(t.Member) {
			return t.Member
		}
	}
	return ""
}

// tooManyDown returns a wait reason if restarting member would exceed Rollout.MaxDown, and otherwise nil.
func (v *View) tooManyDown(gate, member string) *tracking.Waiting {
	if v.rollout().MaxDown == "" || v.alreadyOutOfService(member) {
		return nil
	}
	most := rollout.MaxDown(v.rollout(), len(v.Members))
	down, named := v.othersDown(gate, member)
	if down < most || down-v.exemptFromMaxDown() < most {
		return nil
	}
	return &tracking.Waiting{
		Gate: gate, Reason: reasons.TooManyDown, Member: member, Because: named,
		Message: fmt.Sprintf("%d of %d servers would be down while %s restarts, and max-down is %d; not serving: %s",
			down+1, len(v.Members), member, most, listOf(named, down, " ")),
		Do: "bring a server back, and the upgrade continues; or cancel it, and start again with a larger --max-down",
	}
}

// WithinMaxDown returns a refusal if so many members are unreachable that a run with r could grant no turn, or if an
// automatic run would skip too many. by is the requester of the run.
func (v *View) WithinMaxDown(r tracking.Rollout, by string) error {
	if v.unattended(by) || v.outageAfterMigration() {
		return nil
	}
	if v.Fleet && by == ByPolicy {
		if err := v.checkSkipLimit(r); err != nil {
			return err
		}
	}
	unreachable := memberIDsWhere(v.Members, func(id string) bool { return !v.Healthy(id) })
	if most := rollout.MaxDown(r, len(v.Members)); len(unreachable) >= most {
		return &api.Refusal{Kind: api.NotReady, Reason: reasons.TooManyDown, Member: unreachable[0],
			Message: fmt.Sprintf("max-down is %d, so no member could restart; no answer from %s", most, list(unreachable, " ")),
			Remedy:  "bring a server back; or upgrade or roll back with a larger --max-down"}
	}
	return nil
}

// otherZone enforces Rollout.ByZone. It returns a wait reason if a member of another zone has a competing turn or may
// restart without one, and otherwise nil.
func (v *View) otherZone(gate, member string) *tracking.Waiting {
	if !v.rollout().ByZone {
		return nil
	}
	own := v.zoneOf(member)
	others := slices.Clone(v.outage().mayRestart)
	for _, t := range v.competingTurns(gate, member) {
		others = append(others, t.Member)
	}
	for _, id := range others {
		if zone := v.zoneOf(id); zone != own && id != member {
			return &tracking.Waiting{
				Gate: gate, Reason: reasons.OtherZone, Member: member, Because: []string{id},
				Message: fmt.Sprintf("%s waits while %s, which is in another zone, is being upgraded", member, id), Do: "nothing",
			}
		}
	}
	return nil
}

// zoneOf returns the zone of a member. If no report has it, as after an eviction, the zone recorded in its turn is
// used.
func (v *View) zoneOf(id string) string {
	if id == v.Self && v.Local.Zone != "" { // the local report may not be written yet
		return v.Local.Zone
	}
	if t := v.Run.Turn(id); t != nil {
		return cmp.Or(v.Reports[id].Zone, t.Zone)
	}
	return v.Reports[id].Zone
}
