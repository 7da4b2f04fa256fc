package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Members refuse snapshots until a release has run on all of them (package integrity), so its snapshot code would first
// run when no old member is left. After the leader's trial, the last voter therefore waits for one more trial, in which
// one upgraded follower compares checksums and takes a snapshot. The follower limits the time for that.

// A SnapshotOutcome is the result of the snapshot trial. The values are stored in reports.
type SnapshotOutcome string

const (
	SnapshotTaken      SnapshotOutcome = "taken"
	SnapshotRefused    SnapshotOutcome = "refused"     // raft or the application has declined
	SnapshotSlow       SnapshotOutcome = "slow"        // it is still being taken
	SnapshotFailed     SnapshotOutcome = "failed"      // Persist has returned an error
	SnapshotCrashed    SnapshotOutcome = "crashed"     // the member reports that as a LeaderFailure too
	SnapshotUnverified SnapshotOutcome = "unverified"  // too few checksums could be compared
	SnapshotNewDiffers SnapshotOutcome = "new-differs" // upgraded members have different checksums
	SnapshotOldDiffers SnapshotOutcome = "old-differs" // only the last voter has another checksum
)

// LineSnapshot is the type of the transcript line about the member that has passed the snapshot trial.
const LineSnapshot = "snapshot.taken"

// snapshotOf returns the outcome of the snapshot trial that a member has reported for this run, or "".
func (v *View) snapshotOf(id string) SnapshotOutcome {
	if r := v.Reports[id]; r.SnapshotOf == v.Run.ID {
		return SnapshotOutcome(r.Snapshot)
	}
	return ""
}

// trialsUnreported reports whether ReportTrials would change the local member's report.
func (v *View) trialsUnreported() bool {
	reported := v.Reports[v.Self]
	current := reported
	v.ReportTrials(&current)

	if current.Snapshot != reported.Snapshot || current.SnapshotOf != reported.SnapshotOf {
		return true
	}
	return current.LostLeadership != reported.LostLeadership || current.UnknownExits != reported.UnknownExits
}

// ReportTrials adds to r, the local member's report, its results in the trials that the last voter waits for.
func (v *View) ReportTrials(r *runstate.Report) {
	if v.Local.Snapshot != "" {
		r.Snapshot = string(v.Local.Snapshot)
		r.SnapshotOf = v.Run.ID
	}
	if v.Local.LostLeadership != "" {
		r.LostLeadership = v.Local.LostLeadership
	}
	if v.Local.UnknownExits != "" {
		r.UnknownExits = v.Local.UnknownExits
	}
}

// SnapshotDue reports whether the local member must now take the snapshot of the trial.
func (v *View) SnapshotDue() bool {
	chosen := slices.ContainsFunc(v.Run.Turns, func(turn tracking.Turn) bool {
		return v.AwaitsLeader(turn) && turn.Snapshot == v.Self
	})
	return chosen && v.Run.Wish != tracking.Cancel && v.snapshotOf(v.Self) == ""
}

// beginSnapshotTrial chooses the follower that takes the snapshot while turn waits, or ends the wait if there is no
// such trial. run is a draft, which is written unless the trial has to wait for other members.
func (v *View) beginSnapshotTrial(run runstate.Run, turn tracking.Turn) Step {
	if !v.Local.Snapshots || slices.Contains(run.Overrides, api.CheckSnapshotTrial) {
		return endWait(run, turn.Member)
	}

	candidates := MemberIDsWhere(v.Participants(), v.canTakeTrialSnapshot)
	if follower := v.chooseSnapshotFollower(candidates); follower != "" {
		run.Turn(turn.Member).Snapshot = follower
		return writeRun(run)
	}

	// A candidate may become available when the unhealthy members return.
	if len(candidates) > 0 && len(v.UnhealthyExcept("")) > 0 {
		return v.waitForTrial(turn, "no follower can be spared for a snapshot")
	}

	warning := v.noSnapshotTrial("no upgraded follower is fit for it, and can be spared")
	run.Add(v.Now, turn.Member, LineWarning, warning)
	return endWait(run, turn.Member)
}

// canTakeTrialSnapshot reports whether member id is an upgraded voting follower that supports the snapshot trial, and
// whose replica is not damaged.
func (v *View) canTakeTrialSnapshot(id string) bool {
	member, _ := v.MemberOf(id)
	if !member.Voter || member.Leader {
		return false
	}
	return v.Finished(id) && v.Standing(id).Damaged == ""
}

// chooseSnapshotFollower returns the member that takes the snapshot of the trial, or "" if none of candidates can do
// so now.
func (v *View) chooseSnapshotFollower(candidates []string) string {
	// A run that was held, and is resumed, keeps the member that has already reported an outcome.
	for _, member := range slices.Backward(v.Participants()) {
		if id := string(member.ID); v.snapshotOf(id) != "" {
			return id
		}
	}

	// The snapshot may crash the follower, so the cluster must be able to spare it.
	for _, id := range candidates {
		if !v.Healthy(id) || v.Stalled(id) {
			continue
		}
		if cluster.SafeToStop(v.Members, cluster.MemberID(id)) == nil {
			return id
		}
	}
	return ""
}

// noSnapshotTrial returns the message that the snapshot code of the new version is not tested, for the reason why.
func (v *View) noSnapshotTrial(why string) string {
	return "the snapshot code of " + v.RunVersion() + " was not tried, because " + why
}

