package decide

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/observation"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// The last voter with the old binary stays on it until a leader with the new one has passed a trial. That leader judges
// itself (package successor). This file has the run's steps during that trial, and after its failure.

// HasLeaderTrial reports whether r, in any status, is an upgrade that judges its new binary as the leader.
func HasLeaderTrial(r *tracking.Run) bool {
	return HasAnalysis(r) && !slices.Contains(r.Overrides, api.CheckLeaderTrial)
}

// AwaitsLeader reports whether the member of t, the last voter with the old binary, must delay its restart until an
// upgraded member has proved that the new binary works as the leader. The wait counts only if the current coordinator,
// which Run.Takeover identifies, has set or renewed it.
func (v *View) AwaitsLeader(t tracking.Turn) bool {
	return beforeRestart(t) && t.LeaderTrial != 0 && t.LeaderTrial == v.Run.Takeover
}

// beginLeaderTrial marks the newly granted turn of member in r, if member is the last voter, so that it keeps its old
// binary until the new one has passed a trial as the leader.
func (v *View) beginLeaderTrial(r *tracking.Run, member string) {
	switch {
	case v.Fleet || !AnalyzesCanaries(&v.Run) || !v.isLastVoter(member):
	case v.Supports(member, features.Watch):
		r.Turn(member).LeaderTrial = v.Run.Takeover
	default:
		why := "the last voter " + member + " has an earlier version of the library"
		r.Add(v.Now, member, LineWarning, noLeaderTrial(v.RunVersion(), why))
	}
}

// isLastVoter reports whether member is the only one of two or more voters that is not upgraded yet. It then keeps the
// old binary while the new one is tested as the leader, so the others must support that test (features.Watch).
func (v *View) isLastVoter(member string) bool {
	if m, _ := v.MemberOf(member); !m.Voter {
		return false
	}
	voters := 0
	for _, m := range v.Participants() {
		switch id := string(m.ID); {
		case !m.Voter || v.failure(id) != nil:
		case id != member && !(v.Supports(id, features.Watch) && v.Finished(id)):
			return false
		default:
			voters++
		}
	}
	return voters >= 2
}

// noLeaderTrial returns the message that version is not tested as the leader, for the reason why.
func noLeaderTrial(version, why string) string {
	return version + " has no trial as the leader, because " + why
}

// leaderTrialAhead reports whether the run has yet to test the new binary in the leader's role, which adds to the
// estimate of the remaining time.
func (v *View) leaderTrialAhead() bool {
	leader := v.leader()
	return slices.ContainsFunc(v.Run.Turns, v.AwaitsLeader) ||
		v.Run.Status == tracking.Working && HasLeaderTrial(&v.Run) && !v.Fleet && !v.HasNoSecondVoter() &&
			v.Supports(leader, features.Watch) && !v.Finished(leader)
}

// carryLeaderTrial keeps the last voter waiting for the test of the new binary as the leader when the coordinator
// changes. It stamps the waiting turn in r with the new coordinator's number (Takeover). Older library versions omit
// this, so the wait lapses under a leader that would never end it.
func (v *View) carryLeaderTrial(r *tracking.Run) {
	for i, t := range r.Turns {
		if v.AwaitsLeader(t) {
			r.Turns[i].LeaderTrial = r.Takeover
			r.Turns[i].To = ""
			if t.Member == v.Self && t.State == tracking.Prepared && v.Run.Leader != v.Self {
				r.Turns[i].Returns++
			}
		}
	}
}

// needsSuccessor reports whether the local member, the leader, should transfer leadership for the trial that its turn t
// waits for. It should not if the coordinator has something else to record first, or the trial is over.
func (v *View) needsSuccessor(t tracking.Turn) bool {
	pending := v.Run.Boot != v.Boot || v.alarmHolds() || v.updateAnalysis().Do != ActNothing
	over := v.rollbackBlocker() != "" || t.Snapshot != "" || !HasLeaderTrial(&v.Run) || v.keepsReturning(t)
	return !pending && !over
}

// skipsForReturns reports whether a step from the turn was to the turn is ends the leader's trial without a verdict,
// because leadership keeps coming back.
func (v *View) skipsForReturns(was, is tracking.Turn) bool {
	inTrial := func(t tracking.Turn) bool { return v.AwaitsLeader(t) && t.Snapshot == "" }
	return was.Returns >= limits.MaxLeadershipReturns && inTrial(was) && (is.LeaderTrial == 0 || is.Snapshot != "")
}

// keepsReturning reports whether leadership has come back so often to the member of t, in this turn or before an
// operator resumed the run, that the leader's trial gets no further election.
func (v *View) keepsReturning(t tracking.Turn) bool {
	return t.Returns >= limits.MaxLeadershipReturns || v.heldBefore(true)
}

