package decide

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// A rollback is observed with the verdicts and alarms of an upgrade. This file has the differences: which rollbacks an
// alarm may hold, which compare replicas, and how one fails after it has finished.

// ByOperator reports whether a person has requested the run r.
func ByOperator(r *runstate.Run) bool { return !IsAutomatic(r.By) && r.By != ByPolicy }

// OperatorLeaves reports whether r is an operator's rollback from the release running, and undoes no earlier rollback.
func OperatorLeaves(r *runstate.Run, running string) bool {
	operatorsRollback := r.Kind == tracking.KindRollback && ByOperator(r)
	return operatorsRollback && r.From == running && !goesForward(r)
}

// goesForward reports whether the rollback r restores a release that is newer than the one it leaves.
func goesForward(r *runstate.Run) bool {
	order, ordered := version.Compare(r.Archive.Version, r.From)
	if ordered && order != 0 {
		return order > 0
	}

	// The version numbers do not tell, but a rejected target was left by an earlier rollback.
	return slices.Contains(r.Rejected, r.Archive.Version)
}

// undoesFinished reports whether the rollback r leaves a release that has run on all members. A fix for that release
// may have reached some of them since.
func undoesFinished(r *runstate.Run) bool { return ranLast(r) != "" && ranLast(r) != r.Archive.Version }

// NoteTrouble records in a new rollback what is known against the release that it leaves, because the alarms end while
// the members roll back. It sets Troubled if that release has failed or has an alarm, and Damaged if the alarm is about
// replicas.
func (v *View) NoteTrouble(rollback *runstate.Run, alarms []api.Alarm) {
	previous := &v.Run // the run that the rollback replaces

	// A retry keeps the marks of the earlier attempt. A run has a mark if the field holds the run's own ID.
	if rollback.RetryOf != "" && rollback.RetryOf == previous.ID {
		inheritTroubleMarks(rollback, previous)
	} else if isFailedUpgradeTo(previous, rollback.From) {
		rollback.Troubled = rollback.ID
	}

	// An alarm about the release that the rollback leaves counts too.
	v.noteAlarmsOnRelease(rollback, rollback.From, alarms)

	// The rollback may also leave the last release that ran on all members, if rollback.From is a fix for that release.
	if undoesFinished(rollback) {
		v.noteAlarmsOnRelease(rollback, ranLast(rollback), alarms)
	}

	// Carry over a ban on automatic rollbacks of the upgrade that is being undone.
	if previous.NoRollback != "" && previous.NoRollbackOf == rollback.RollbackOf {
		rollback.NoRollback = previous.NoRollback
		rollback.NoRollbackOf = previous.NoRollbackOf
	}
}

// LeavesTroubledRelease reports whether r is a rollback from a release that had failed, or was under an alarm. A bake
// time or an analysis asks for a rollback only then, even if the record holds neither failure nor alarm.
func LeavesTroubledRelease(r *runstate.Run) bool {
	judgedBad := isBakeTime(r.By) || strings.HasPrefix(r.By, ByAnalysis)
	return r.Kind == tracking.KindRollback && (r.Troubled == r.ID || judgedBad)
}

// inheritTroubleMarks marks retry as Troubled and as Damaged if the earlier attempt was, because it may have another
// requester. A run has such a mark if the field holds the run's own ID.
func inheritTroubleMarks(retry, earlier *runstate.Run) {
	if LeavesTroubledRelease(earlier) {
		retry.Troubled = retry.ID
	}
	if earlier.Damaged == earlier.ID {
		retry.Damaged = retry.ID
	}
}

// isFailedUpgradeTo reports whether r is an upgrade to release that has failed. A cancellation is no failure.
func isFailedUpgradeTo(r *runstate.Run, release string) bool {
	failed := r.Reason != "" && r.Reason != reasons.Cancelled
	return failed && r.Kind != tracking.KindRollback && r.Archive.Version == release
}

