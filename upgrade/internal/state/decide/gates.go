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
	// A member that has stalled is up, whatever the membership reports. It counts as down only for the quorum.
	mayPass := v.Run.Kind == tracking.KindRollback || v.stalled(member)
	unhealthy := slices.DeleteFunc(v.unhealthyExcept(member), func(id string) bool {
		return v.Run.Turn(id) != nil || mayPass && v.stalled(id)
	})
	who := nameMembers(unhealthy)
	if len(unhealthy) == 0 && !v.Healthy(member) && !v.stalled(member) {
		unhealthy = []string{member}
		who = "it"
	}
	if len(unhealthy) > 0 {
		return &tracking.Waiting{
			Gate: GateAdmission, Reason: reasons.MemberUnhealthy, Member: member, Because: unhealthy[:min(len(unhealthy), namedAll)],
			Message: fmt.Sprintf("%s is not %s while %s does not answer", member, v.gatedVerb(), who),
			Do:      "bring it back; the upgrade then continues automatically",
		}
	}
	return v.checkLimits(GateAdmission, member)
}

// gatedVerb returns the verb for messages about a gate: "upgraded", "restarted" or "allowed to stop".
func (v *View) gatedVerb() string {
	switch r := v.Run.Restart; {
	case !r.InProgress(), v.Run.Status == tracking.Working:
		return "upgraded"
	case r.Drain:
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
// and otherwise nil. A standalone server always passes, because its outage was announced. An outage that the operator
// has allowed passes too, but outside fleets only while no other member is down.
func (v *View) quorumWithout(gate, member string) *tracking.Waiting {
	if v.Fleet {
		return v.tooFewWithout(gate, member, len(v.Members), v.MinAvailable)
	}
	if v.Standalone() {
		return nil
	}
	err := cluster.SafeToStop(v.Members, cluster.MemberID(member))
	if err == nil || v.Plan.Rules.AllowOutage && len(v.unhealthyExcept(member)) == 0 {
		return nil
	}
	unhealthy := v.unhealthyExcept(member)
	w := &tracking.Waiting{
		Gate: gate, Reason: reasons.QuorumAtRisk, Member: member, Message: err.Error(), Because: unhealthy[:min(len(unhealthy), namedAll)],
		Do: "bring the other members back; the upgrade then continues automatically",
	}
	if len(w.Because) == 0 && len(v.Plan.Forgotten) > 0 {
		w.Do += "; or, if your clients can wait while " + member + " restarts, retry" + forgetFlags(v.Plan.Forgotten) + " --allow-outage"
	}
	return w
}

// preRestartGate answers the restart request in t from the current state of the cluster. It permits the restart, or
// records why the member must wait.
func (v *View) preRestartGate(t tracking.Turn) Step {
	if v.Run.Wish == tracking.Cancel {
		return Step{} // the member releases its turn itself
	}
	text := "restarting into " + v.TargetVersion(t.Member)
	if v.isLeader(t.Member) && !v.Standalone() {
		if w := v.waitOf(t.Member); w != nil && w.Reason == reasons.HandOverRefused {
			// Keep the more specific reason; two would overwrite each other forever.
			return Step{Wait: v.nextTurnDeadline()}
		}
		if !v.mayRestartAsLeader(t) {
			return v.recordWait(&tracking.Waiting{
				Gate: GatePreRestart, Reason: reasons.LeaderGoesLast, Member: t.Member,
				Message: t.Member + " is the leader; it restarts after another member takes over",
				Do:      "nothing; it transfers leadership automatically",
			})
		}
		text += " while it is the leader: leadership cannot be transferred here"
	}
	if w := v.checkLimits(GatePreRestart, t.Member); w != nil {
		return v.recordWait(w)
	}
	return v.TurnStep(t.Member, tracking.Restarting, text, func(n *tracking.Turn) {
		n.Answer = n.Asked
		n.To = ""
	})
}

// mayRestartAsLeader reports whether the member of t may restart without transferring leadership, because the backend
// does not support that or there is no other voter. All other members must be done. Only the leader itself knows, so
// the result is false on other members.
//
// A fleet's leader waits neither for an unreachable successor nor for skipped members.
func (v *View) mayRestartAsLeader(t tracking.Turn) bool {
	if v.Fleet {
		return t.Member == v.Self && (v.Local.TransferUnsupported || len(v.successors(t.Member)) == 0)
	}
	onlyVoter := !slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return m.Voter && string(m.ID) != t.Member })
	return t.Member == v.Self && (v.Local.TransferUnsupported || onlyVoter) && v.othersDone(t.Member)
}

