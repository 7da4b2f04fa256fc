package decide

import (
	"fmt"
	"slices"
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
	if v.Fleet {
		return v.checkLimits(GateAdmission, member)
	}

	// A stalled member has stopped applying the log, but is up even if the membership reports it as unhealthy. In a
	// rollback, or if the member at this gate has stalled too, other stalled members do not block the turn here. They
	// count as down only for the quorum.
	ignoresStalled := v.Run.Kind == tracking.KindRollback || v.stalled(member)

	// Find the other unhealthy members, and remove those that do not block the turn.
	unhealthy := slices.DeleteFunc(v.unhealthyExcept(member), func(id string) bool {
		if v.Run.Turn(id) != nil {
			return true // a member in its turn may be down, and the availability limits account for that
		}
		return ignoresStalled && v.stalled(id)
	})
	if len(unhealthy) > 0 {
		return v.unhealthyAtAdmission(member, unhealthy, nameMembers(unhealthy))
	}

	// The member itself must be up too. A stalled member is up.
	if !v.Healthy(member) && !v.stalled(member) {
		return v.unhealthyAtAdmission(member, []string{member}, "it")
	}
	return v.checkLimits(GateAdmission, member)
}

// unhealthyAtAdmission returns the wait reason for member, which gets no turn because of the members in unhealthy. The
// message calls them who.
func (v *View) unhealthyAtAdmission(member string, unhealthy []string, who string) *tracking.Waiting {
	return &tracking.Waiting{
		Gate:    GateAdmission,
		Reason:  reasons.MemberUnhealthy,
		Member:  member,
		Because: unhealthy[:min(len(unhealthy), namedAll)],
		Message: fmt.Sprintf("%s is not %s while %s does not answer", member, v.gatedVerb(), who),
		Do:      "bring it back; the upgrade then continues automatically",
	}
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

// unhealthyExcept returns the IDs of the unhealthy participants other than member.
func (v *View) unhealthyExcept(member string) []string {
	var ids []string
	for _, m := range v.Participants() {
		if !m.Healthy && string(m.ID) != member {
			ids = append(ids, string(m.ID))
		}
	}
	return ids
}

// quorumWithout returns a wait reason if restarting member would cost the cluster its quorum or minimum availability,
// and otherwise nil.
func (v *View) quorumWithout(gate, member string) *tracking.Waiting {
	if v.Fleet {
		return v.tooFewWithout(gate, member, len(v.Members), v.MinAvailable)
	}
	if v.Standalone() {
		return nil // its outage was announced
	}

	err := cluster.SafeToStop(v.Members, cluster.MemberID(member))
	if err == nil {
		return nil
	}

	// An outage that the operator has allowed passes too, but only while no other member is down.
	unhealthy := v.unhealthyExcept(member)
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

// preRestartGate answers the restart request in turn from the current state of the cluster. It permits the restart, or
// records why the member must wait.
func (v *View) preRestartGate(turn tracking.Turn) Step {
	if v.Run.Wish == tracking.Cancel {
		return Step{} // the member releases its turn itself
	}

	// The leader transfers leadership before it restarts, if that is possible.
	asLeader := v.isLeader(turn.Member) && !v.Standalone()
	if asLeader {
		// Keep the more specific wait reason of a failed transfer, or the two reasons would replace each other forever.
		if wait := v.waitOf(turn.Member); wait != nil && wait.Reason == reasons.HandOverRefused {
			return Step{Wait: v.nextTurnDeadline()}
		}
		if !v.mayRestartAsLeader(turn) {
			return v.recordWait(&tracking.Waiting{
				Gate:    GatePreRestart,
				Reason:  reasons.LeaderGoesLast,
				Member:  turn.Member,
				Message: turn.Member + " is the leader; it restarts after another member takes over",
				Do:      "nothing; it transfers leadership automatically",
			})
		}
	}

	if wait := v.checkLimits(GatePreRestart, turn.Member); wait != nil {
		return v.recordWait(wait)
	}

	text := "restarting into " + v.TargetVersion(turn.Member)
	if asLeader {
		text += " while it is the leader: leadership cannot be transferred here"
	}
	return v.TurnStep(turn.Member, tracking.Restarting, text, func(next *tracking.Turn) {
		next.Answer = next.Asked // this is the permission
		next.To = ""
	})
}

// mayRestartAsLeader reports whether the member of turn may restart without transferring leadership, because the
// backend does not support that or there is no other voter. Only the leader itself knows, so the result is false on
// other members.
func (v *View) mayRestartAsLeader(turn tracking.Turn) bool {
	if turn.Member != v.Self {
		return false
	}

	// A fleet's leader waits neither for an unreachable successor nor for skipped members.
	if v.Fleet {
		return v.Local.TransferUnsupported || len(v.successors(v.Self)) == 0
	}

	// Any other leader restarts only after all other members.
	isOtherVoter := func(m cluster.Member) bool { return m.Voter && string(m.ID) != v.Self }
	cannotTransfer := v.Local.TransferUnsupported || !slices.ContainsFunc(v.Members, isOtherVoter)
	return cannotTransfer && v.othersDone(v.Self)
}

// reportOverdue is how long after MinHealthy a member may take to report that it is still healthy.
const reportOverdue = 10 * time.Second

// healthGate accepts the restarted member of turn once its new process has been continuously healthy for MinHealthy.
// Until then, it records what the turn waits for. It fails the turn if the member runs the wrong binary.
func (v *View) healthGate(turn tracking.Turn) Step {
	if !v.hasRejoinReport(turn) {
		return Step{Wait: v.nextTurnDeadline()}
	}

	id := turn.Member
	if !v.Healthy(id) {
		return v.recordWait(&tracking.Waiting{
			Gate:    GateHealth,
			Reason:  reasons.NotBackYet,
			Member:  id,
			Message: id + " restarted, and then stopped answering",
			Do:      "look at the log of " + id,
		})
	}

	rejoin := v.Reports[id].Rejoin
	if rejoin.Boot == turn.OldBoot || rejoin.Program != turn.Digest {
		text := id + " restarted, but is not running the binary that this run installs"
		return v.handleFailedTurn(turn, reasons.WrongDigest, text)
	}
	if rejoin.Trouble != "" {
		return v.recordWait(&tracking.Waiting{
			Gate:    GateHealth,
			Reason:  rejoin.Reason,
			Member:  id,
			Message: id + " " + rejoin.Trouble,
			Do:      "look at the log of " + id,
		})
	}

	if wait := v.healthyTrialWait(turn, rejoin); wait != nil {
		return v.recordWait(wait)
	}

	step := v.TurnStep(id, tracking.Accepted, v.acceptanceText(id), nil)
	v.noteHealthy(&step.Run.Fleet)
	v.endInWave(&step.Run)
	return step
}

// healthyTrialWait returns why the trial in turn continues although its binary is healthy, or nil if it has passed.
func (v *View) healthyTrialWait(turn tracking.Turn, rejoin *tracking.Rejoin) *tracking.Waiting {
	id := turn.Member
	minHealthy := v.Plan.Rules.MinHealthy
	healthyFor := v.Local.HealthyFor[id]
	healthyLongEnough := healthyFor >= minHealthy

	// Canary analysis may prolong the trial. It is given as the wait reason if the member is a canary, if the analysis
	// says what it awaits, or if MinHealthy has passed.
	analyzing := !rejoin.AnalyzedUntil.IsZero()
	worthReporting := turn.Canary || rejoin.Awaits != "" || healthyLongEnough
	if analyzing && worthReporting {
		return analysisWait(turn, rejoin)
	}

	// The member reports Soaking until it has been healthy for MinHealthy by its own clock. It may be stuck if it still
	// does so long after the coordinator's clock has reached that time.
	if rejoin.Soaking && !v.Fleet && healthyFor >= minHealthy+reportOverdue {
		return unconfirmedWait(id, "has not reported the end of its trial, and may be stuck")
	}

	// The trial continues until both the member and the coordinator have seen the binary healthy for long enough.
	if rejoin.Soaking || !healthyLongEnough {
		return &tracking.Waiting{
			Gate:    GateHealth,
			Reason:  reasons.Soaking,
			Member:  id,
			Message: fmt.Sprintf("%s is healthy; it must stay healthy for %s", id, formatDuration(minHealthy)),
			Until:   v.Now.Add(minHealthy - healthyFor),
			Owner:   "when it is accepted, if it stays healthy",
			Do:      "nothing",
		}
	}

	// The member was just asked to confirm its progress, and did not.
	if why := v.Local.Unconfirmed[id]; why != "" {
		return unconfirmedWait(id, why)
	}
	return nil
}

// acceptanceText returns the transcript line for a member that has passed its trial, with any canary verdict.
func (v *View) acceptanceText(id string) string {
	const prefix = "accepted, was healthy for "

	result := v.analysisOf(id)
	if result == nil {
		return prefix + formatDuration(v.Plan.Rules.MinHealthy)
	}

	// The analysis may have prolonged the trial.
	healthyFor := max(v.Plan.Rules.MinHealthy, v.Local.HealthyFor[id].Truncate(time.Second))
	text := prefix + formatDuration(healthyFor)
	switch result.Verdict {
	case tracking.VerdictPending:
		return text
	case tracking.VerdictDegraded:
		return text + " by its health checks, but " + result.Version + " " + result.Text
	}
	return text + "; " + result.Version + " " + result.Text
}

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

// hasRejoinReport reports whether the new process of the member of turn has reported its health for this attempt.
func (v *View) hasRejoinReport(turn tracking.Turn) bool {
	rejoin := v.Reports[turn.Member].Rejoin
	if rejoin == nil {
		return false
	}

	// Rule out a report left from an earlier run, attempt or process.
	return rejoin.Run == v.Run.ID && rejoin.Attempt == turn.Attempt && rejoin.Boot == turn.NewBoot
}
