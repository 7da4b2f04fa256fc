package decide

import (
	"errors"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// This file answers which members a quorum can spare.

// unhealthyAtGate requires that all participants are healthy.
func (q *quorumRules) unhealthyAtGate(member string) *tracking.Waiting {
	unhealthy := q.unhealthyBlockingAdmission(member)
	if len(unhealthy) > 0 {
		return q.unhealthyAtAdmission(member, unhealthy, NameMembers(unhealthy))
	}

	// The member itself must be up too. A stalled member is up.
	if !q.view().Healthy(member) && !q.view().Stalled(member) {
		return q.unhealthyAtAdmission(member, []string{member}, "it")
	}
	return nil
}

// unhealthyAtAdmission returns the wait reason for member, which gets no turn because of the members in unhealthy. The
// message calls them who.
func (q *quorumRules) unhealthyAtAdmission(member string, unhealthy []string, who string) *tracking.Waiting {
	return &tracking.Waiting{
		Gate:    GateAdmission,
		Reason:  reasons.MemberUnhealthy,
		Member:  member,
		Because: unhealthy[:min(len(unhealthy), namedAll)],
		Message: fmt.Sprintf("%s is not %s while %s does not answer", member, q.view().gatedVerb(), who),
		Do:      "bring it back; the upgrade then continues automatically",
	}
}

// unhealthyBlockingAdmission returns the other unhealthy members that keep member from being granted a turn.
func (q *quorumRules) unhealthyBlockingAdmission(member string) []string {
	v := q.view()

	ignoresStalled := q.admitsBesideStalled(member)
	return slices.DeleteFunc(v.UnhealthyExcept(member), func(id string) bool {
		if v.Run.Turn(id) != nil {
			return true // a member in its turn may be down, and the availability limits account for that
		}
		return ignoresStalled && v.Stalled(id)
	})
}

// admitsBesideStalled reports whether member may get a turn while others are stalled: they are up, but have stopped
// applying the log. They then count as down only for the quorum.
func (q *quorumRules) admitsBesideStalled(member string) bool {
	return q.Run.Kind == tracking.KindRollback || q.view().Stalled(member)
}

func (q *quorumRules) tooFewUp(gate, member string) *tracking.Waiting {
	if wait := q.view().quorumWithout(gate, member); wait != nil {
		return wait
	}
	return q.quorumWithOtherTurns(gate, member)
}

// quorumWithOtherTurns returns a wait reason if member is a voter that cannot restart alongside the other active turns,
// and otherwise nil.
//
// The ordinary quorum check (quorumWithout) is not enough here. It sees the members of those turns as healthy, and it
// caps MinAvailable at a majority.
func (q *quorumRules) quorumWithOtherTurns(gate, member string) *tracking.Waiting {
	v := q.view()

	entry, _ := v.MemberOf(member)
	if !entry.Voter || len(v.competingTurns(gate, member)) == 0 {
		return nil
	}

	// MinAvailable is set only if the voters need no quorum. They may then restart together while that many serve.
	if entry.MinAvailable > 0 {
		voters, _ := v.Voters()
		return v.tooFewWithout(gate, member, voters, entry.MinAvailable)
	}

	// Voters that need a quorum restart one at a time.
	rival := v.competingVoter(member)
	if rival == "" {
		return nil
	}
	return &tracking.Waiting{
		Gate:    gate,
		Reason:  reasons.OtherInFlight,
		Member:  member,
		Because: []string{rival},
		Message: fmt.Sprintf("%s and %s are both voters now, and restart one after the other", rival, member),
		Do:      "nothing",
	}
}

// quorumWithout returns a wait reason if restarting member would cost the cluster its quorum or minimum availability,
// and otherwise nil.
func (v *View) quorumWithout(gate, member string) *tracking.Waiting {
	if v.Standalone() {
		return nil // its outage was announced
	}

	err := cluster.SafeToStop(v.Members, cluster.MemberID(member))
	if err == nil {
		return nil
	}

	// An outage that the operator has allowed passes too, but only while no other member is down.
	unhealthy := v.UnhealthyExcept(member)
	if v.Plan.Rules.AllowOutage && len(unhealthy) == 0 {
		return nil
	}

	remedy := "bring the other members back; the upgrade then continues automatically"
	if len(unhealthy) == 0 && len(v.Plan.Forgotten) > 0 { // only excluded members are missing
		retry := "retry" + forgetFlags(v.Plan.Forgotten) + " --allow-outage"
		remedy += "; or, if your clients can wait while " + member + " restarts, " + retry
	}
	return &tracking.Waiting{
		Gate:    gate,
		Reason:  reasons.QuorumAtRisk,
		Member:  member,
		Because: unhealthy[:min(len(unhealthy), namedAll)],
		Message: err.Error(),
		Do:      remedy,
	}
}

func (q *quorumRules) countsAsInService(member cluster.Member) bool {
	return q.view().isHealthy(member) && !q.view().OnTrial(string(member.ID))
}

func (*quorumRules) restartsWhileDown(string) bool { return false }

func (*quorumRules) exemptFromMaxDown() int { return 0 }

func (q *quorumRules) WithinMaxDown(settings tracking.Rollout, _ string) error {
	return q.view().checkUnreachable(settings)
}

func (q *quorumRules) minimumUp() int { return cluster.Needed(q.Members) }

func (*quorumRules) neededForQuorum(m cluster.Member) bool { return m.Voter && m.MinAvailable == 0 }

func (q *quorumRules) Quorumless() bool {
	voters, _ := q.view().Voters()
	return voters > 0 && !slices.ContainsFunc(q.Members, q.neededForQuorum)
}

func (q *quorumRules) Indispensable(down ...string) []string {
	members := slices.Clone(q.Members)
	for i, m := range members {
		members[i].Healthy = !slices.Contains(down, string(m.ID))
	}

	var ids []string
	checkStop := safeToStop(members)
	for _, m := range members {
		if m.Healthy && checkStop(m) != nil {
			ids = append(ids, string(m.ID))
		}
	}
	return ids
}

// safeToStop returns a function that calls cluster.SafeToStop for one of members. It caches the result by voter status
// and health, so the error may name an equivalent member.
func safeToStop(members []cluster.Member) func(cluster.Member) error {
	type kind struct{ voter, healthy bool }
	cache := map[kind]error{}

	return func(m cluster.Member) error {
		key := kind{voter: m.Voter, healthy: m.Healthy}
		if _, cached := cache[key]; !cached {
			cache[key] = cluster.SafeToStop(members, m.ID)
		}
		return cache[key]
	}
}

// checkStart requires that all members are reachable or excluded, and that each can restart without an outage, unless
// the operator allows one. With two voters, neither can.
func (q *quorumRules) checkStart(launch Launch, excluded []string) error {
	v := q.view()

	var down []string
	for _, m := range v.Members {
		id := string(m.ID)
		if !m.Healthy && id != v.Self && !slices.Contains(excluded, id) {
			down = append(down, id)
		}
	}
	if len(down) > 0 {
		return &api.Refusal{
			Kind:    api.NotReady,
			Reason:  reasons.MemberUnhealthy,
			Member:  down[0],
			Message: NameMembers(down) + " does not answer; a run begins only when all members do",
			Remedy:  "bring it back, or remove it from the cluster" + OrWithout(launch.command(), down...),
		}
	}

	if launch.AllowOutage || v.Standalone() {
		return nil
	}
	return q.checkEachCanRestart(excluded)
}

// checkEachCanRestart returns a refusal if the restart of any one member would cause an outage. It assumes that the
// excluded members are down, and all others are up.
func (q *quorumRules) checkEachCanRestart(excluded []string) error {
	members := slices.Clone(q.Members)
	for i, m := range members {
		members[i].Healthy = !slices.Contains(excluded, string(m.ID))
	}

	checkStop := safeToStop(members)
	for _, m := range members {
		if !m.Healthy {
			continue // an excluded member does not restart
		}

		err := checkStop(m)
		if risk, ok := errors.AsType[*cluster.QuorumError](err); ok {
			return q.refuseOutageAtStart(string(m.ID), risk, err)
		}
	}
	return nil
}

// refuseOutageAtStart returns the refusal of a run in which the restart of member would cause an outage. risk is the
// quorum error in err.
func (q *quorumRules) refuseOutageAtStart(member string, risk *cluster.QuorumError, err error) *api.Refusal {
	if q.view().Rules().Quorumless() {
		return &api.Refusal{
			Kind:   api.NotReady,
			Reason: reasons.QuorumAtRisk,
			Member: member,
			Err:    err,
			Message: fmt.Sprintf("too few servers would be up while %s restarts: %d of %d, but %d are required",
				member, risk.Left, risk.Voters, risk.Quorum),
			Remedy: "bring back or add a server; or allow the outage (--allow-outage) if your clients can wait",
		}
	}
	if risk.Voters == 2 {
		return &api.Refusal{
			Kind:   api.NotReady,
			Reason: reasons.TwoVoters,
			Message: "a cluster of two voters needs both for a quorum: " +
				"writes would be unavailable while either restarts",
			Remedy: "add a voter; or allow the outage (--allow-outage) if your clients can wait for two restarts",
		}
	}
	return &api.Refusal{
		Kind:    api.NotReady,
		Reason:  reasons.QuorumAtRisk,
		Member:  member,
		Err:     err,
		Message: "writes would be unavailable while " + member + " restarts",
		Remedy:  "bring back or add a voter; or allow the outage (--allow-outage) if your clients can wait",
	}
}
