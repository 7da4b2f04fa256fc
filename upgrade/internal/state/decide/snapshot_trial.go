package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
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
	was := v.Reports[v.Self]
	is := was
	v.ReportTrials(&is)
	snapshotIsNew := is.Snapshot != was.Snapshot || is.SnapshotOf != was.SnapshotOf
	return snapshotIsNew || is.LostLeadership != was.LostLeadership || is.UnknownExits != was.UnknownExits
}

// ReportTrials adds to r, the local member's report, its results in the trials that the last voter waits for.
func (v *View) ReportTrials(r *tracking.Report) {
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
	asks := func(t tracking.Turn) bool { return v.AwaitsLeader(t) && t.Snapshot == v.Self }
	return slices.ContainsFunc(v.Run.Turns, asks) && v.Run.Wish != tracking.Cancel && v.snapshotOf(v.Self) == ""
}

// beginSnapshotTrial chooses the follower that takes the snapshot while the turn t waits, or ends the wait if there is
// no such trial. r is a draft of the run, which is written unless the trial has to wait for other members.
func (v *View) beginSnapshotTrial(r tracking.Run, t tracking.Turn) Step {
	if !v.Local.Snapshots || slices.Contains(r.Overrides, api.CheckSnapshotTrial) {
		return endWait(r, t.Member)
	}
	able := memberIDsWhere(v.Participants(), func(id string) bool {
		m, _ := v.MemberOf(id)
		return m.Voter && !m.Leader && v.Finished(id) && v.Supports(id, features.Snapshot) && v.standing(id).Damaged == ""
	})
	follower := ""
	for _, id := range able {
		if follower == "" && v.Healthy(id) && !v.stalled(id) && cluster.SafeToStop(v.Members, cluster.MemberID(id)) == nil {
			follower = id
		}
	}
	for _, id := range memberIDs(v.Participants()) {
		if v.snapshotOf(id) != "" { // the run was held, and is resumed
			follower = id
		}
	}
	switch {
	case follower != "":
		r.Turn(t.Member).Snapshot = follower
		return writeRun(r)
	case len(able) > 0 && len(v.unhealthyExcept("")) > 0:
		return v.waitForTrial(t, "no follower can be spared for a snapshot")
	}
	r.Add(v.Now, t.Member, LineWarning, v.noSnapshotTrial("no upgraded follower is fit for it, and can be spared"))
	return endWait(r, t.Member)
}

// noSnapshotTrial returns the message that the snapshot code of the new version is not tested, for the reason why.
func (v *View) noSnapshotTrial(why string) string {
	return "the snapshot code of " + v.RunVersion() + " was not tried, because " + why
}

// judgeSnapshot returns the coordinator's step for the turn t, which waits for the outcome of the snapshot trial.
func (v *View) judgeSnapshot(t tracking.Turn) Step {
	r := v.Draft()
	id := t.Snapshot
	switch outcome := v.snapshotOf(id); {
	case !slices.Contains(memberIDs(v.Participants()), id):
		return v.beginSnapshotTrial(r, t)
	case outcome == "" && !v.Healthy(id):
		return v.recordWait(&tracking.Waiting{
			Gate: GatePreRestart, Reason: reasons.MemberUnhealthy, Member: t.Member, Because: []string{id},
			Message: t.Member + " stays on " + t.From + " until " + id + ", which is not healthy, has tried a snapshot",
			Do:      "start " + id + " if it is down",
		})
	case outcome == "", outcome == SnapshotCrashed: // noteLateFailure handles a crash
		return v.waitForTrial(t, id+" takes a snapshot")
	case outcome == SnapshotTaken:
		r.Add(v.Now, id, LineSnapshot, "took a snapshot with "+v.RunVersion())
	case outcome == SnapshotFailed && !v.heldBefore(false):
		return v.holdFinally(id, false, "could not write a snapshot; the member's log has the error")
	case outcome == SnapshotFailed:
		r.Add(v.Now, id, LineWarning, v.RunVersion()+" could not write a snapshot")
	case outcome == SnapshotSlow:
		r.Add(v.Now, id, LineWarning, "its snapshot with "+v.RunVersion()+" is slow, and is no longer waited for")
	case outcome == SnapshotOldDiffers:
		r.NoRollback, r.NoRollbackOf = t.Member+" computes another state from the log with "+t.From, r.Chain()
		r.Add(v.Now, id, LineWarning, v.noSnapshotTrial(r.NoRollback)+"; automatic rollback is off")
	case outcome == SnapshotNewDiffers && !v.heldBefore(false):
		return v.holdFinally(id, false, "found that the upgraded members have different states")
	case outcome == SnapshotNewDiffers, outcome == SnapshotUnverified:
		r.Add(v.Now, id, LineWarning, v.noSnapshotTrial("the checksums were not found equal; see the log of "+id))
	default:
		r.Add(v.Now, id, LineWarning, v.noSnapshotTrial("the snapshot was refused; see the log of "+id))
	}
	return endWait(r, t.Member)
}

// Proven reports whether version, which the upgrade chain has installed here, has run on all members according to r.
// Until then, a snapshot could make its faults permanent.
func Proven(r *tracking.Run, chain, version string) bool {
	if r.Chain() == chain && r.Status == tracking.Working {
		return false
	}
	return len(r.Ran) == 0 || r.Ran[len(r.Ran)-1] == version
}

// FollowsRelease reports whether the local member, in its turn of an upgrade, is about to follow an upgraded leader with
// its old binary, or already does.
func (v *View) FollowsRelease() bool {
	t := v.Run.Turn(v.Self)
	return t != nil && v.Run.Kind != tracking.KindRollback && beforeRestart(*t) && (t.To != "" || v.AwaitsLeader(*t))
}

// StillFollows reports whether the local member is judged as an old follower of an upgraded leader. chain is the last
// upgrade in which FollowsRelease was true. The role outlasts the turn, until the member leads or a rollback begins.
func (v *View) StillFollows(chain string) bool {
	return chain != "" && chain == v.Run.Chain() && HasAnalysis(&v.Run) && !v.Run.GoesBack() && (v.FollowsRelease() || !v.Leads())
}

// TrialStage names the part of the run that renews the time for which snapshots are refused, or returns "".
func (v *View) TrialStage() string {
	switch i := slices.IndexFunc(v.Run.Turns, v.AwaitsLeader); {
	case v.Run.GoesBack(), v.Run.Kind == tracking.KindRollback && v.Run.Status == tracking.Working:
		return "rollback"
	case i < 0:
		return ""
	case v.Run.Turns[i].Snapshot != "":
		return "snapshot"
	}
	return "leader"
}

// LeftOnOldVersion reports whether an upgrade is paused or has ended halfway, and has not reached the local member. Any
// election can then give it an upgraded leader.
func (v *View) LeftOnOldVersion() bool {
	r := &v.Run
	stopped := !r.Started.IsZero() && (r.Wish == tracking.Pause || r.Reason != "")
	isOld := v.Local.Version == r.From && r.From != r.Archive.Version
	return stopped && isOld && HasAnalysis(r)
}