// judgeLeader returns the coordinator's step for the turn t, which waits for the trials of the new binary. The step
// ends a trial, skips it, or records the wait. ok is false if the turn should be handled as usual. A degraded leader
// passes only once its alarm has paused the run (Held).
func (v *View) judgeLeader(t tracking.Turn) (s Step, ok bool) {
	own := v.Local.LeaderTrial
	alarm := v.Run.Analyzed()
	switch barred := v.rollbackBlocker(); {
	case v.Run.Wish == tracking.Cancel:
		return Step{}, false
	case barred != "":
		return v.skipLeaderTrial(t, "a rollback is not possible on "+barred), true
	case t.State != tracking.Prepared:
		return Step{}, false
	case t.Snapshot != "":
		return v.judgeSnapshot(t), true
	case !HasLeaderTrial(&v.Run):
		return v.beginSnapshotTrial(v.Draft(), t), true
	case t.Member == v.Self && v.keepsReturning(t):
		return v.judgeReturns(t), true
	case t.Member == v.Self:
		return Step{}, false
	case !v.Finished(v.Self):
		return v.skipLeaderTrial(t, v.Self+" is the leader, and was not upgraded"), true
	case own == nil:
	case own.Verdict == tracking.VerdictPassed, own.Verdict == tracking.VerdictNotJudged,
		own.Verdict == tracking.VerdictDegraded && alarm.Held:
		r := v.Draft()
		r.Add(v.Now, v.Self, "leader.accepted", "accepted as the leader; "+own.Version+" "+own.Text)
		return v.beginSnapshotTrial(r, t), true
	}
	return v.waitForTrial(t, v.Self+" is on trial as the leader"), true
}

// judgeReturns ends the leader's trial after leadership has kept coming back to the member of t. It holds the run if an
// upgraded leader has crashed or failed requests meanwhile, and otherwise skips the trial.
func (v *View) judgeReturns(t tracking.Turn) Step {
	for _, id := range memberIDs(v.Participants()) {
		crashed := v.standing(id).Run == v.Run.ID && v.standing(id).LeaderCrashes > 0
		if (crashed || v.Reports[id].LostLeadership == v.Run.ID) && !v.heldBefore(true) {
			return v.holdFinally(id, true, "was failing when it lost leadership, which keeps returning to "+t.Member)
		}
	}
	mayBeUnreported := len(v.unhealthyExcept("")) > 0 || v.laggingVoterWait(GatePreRestart, v.Self) != nil
	if mayBeUnreported || v.Local.CoordinatedFor < limits.LeaderReportWait {
		return v.waitForTrial(t, "the last leader reports its result")
	}
	r := v.Draft()
	r.Add(v.Now, t.Member, LineWarning, noLeaderTrial(v.RunVersion(), "leadership keeps returning to "+t.Member))
	return v.beginSnapshotTrial(r, t)
}

// waitForTrial records that the turn t waits while the given condition lasts.
func (v *View) waitForTrial(t tracking.Turn, while string) Step {
	return v.recordWait(&tracking.Waiting{
		Gate: GatePreRestart, Reason: reasons.LeaderOnTrial, Member: t.Member,
		Message: fmt.Sprintf("%s stays on %s while %s", t.Member, t.From, while), Do: "nothing",
	})
}

// endWait returns the step that writes r, a draft of the run, and lets the last voter continue with its timeout reset.
func endWait(r tracking.Run, member string) Step {
	if next := r.Turn(member); next != nil {
		next.LeaderTrial = 0
		next.Snapshot = ""
		next.Waiting = nil
		if next.Budget > 0 {
			next.Budget = r.Rules.MemberTimeout
		}
	}
	return writeRun(r)
}

// skipLeaderTrial lets the last voter continue its turn t without waiting for the new binary to be tested as the
// leader, and adds a warning with the reason why.
func (v *View) skipLeaderTrial(t tracking.Turn, why string) Step {
	r := v.Draft()
	r.Add(v.Now, t.Member, LineWarning, noLeaderTrial(v.RunVersion(), why))
	return endWait(r, t.Member)
}

// upgradeAtOnce ends any wait of member, the last voter, because its old binary cannot follow the new leader. A
// rollback would lose what that leader has written, so none may happen automatically.
func (v *View) upgradeAtOnce(member, why string) Step {
	r := v.Draft()
	r.NoRollback, r.NoRollbackOf = why, r.Chain()
	r.Add(v.Now, member, LineWarning, v.RunVersion()+" has no further trial, because "+why+"; automatic rollback is off")
	return endWait(r, member)
}

// RollbackBar returns why no member may roll back the upgrade r automatically, or "".
func RollbackBar(r *tracking.Run) string {
	if r.NoRollbackOf != r.Chain() {
		return ""
	}
	return r.NoRollback
}

// rollbackBlocker names a member whose new binary may not be rolled back, and the reason; "" if there is none.
func (v *View) rollbackBlocker() string {
	if why := RollbackBar(&v.Run); why != "" {
		return "any member: " + why
	}
	for _, m := range v.Participants() {
		if why := v.standing(string(m.ID)).NoRollback; why != "" {
			return string(m.ID) + ": " + why
		}
	}
	return ""
}