// reportOverdue is how long after MinHealthy a member may take to report that it is still healthy.
const reportOverdue = 10 * time.Second

// healthGate accepts the restarted member of t once its new process has been continuously healthy for MinHealthy. Until
// then, it records what the turn waits for. It fails the turn if the member runs the wrong binary.
func (v *View) healthGate(t tracking.Turn) Step {
	e := v.Reports[t.Member].Rejoin
	switch {
	case !v.hasRejoinReport(t):
		return Step{Wait: v.nextTurnDeadline()}
	case !v.Healthy(t.Member):
		return v.recordWait(&tracking.Waiting{
			Gate: GateHealth, Reason: reasons.NotBackYet, Member: t.Member,
			Message: t.Member + " restarted, and then stopped answering",
			Do:      "look at the log of " + t.Member,
		})
	case e.Boot == t.OldBoot || e.Program != t.Digest:
		return v.handleFailedTurn(t, reasons.WrongDigest,
			fmt.Sprintf("%s restarted, but is not running the binary that this run installs", t.Member))
	case e.Trouble != "":
		return v.recordWait(&tracking.Waiting{
			Gate: GateHealth, Reason: e.Reason, Member: t.Member, Message: t.Member + " " + e.Trouble,
			Do: "look at the log of " + t.Member,
		})
	case !e.AnalyzedUntil.IsZero() && (t.Canary || e.Awaits != "" || v.Local.HealthyFor[t.Member] >= v.Plan.Rules.MinHealthy):
		return v.recordWait(analysisWait(t, e))
	case e.Soaking && !v.Fleet && v.Local.HealthyFor[t.Member] >= v.Plan.Rules.MinHealthy+reportOverdue:
		return v.recordWait(unconfirmedWait(t.Member, "has not reported the end of its trial, and may be stuck"))
	case v.Local.HealthyFor[t.Member] < v.Plan.Rules.MinHealthy, e.Soaking:
		return v.recordWait(&tracking.Waiting{
			Gate: GateHealth, Reason: reasons.Soaking, Member: t.Member,
			Message: fmt.Sprintf("%s is healthy; it must stay healthy for %s", t.Member, formatDuration(v.Plan.Rules.MinHealthy)),
			Until:   v.Now.Add(v.Plan.Rules.MinHealthy - v.Local.HealthyFor[t.Member]), Owner: "when it is accepted, if it stays healthy",
			Do: "nothing",
		})
	case v.Local.Unconfirmed[t.Member] != "":
		return v.recordWait(unconfirmedWait(t.Member, v.Local.Unconfirmed[t.Member]))
	}
	healthy := v.Plan.Rules.MinHealthy
	result := ""
	if a := v.analysisOf(t.Member); a != nil {
		healthy = max(healthy, v.Local.HealthyFor[t.Member].Truncate(time.Second))
		if a.Verdict == tracking.VerdictDegraded {
			result = " by its health checks, but " + a.Version + " " + a.Text
		} else if a.Verdict != tracking.VerdictPending {
			result = "; " + a.Version + " " + a.Text
		}
	}
	s := v.TurnStep(t.Member, tracking.Accepted, "accepted, was healthy for "+formatDuration(healthy)+result, nil)
	v.noteHealthy(&s.Run.Fleet)
	v.endInWave(&s.Run)
	return s
}

// Healthy reports whether the membership lists id as healthy. The local member counts as healthy if it is listed, unless
// it was marked as down for its drain.
func (v View) Healthy(id string) bool {
	m, found := v.MemberOf(id)
	return found && v.isHealthy(m)
}

// isHealthy is like Healthy, but needs no lookup.
func (v *View) isHealthy(m cluster.Member) bool {
	isSelfInService := string(m.ID) == v.Self && v.Self != v.Holder()
	return m.Healthy || isSelfInService
}

// hasRejoinReport reports whether the new process of the member of t has reported its health for this attempt. The
// comparisons rule out a report left from an earlier run, attempt or process.
func (v *View) hasRejoinReport(t tracking.Turn) bool {
	e := v.Reports[t.Member].Rejoin
	return e != nil && e.Run == v.Run.ID && e.Attempt == t.Attempt && e.Boot == t.NewBoot
}
