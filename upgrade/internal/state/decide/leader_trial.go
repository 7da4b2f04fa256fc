package decide

import (
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// The last voter with the old binary stays on it until a leader with the new one has passed a trial. That leader judges
// itself (package successor). This file has the run's steps during that trial, and leader_trial_failed.go those after
// its failure.

// HasLeaderTrial reports whether r, in any status, is an upgrade that judges its new binary as the leader.
func HasLeaderTrial(r *runstate.Run) bool {
	return HasAnalysis(r) && !slices.Contains(r.Overrides, api.CheckLeaderTrial)
}

// AwaitsLeader reports whether the member of t, the last voter with the old binary, must delay its restart until an
// upgraded member has proved that the new binary works as the leader.
func (v *View) AwaitsLeader(t tracking.Turn) bool { return beforeRestart(t) && t.LeaderTrial != 0 }

// isLastVoter reports whether member is the last of two or more voters to be upgraded. Voters whose turn has
// failed are not counted.
func (q *quorumRules) isLastVoter(member string) bool {
	v := q.view()

	if m, _ := v.MemberOf(member); !m.Voter {
		return false
	}

	voters := 0
	for _, participant := range v.Participants() {
		id := string(participant.ID)
		if !participant.Voter || v.ToleratedFailure(id) != nil {
			continue
		}

		voters++
		if id != member && !v.Finished(id) {
			return false
		}
	}
	return voters >= 2
}

// NoLeaderTrial returns the message that version is not tested as the leader, for the reason why.
func NoLeaderTrial(version, why string) string {
	return version + " has no trial as the leader, because " + why
}

// carryLeaderTrial keeps the last voter waiting for the test of the new binary as the leader when the coordinator
// changes. run is the draft with which the local member takes over.
func (v *View) carryLeaderTrial(run *runstate.Run) {
	for i := range run.Turns {
		turn := &run.Turns[i]
		if !v.AwaitsLeader(*turn) {
			continue
		}

		turn.To = ""

		// Count how often leadership comes back to the last voter.
		regainedLeadership := turn.Member == v.Self && v.Run.Leader != v.Self
		if regainedLeadership && turn.State == tracking.Prepared {
			turn.Returns++
		}
	}
}

// needsSuccessor reports whether the local member, the leader, should transfer leadership for the trial that its turn
// waits for.
func (v *View) needsSuccessor(turn tracking.Turn) bool {
	// The coordinator may have something else to record first: its takeover, a hold, or a verdict.
	if v.Run.Boot != v.Boot || v.alarmHolds() || v.updateAnalysis().Do != ActNothing {
		return false
	}

	// There may be no trial.
	if !HasLeaderTrial(&v.Run) || v.rollbackBlocker() != "" {
		return false
	}

	trialOver := turn.Snapshot != "" || v.keepsReturning(turn)
	return !trialOver
}

// skipsForReturns reports whether a step from the turn was to the turn next ends the leader's trial without a verdict,
// because leadership keeps coming back.
func (q *quorumRules) skipsForReturns(was, next tracking.Turn) bool {
	wasInTrial := q.view().AwaitsLeader(was) && was.Snapshot == ""
	leavesTrial := next.LeaderTrial == 0 || next.Snapshot != ""
	return wasInTrial && leavesTrial && was.Returns >= limits.MaxLeadershipReturns
}

// keepsReturning reports whether leadership has come back so often to the member of t, in this turn or before an
// operator resumed the run, that the leader's trial gets no further election. The application may be moving leadership
// itself.
func (v *View) keepsReturning(t tracking.Turn) bool {
	const asLeader = true
	return t.Returns >= limits.MaxLeadershipReturns || v.heldBefore(asLeader)
}

// judgeLeader returns the coordinator's step for turn, that of the last voter with the old binary. The turn waits while
// the new binary is tested, first as the leader and then in a snapshot. The step ends a trial, skips it, or records the
// wait. handled is false if the turn should be treated as usual.
func (v *View) judgeLeader(turn tracking.Turn) (step Step, handled bool) {
	if v.Run.Wish == tracking.Cancel {
		return Step{}, false
	}
	if blocker := v.rollbackBlocker(); blocker != "" {
		return v.skipLeaderTrial(turn, "a rollback is not possible on "+blocker), true
	}

	// The trials begin only once the last voter has prepared its new binary.
	if turn.State != tracking.Prepared {
		return Step{}, false
	}

	// The trial as the leader is over once the snapshot trial has begun.
	if turn.Snapshot != "" {
		return v.judgeSnapshot(turn), true
	}

	// A run without a trial as the leader goes straight to the snapshot trial.
	if !HasLeaderTrial(&v.Run) {
		return v.beginSnapshotTrial(v.Draft(), turn), true
	}

	// The local member is the coordinator, and thus the leader. It may be the last voter itself.
	if turn.Member == v.Self {
		if v.keepsReturning(turn) {
			return v.judgeReturns(turn), true // leadership does not stay with an upgraded member
		}
		return Step{}, false // this member has yet to transfer leadership
	}

	// The last voter is a follower, so the trial as the leader is the local member's.
	return v.judgeOwnLeaderTrial(turn), true
}

// judgeOwnLeaderTrial returns the coordinator's step for turn, that of the last voter with the old binary, while the
// local member is on trial as the leader. The step skips that trial, waits for it, or goes on to the snapshot trial.
func (v *View) judgeOwnLeaderTrial(turn tracking.Turn) Step {
	if !v.Finished(v.Self) {
		return v.skipLeaderTrial(turn, v.Self+" is the leader, and was not upgraded")
	}
	if !v.passedOwnLeaderTrial() {
		// The wait's deadline is the turn's timeout, which is much later, so the message gives the usual length.
		usual := max(v.Plan.Rules.MinHealthy, limits.MaxTrafficWait)
		return v.waitForTrial(turn, fmt.Sprintf("%s is on trial as the leader, normally for up to %v", v.Self, usual))
	}

	result := v.Local.LeaderTrial
	run := v.Draft()
	run.Add(v.Now, v.Self, "leader.accepted", "accepted as the leader; "+result.Version+" "+result.Text)
	return v.beginSnapshotTrial(run, turn)
}

// passedOwnLeaderTrial reports whether the local member's trial as the leader has ended with a verdict that lets the
// run continue.
func (v *View) passedOwnLeaderTrial() bool {
	result := v.Local.LeaderTrial
	if result == nil {
		return false
	}

	switch result.Verdict {
	case tracking.VerdictPassed, tracking.VerdictNotJudged:
		return true
	case tracking.VerdictDegraded:
		// A degraded leader passes only once its alarm has paused the run.
		return v.Run.Analyzed().Held
	}
	return false
}

// judgeReturns returns the coordinator's step if the new binary cannot be tested as the leader, because leadership
// keeps coming back to the member of turn, which has the old binary. The step holds the run, waits, or skips the trial.
func (v *View) judgeReturns(turn tracking.Turn) Step {
	const asLeader = true

	// Hold the run, only once, if an upgraded leader has crashed or failed requests meanwhile.
	if !v.heldBefore(asLeader) {
		for _, id := range v.participantIDs() {
			standing := v.Standing(id)
			crashed := standing.Run == v.Run.ID && standing.LeaderCrashes > 0
			failedRequests := v.Reports[id].LostLeadership == v.Run.ID
			if crashed || failedRequests {
				text := "was failing when it lost leadership, which keeps returning to " + turn.Member
				return v.holdFinally(id, asLeader, text)
			}
		}
	}

	// Such a failure may not have been reported yet.
	mayBeUnreported := len(v.UnhealthyExcept("")) > 0 || v.laggingVoterWait(GatePreRestart, v.Self) != nil
	if mayBeUnreported || v.Local.CoordinatedFor < limits.LeaderReportWait {
		return v.waitForTrial(turn, "the last leader reports its result")
	}

	// Skip the trial.
	run := v.Draft()
	warning := NoLeaderTrial(v.RunVersion(), "leadership keeps returning to "+turn.Member)
	run.Add(v.Now, turn.Member, LineWarning, warning)
	return v.beginSnapshotTrial(run, turn)
}

// waitForTrial records that the turn t waits while the given condition lasts.
func (v *View) waitForTrial(t tracking.Turn, while string) Step {
	return v.recordWait(&tracking.Waiting{
		Gate:    GatePreRestart,
		Reason:  reasons.LeaderOnTrial,
		Member:  t.Member,
		Message: fmt.Sprintf("%s stays on %s while %s", t.Member, t.From, while),
		Do:      "nothing",
	})
}

// endWait returns the step that writes the draft run, and lets member, the last voter, continue with its timeout reset.
func endWait(run runstate.Run, member string) Step {
	turn := run.Turn(member)
	if turn == nil {
		return writeRun(run)
	}

	turn.LeaderTrial = 0
	turn.Snapshot = ""
	turn.Waiting = nil
	if turn.Budget > 0 { // 0 marks a member that was excluded
		turn.Budget = run.Rules.MemberTimeout
	}
	return writeRun(run)
}

// skipLeaderTrial lets the last voter continue its turn t without waiting for the new binary to be tested as the
// leader, and adds a warning with the reason why.
func (v *View) skipLeaderTrial(t tracking.Turn, why string) Step {
	run := v.Draft()
	run.Add(v.Now, t.Member, LineWarning, NoLeaderTrial(v.RunVersion(), why))
	return endWait(run, t.Member)
}

// upgradeAtOnce ends any wait of member, the last voter, because its old binary cannot follow the new leader.
func (v *View) upgradeAtOnce(member, why string) Step {
	// A rollback would lose what that leader has written, so none may happen automatically.
	run := v.Draft()
	run.NoRollback = why
	run.NoRollbackOf = run.Chain()

	warning := v.RunVersion() + " has no further trial, because " + why + "; automatic rollback is off"
	run.Add(v.Now, member, LineWarning, warning)
	return endWait(run, member)
}

// MovesLeadership reports whether a run or a rolling restart is restarting members, and so decides who leads.
func MovesLeadership(r *runstate.Run) bool {
	advances := r.Status == tracking.Working && r.Wish != tracking.Pause && r.Waiting == nil
	restarts := r.Restart.InProgress() && situation.Holder(r.Restart) == ""
	return advances || len(r.Turns) > 0 || restarts
}