// leaderFailure returns the failure of the new binary as the leader; nil if it has not failed. It has failed if a
// member reports that, or if upgraded leaders have crashed limits.MaxLeaderCrashesInRun times in total during this run.
func (v *View) leaderFailure() *tracking.Failure {
	if v.Fleet {
		return nil
	}
	var crashed []string
	crashes := 0
	hint := ""
	if v.HadUnknownExits(v.Run.ID) {
		hint = observation.IntendedExitHint("an exit had an unknown cause")
	}
	for _, m := range v.Participants() {
		id := string(m.ID)
		switch s := v.standing(id); {
		case s.Run != v.Run.ID:
		case v.snapshotOf(id) == SnapshotCrashed:
			return &tracking.Failure{Member: id, Reason: reasons.LeaderFailed,
				Text: fmt.Sprintf("failed the snapshot trial: %s %s%s", v.RunVersion(), s.LeaderFailure, hint)}
		case s.LeaderFailure != "":
			return &tracking.Failure{Member: id, Reason: reasons.LeaderFailed,
				Text: fmt.Sprintf("did not work as the leader: %s %s", v.RunVersion(), s.LeaderFailure)}
		case s.LeaderCrashes > 0:
			crashed = append(crashed, id)
			crashes = crashes + s.LeaderCrashes
		}
	}
	if crashes < limits.MaxLeaderCrashesInRun {
		return nil
	}
	return &tracking.Failure{Member: crashed[0], Reason: reasons.LeaderFailed,
		Text: fmt.Sprintf("did not work as the leader: %s crashed %d times, on %s%s",
			v.RunVersion(), crashes, list(crashed, " and "), hint)}
}

// HadUnknownExits reports whether exits of unknown cause have counted against the new binary as the leader, or in a
// snapshot, during the run with that ID. They may have been intended, so no member bars the release for them.
func (v *View) HadUnknownExits(run string) bool {
	for _, r := range v.Reports {
		if r.UnknownExits == run {
			return true
		}
	}
	return v.Local.UnknownExits == run
}

// leaderHasFailed reports whether the run has recorded that the new binary failed as the leader.
func (v *View) leaderHasFailed() bool { return v.failedLeader() != "" }

// failedLeader returns the member on which the new binary failed as the leader, or "" if the run has recorded none.
func (v *View) failedLeader() string {
	i := slices.IndexFunc(v.Run.Turns, func(t tracking.Turn) bool { return t.Reason == reasons.LeaderFailed })
	if i < 0 {
		return ""
	}
	return v.Run.Turns[i].Member
}

// undoFailedLeader queues a rollback of all members in r, and stores the evidence, if r is about to fail because the
// new binary failed as the leader. It returns a clause for the final message, or "" if that is not the cause.
func (v *View) undoFailedLeader(r *tracking.Run) string {
	leader := v.failedLeader()
	if leader == "" || r.Wish == tracking.Cancel {
		return ""
	}
	if a := v.analysisOf(leader); a != nil && a.Verdict == tracking.VerdictFailed {
		r.Analysis = r.Analyzed()
		r.Analysis.Evidence = withoutSeries(a)
	}
	to := v.versionBeforeRun()
	if barred := v.rollbackBlocker(); barred != "" || to == "" {
		return "; it is not rolled back: " + cmp.Or(RollbackBar(r), barred, "no earlier version ran on all members")
	}
	rules := r.Rules
	failed := "failed as the leader"
	if v.snapshotOf(leader) == SnapshotCrashed {
		failed = "crashed in a snapshot"
	}
	rules.PauseAfter = 0
	rules.BakeTime = 0
	r.Back = tracking.Back{
		Of: r.ID, Run: LeaderRollback(r.ID), To: to, Plan: r.Plan, Rules: rules, Forgotten: r.Forgotten,
		Overrides: r.Overrides, By: fmt.Sprintf("%s (%s %s on %s)", ByAnalysis, v.RunVersion(), failed, leader),
	}
	return "; all members roll back to " + to
}

// LeaderRollback returns the ID of the rollback that follows if a leader fails in the run with that ID. The ID is a
// hash rather than random, so that every member can compute it and recognize that rollback.
func LeaderRollback(run string) string {
	sum := sha256.Sum256([]byte(run))
	return RunID([8]byte(sum[:]))
}

// RunID converts random bytes to a run ID that is easy to read aloud: eight digits and letters, without look-alikes.
func RunID(random [8]byte) string {
	const letters = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
	for i, b := range random {
		random[i] = letters[int(b)%len(letters)]
	}
	return string(random[:])
}

// FailedAsLeader reports whether r shows that version has failed as the leader, or has an alarm in that role.
func FailedAsLeader(r *tracking.Run, version string) bool {
	if r.Reason == reasons.LeaderFailed && r.Archive.Version == version {
		return true
	}
	return slices.ContainsFunc(storedAlarms(r), func(a tracking.RunAnalysis) bool {
		return a.Evidence != nil && a.Evidence.Leader && a.Evidence.Version == version
	})
}

// MovesLeadership reports whether a run or a rolling restart is restarting members, and so decides who leads.
func MovesLeadership(r *tracking.Run) bool {
	advances := r.Status == tracking.Working && r.Wish != tracking.Pause && r.Waiting == nil
	restarts := r.Restart.InProgress() && situation.Holder(r.Restart) == ""
	return advances || len(r.Turns) > 0 || restarts
}
