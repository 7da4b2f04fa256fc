package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// A rollback is observed with the verdicts and alarms of an upgrade. This file has the differences: which rollbacks an
// alarm may hold, which compare replicas, and how one fails after it has finished.

// ByOperator reports whether a person has requested the run r.
func ByOperator(r *tracking.Run) bool { return !IsAutomatic(r.By) && r.By != ByPolicy }

// OperatorLeaves reports whether r is an operator's rollback from the release running, and undoes no earlier rollback.
func OperatorLeaves(r *tracking.Run, running string) bool {
	return r.Kind == tracking.KindRollback && ByOperator(r) && r.From == running && !goesForward(r)
}

// goesForward reports whether the rollback r restores a release that is newer than the one it leaves.
func goesForward(r *tracking.Run) bool {
	if order, ordered := version.Compare(r.Archive.Version, r.From); ordered && order != 0 {
		return order > 0
	}
	return slices.Contains(r.Rejected, r.Archive.Version)
}

// undoesFinished reports whether the rollback r leaves a release that has run on all members. A fix for that release may
// have reached some of them since.
func undoesFinished(r *tracking.Run) bool { return ranLast(r) != "" && ranLast(r) != r.Archive.Version }

// NoteTrouble records in the new rollback r what is known against the release that it leaves. The alarms themselves end
// while the members roll back.
func (v *View) NoteTrouble(r *tracking.Run, alarms []api.Alarm) {
	old := &v.Run
	retries := r.RetryOf != "" && r.RetryOf == old.ID
	upgradeFailed := old.Kind != tracking.KindRollback && old.Reason != "" && old.Reason != reasons.Cancelled
	troubled := upgradeFailed && old.Archive.Version == r.From
	damaged := false
	if retries {
		troubled = old.Troubled == old.ID
		damaged = old.Damaged == old.ID
	}

	left := []string{r.From}
	if undoesFinished(r) {
		left = append(left, ranLast(r))
	}
	for _, release := range left {
		troubled = troubled || slices.ContainsFunc(alarms, func(a api.Alarm) bool { return a.Version == release })
		damaged = damaged || hasReplicaAlarm(old, release)
	}

	if old.NoRollback != "" && old.NoRollbackOf == r.RollbackOf {
		r.NoRollback = old.NoRollback
		r.NoRollbackOf = old.NoRollbackOf
	}
	if troubled {
		r.Troubled = r.ID
	}
	if damaged {
		r.Damaged = r.ID
	}
}

// hasReplicaAlarm reports whether r has an alarm about the replicas of version.
func hasReplicaAlarm(r *tracking.Run, version string) bool {
	return slices.ContainsFunc(storedAlarms(r), func(a tracking.RunAnalysis) bool {
		return VersionOf(a) == version && MainFinding(a.Evidence) == finding.Replica
	})
}

// ComparesAfterLocalRollback is like ComparesReplicas, for the local member if it has left the version from without a
// run. from is "" if it has not.
func (v *View) ComparesAfterLocalRollback(from string) bool {
	r := &v.Run
	if from == "" || v.Fleet || v.Standalone() {
		return false
	}
	if r.Kind == tracking.KindRollback {
		return r.From == from && v.ComparesReplicas() && r.Status != tracking.Finished
	}
	return finished(r) && r.Archive.Version == from && Judges(r) && !hasReplicaAlarm(r, from)
}

// ComparesReplicas reports whether the run is a rollback whose members compare their state with that of the newer
// version. That version is a reference if it ran on all members, or if the target is known to mishandle its entries. It
// is none if its replicas have raised an alarm.
func (v *View) ComparesReplicas() bool {
	r := &v.Run
	if r.Kind != tracking.KindRollback || v.Fleet || v.Standalone() {
		return false
	}
	targetMishandles := r.NoRollback != "" && r.NoRollbackOf == r.RollbackOf
	isReference := undoesFinished(r) || targetMishandles
	return isReference && r.Damaged != r.ID && !goesForward(r)
}

// mayHoldRollback reports whether the alarm a may pause the rollback in progress.
func (v *View) mayHoldRollback(a tracking.RunAnalysis) bool {
	r := &v.Run
	if !OperatorLeaves(r, r.From) {
		return false
	}

	switch MainFinding(a.Evidence) {
	case finding.Replica: // going on would cost the other members data
		return undoesFinished(r)
	case finding.Inherited:
		return false
	}
	return r.Troubled != r.ID // members on a bad release are no better off
}

// HeldRollback reports whether the run is a rollback that an alarm has brought to a stop.
func (v *View) HeldRollback() bool {
	return v.Run.Kind == tracking.KindRollback && v.pausedForAlarm() && len(v.Run.Turns) == 0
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
// binary, or the zero Step. A fleet's target stays, since members may have caught up with it.
func (v *View) failFinishedRollback() Step {
	if v.Run.Kind != tracking.KindRollback || v.Run.Status != tracking.Finished {
		return Step{}
	}
	f := v.lateFailure()
	if f == nil {
		return Step{}
	}
	if v.toleratesLateFailure() {
		return v.tolerate(*f)
	}

	r := v.Draft()
	if !v.Fleet {
		r.Ran = []string{r.Archive.Version, r.From} // as after a rollback that has stopped halfway
	}
	return v.FailRun(r, f.Member, f.Reason, f.Member+" "+f.Text)
}

// awaitedVerdict returns the result of a member whose requests have only failed since this rollback, or nil.
func (v *View) awaitedVerdict() *tracking.Analysis {
	if v.Run.Kind != tracking.KindRollback {
		return nil
	}
	for _, m := range v.Members {
		if a := v.analysisOf(string(m.ID)); a != nil && a.Verdict == tracking.VerdictPending {
			return a
		}
	}
	return nil
}