// judgeSnapshot returns the coordinator's step for turn, which waits for the outcome of the snapshot trial.
func (v *View) judgeSnapshot(turn tracking.Turn) Step {
	follower := turn.Snapshot
	if !slices.Contains(memberIDs(v.Participants()), follower) {
		// The follower has left or was excluded, so choose another.
		return v.beginSnapshotTrial(v.Draft(), turn)
	}

	outcome := v.snapshotOf(follower)
	if outcome == "" && !v.Healthy(follower) {
		return v.recordWait(&tracking.Waiting{
			Gate:    GatePreRestart,
			Reason:  reasons.MemberUnhealthy,
			Member:  turn.Member,
			Because: []string{follower},
			Message: turn.Member + " stays on " + turn.From + " until " + follower +
				", which is not healthy, has tried a snapshot",
			Do: "start " + follower + " if it is down",
		})
	}
	if outcome == "" || outcome == SnapshotCrashed { // noteLateFailure handles a crash
		return v.waitForTrial(turn, follower+" takes a snapshot")
	}

	// A bad outcome pauses the run once. If an operator resumes it, the trial ends with only a warning.
	const isLeaderTrial = false // heldBefore and holdFinally serve both kinds of trial
	if outcome == SnapshotFailed && !v.heldBefore(isLeaderTrial) {
		return v.holdFinally(follower, isLeaderTrial, "could not write a snapshot; the member's log has the error")
	}
	if outcome == SnapshotNewDiffers && !v.heldBefore(isLeaderTrial) {
		return v.holdFinally(follower, isLeaderTrial, "found that the upgraded members have different states")
	}
	return v.endSnapshotTrial(turn, outcome)
}

// endSnapshotTrial returns the step that adds the outcome of the snapshot trial to the transcript, and lets turn
// continue.
func (v *View) endSnapshotTrial(turn tracking.Turn, outcome SnapshotOutcome) Step {
	run := v.Draft()
	follower := turn.Snapshot
	warn := func(text string) { run.Add(v.Now, follower, LineWarning, text) }

	switch outcome {
	case SnapshotTaken:
		run.Add(v.Now, follower, LineSnapshot, "took a snapshot with "+v.RunVersion())
	case SnapshotFailed:
		warn(v.RunVersion() + " could not write a snapshot")
	case SnapshotSlow:
		warn("its snapshot with " + v.RunVersion() + " is slow, and is no longer waited for")
	case SnapshotOldDiffers:
		run.NoRollback = turn.Member + " computes another state from the log with " + turn.From
		run.NoRollbackOf = run.Chain()
		warn(v.noSnapshotTrial(run.NoRollback) + "; automatic rollback is off")
	case SnapshotNewDiffers, SnapshotUnverified:
		warn(v.noSnapshotTrial("the checksums were not found equal; see the log of " + follower))
	default:
		warn(v.noSnapshotTrial("the snapshot was refused; see the log of " + follower))
	}
	return endWait(run, turn.Member)
}

// Proven reports whether version, which the upgrade chain has installed here, has run on all members according to r.
// Until then, a snapshot could make its faults permanent.
func Proven(r *runstate.Run, chain, version string) bool {
	if r.Chain() == chain && r.Status == tracking.Working {
		return false
	}
	return len(r.Ran) == 0 || r.Ran[len(r.Ran)-1] == version
}

// FollowsRelease reports whether the local member, in its turn of an upgrade, is about to follow an upgraded leader
// with its old binary, or already does.
func (v *View) FollowsRelease() bool {
	turn := v.Run.Turn(v.Self)
	if turn == nil || v.Run.Kind == tracking.KindRollback || !beforeRestart(*turn) {
		return false
	}
	transfersLeadership := turn.To != ""
	return transfersLeadership || v.AwaitsLeader(*turn)
}

// StillFollows reports whether the local member is judged as an old follower of an upgraded leader. chain is the last
// upgrade in which FollowsRelease was true.
func (v *View) StillFollows(chain string) bool {
	if chain == "" || chain != v.Run.Chain() || !HasAnalysis(&v.Run) {
		return false
	}

	// The role outlasts the turn, until a rollback begins or the member leads.
	if v.Run.GoesBack() {
		return false
	}
	return v.FollowsRelease() || !v.Leads()
}

// TrialStage names the part of the run that renews the time for which snapshots are refused, or returns "".
func (v *View) TrialStage() string {
	rollingBack := v.Run.Kind == tracking.KindRollback && v.Run.Status == tracking.Working
	if rollingBack || v.Run.GoesBack() {
		return "rollback"
	}

	for _, turn := range v.Run.Turns {
		if !v.AwaitsLeader(turn) {
			continue
		}
		if turn.Snapshot != "" {
			return "snapshot"
		}
		return "leader"
	}
	return ""
}

// LeftOnOldVersion reports whether an upgrade is paused or has ended halfway, and has not reached the local member. Any
// election can then give it an upgraded leader.
func (v *View) LeftOnOldVersion() bool {
	run := &v.Run
	if run.Started.IsZero() || !HasAnalysis(run) {
		return false
	}

	stopped := run.Wish == tracking.Pause || run.Reason != ""
	runsOldVersion := v.Local.Version == run.From && run.From != run.Archive.Version
	return stopped && runsOldVersion
}
