package decide

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/observation"
)

// RollbackBar returns why no member may roll back the upgrade r automatically, or "".
func RollbackBar(r *runstate.Run) string {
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

	for _, member := range v.Participants() {
		id := string(member.ID)
		if why := v.Standing(id).NoRollback; why != "" {
			return id + ": " + why
		}
	}
	return ""
}

// leaderFailure returns the failure of the new binary as the leader; nil if it has not failed.
func (q *quorumRules) leaderFailure() *runstate.Failure {
	v := q.view()

	hint := ""
	if v.HadUnknownExits(v.Run.ID) {
		hint = observation.IntendedExitHint("an exit had an unknown cause")
	}

	// The new binary has failed if any member reports a failure. Meanwhile, add up the crashes.
	var crashedOn []string
	crashes := 0
	for _, member := range v.Participants() {
		id := string(member.ID)
		standing := v.Standing(id)
		if standing.Run != v.Run.ID {
			continue
		}

		switch {
		case v.snapshotOf(id) == SnapshotCrashed:
			text := fmt.Sprintf("failed the snapshot trial: %s %s%s", v.RunVersion(), standing.LeaderFailure, hint)
			return &runstate.Failure{Member: id, Reason: reasons.LeaderFailed, Text: text}
		case standing.LeaderFailure != "":
			text := fmt.Sprintf("did not work as the leader: %s %s", v.RunVersion(), standing.LeaderFailure)
			return &runstate.Failure{Member: id, Reason: reasons.LeaderFailed, Text: text}
		case standing.LeaderCrashes > 0:
			crashedOn = append(crashedOn, id)
			crashes += standing.LeaderCrashes
		}
	}

	// The new binary has also failed if upgraded leaders have crashed too often in total during this run.
	if crashes < limits.MaxLeaderCrashesInRun {
		return nil
	}
	text := fmt.Sprintf("did not work as the leader: %s crashed %d times, on %s%s",
		v.RunVersion(), crashes, ListNames(crashedOn, " and "), hint)
	return &runstate.Failure{Member: crashedOn[0], Reason: reasons.LeaderFailed, Text: text}
}

// HadUnknownExits reports whether exits of unknown cause have counted against the new binary as the leader, or in a
// snapshot, during the run with that ID. They may have been intended, so no member bars the release for them.
func (v *View) HadUnknownExits(run string) bool {
	for _, report := range v.Reports {
		if report.UnknownExits == run {
			return true
		}
	}
	return v.Local.UnknownExits == run
}

// leaderHasFailed reports whether the run has recorded that the new binary failed as the leader.
func (v *View) leaderHasFailed() bool { return v.failedLeader() != "" }

// failedLeader returns the member on which the new binary failed as the leader, or "" if the run has recorded none.
func (v *View) failedLeader() string {
	for _, turn := range v.Run.Turns {
		if turn.Reason == reasons.LeaderFailed {
			return turn.Member
		}
	}
	return ""
}

// undoFailedLeader queues a rollback of all members in run, and stores the evidence, if run is about to fail because
// the new binary failed as the leader. It returns a clause for the final message, or "" if that is not the cause.
func (v *View) undoFailedLeader(run *runstate.Run) string {
	leader := v.failedLeader()
	if leader == "" || run.Wish == tracking.Cancel {
		return "" // the run ends for another cause
	}

	// Store the evidence if it was the analysis that failed the leader.
	if result := v.AnalysisOf(leader); result != nil && result.Verdict == tracking.VerdictFailed {
		run.Analysis = run.Analyzed()
		run.Analysis.Evidence = withoutSeries(result)
	}

	// A rollback needs a target, and must be possible on every member.
	blocker := v.rollbackBlocker()
	target := v.versionBeforeRun()
	if blocker != "" || target == "" {
		// Prefer a reason that applies to the whole run (RollbackBar) to one that names a member.
		why := cmp.Or(RollbackBar(run), blocker, "no earlier version ran on all members")
		return "; it is not rolled back: " + why
	}

	v.queueLeaderRollback(run, leader, target)
	return "; all members roll back to " + target
}

// queueLeaderRollback queues in run a rollback to version target, because the new binary has failed on leader.
func (v *View) queueLeaderRollback(run *runstate.Run, leader, target string) {
	// The rollback has the rules of the upgrade, but neither pauses nor has a bake time.
	rules := run.Rules
	rules.PauseAfter = 0
	rules.BakeTime = 0

	cause := "failed as the leader"
	if v.snapshotOf(leader) == SnapshotCrashed {
		cause = "crashed in a snapshot"
	}

	run.Back = runstate.Back{
		Of:        run.ID,
		Run:       LeaderRollback(run.ID),
		To:        target,
		Plan:      run.Plan,
		Rules:     rules,
		Forgotten: run.Forgotten,
		Overrides: run.Overrides,
		By:        fmt.Sprintf("%s (%s %s on %s)", ByAnalysis, v.RunVersion(), cause, leader),
	}
}

// LeaderRollback returns the ID of the rollback that follows if a leader fails in the run with that ID. The ID is a
// hash rather than random, so that every member can compute it and recognize that rollback.
func LeaderRollback(run string) string { return derivedRunID(run) }

// derivedRunID returns the ID of a run that follows from origin.
func derivedRunID(origin string) string {
	sum := sha256.Sum256([]byte(origin))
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
func FailedAsLeader(r *runstate.Run, version string) bool {
	if r.Reason == reasons.LeaderFailed && r.Archive.Version == version {
		return true
	}
	return slices.ContainsFunc(storedAlarms(r), func(a runstate.RunAnalysis) bool {
		return a.Evidence != nil && a.Evidence.Leader && a.Evidence.Version == version
	})
}