// noteAlarmsOnRelease marks rollback as Troubled if one of alarms is about release, and as Damaged if the recorded run
// has an alarm about the replicas of release.
func (v *View) noteAlarmsOnRelease(rollback *runstate.Run, release string, alarms []api.Alarm) {
	if slices.ContainsFunc(alarms, func(a api.Alarm) bool { return a.Version == release }) {
		rollback.Troubled = rollback.ID
	}
	if hasReplicaAlarm(&v.Run, release) {
		rollback.Damaged = rollback.ID
	}
}

// hasReplicaAlarm reports whether r has an alarm about the replicas of version.
func hasReplicaAlarm(r *runstate.Run, version string) bool {
	return slices.ContainsFunc(storedAlarms(r), func(a runstate.RunAnalysis) bool {
		return VersionOf(a) == version && MainFinding(a.Evidence) == finding.Replica
	})
}

// ComparesAfterLocalRollback is like ComparesReplicas, for the local member if it has left the version from without a
// run. from is "" if it has not.
func (v *View) ComparesAfterLocalRollback(from string) bool {
	if from == "" || !v.Rules().Replicates() {
		return false
	}

	run := &v.Run
	if run.Kind == tracking.KindRollback {
		return run.From == from && v.ComparesReplicas() && run.Status != tracking.Finished
	}
	ranOnAll := Succeeded(run) && run.Archive.Version == from
	return ranOnAll && Judges(run) && !hasReplicaAlarm(run, from)
}

// ComparesReplicas reports whether the run is a rollback whose members compare their state with that of the newer
// version.
func (v *View) ComparesReplicas() bool {
	run := &v.Run
	if run.Kind != tracking.KindRollback || !v.Rules().Replicates() {
		return false
	}
	if run.Damaged == run.ID {
		return false // the replicas of the newer version have raised an alarm
	}

	// The newer version is a reference if it ran on all members, or if the target is known to mishandle its entries.
	targetMishandles := run.NoRollback != "" && run.NoRollbackOf == run.RollbackOf
	isReference := undoesFinished(run) || targetMishandles
	return isReference && !goesForward(run)
}

// mayHoldRollback reports whether the alarm a may pause the rollback in progress.
func (v *View) mayHoldRollback(a runstate.RunAnalysis) bool {
	r := &v.Run
	if !OperatorLeaves(r, r.From) {
		return false
	}

	switch MainFinding(a.Evidence) {
	case finding.Replica: // going on would cost the other members data
		return true
	case finding.Inherited:
		return false
	}
	return !LeavesTroubledRelease(r) // members on a bad release are no better off
}

// HeldRollback reports whether the run is a rollback that an alarm has brought to a stop.
func (v *View) HeldRollback() bool {
	return v.Run.Kind == tracking.KindRollback && v.PausedForAlarm() && len(v.Run.Turns) == 0
}

// leftByRollback returns the version that the run leaves, if it is a rollback, and otherwise "".
func (v *View) leftByRollback() string {
	if v.Run.Kind != tracking.KindRollback {
		return ""
	}
	return v.Run.From
}

// differsByRollback reports whether a member's replica is damaged only by the rollback in progress. Such a member may
// take over leadership, or that rollback could never end.
func (v *View) differsByRollback(id string) bool {
	return v.Run.Status == tracking.Working && v.ComparesReplicas() && v.Finished(id)
}

// failFinishedRollback returns the step that fails a finished rollback because a member has returned to the newer
// binary, or the zero Step.
func (v *View) failFinishedRollback() Step {
	if v.Run.Kind != tracking.KindRollback || v.Run.Status != tracking.Finished {
		return Step{}
	}
	failure := v.lateFailure()
	if failure == nil {
		return Step{}
	}
	if v.Rules().toleratesLateFailure() {
		return v.tolerate(*failure)
	}

	run := v.Draft()
	run.Ran = v.Rules().historyAfterFailedRollback()
	return v.FailRun(run, failure.Member, failure.Reason, failure.Member+" "+failure.Text)
}
