package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A rollback is observed with the verdicts and alarms of an upgrade. This file has the differences: which rollbacks an
// alarm may hold, which compare replicas, and how one fails after it has finished.

// byOperator reports whether a person has requested the run r.
func byOperator(r *tracking.Run) bool { return !IsAutomatic(r.By) && r.By != ByPolicy }

// OperatorLeaves reports whether r is an operator's rollback from the release running, and undoes no earlier rollback.
func OperatorLeaves(r *tracking.Run, running string) bool {
	return r.Kind == tracking.KindRollback && byOperator(r) && r.From == running && !goesForward(r)
}

// goesForward reports whether the rollback r restores a release that is newer than the one it leaves.
func goesForward(r *tracking.Run) bool {
	order, _ := version.Compare(r.Archive.Version, r.From)
	return order > 0 || slices.Contains(r.Rejected, r.Archive.Version)
}

// NoteTrouble records in the new rollback r what is known against the release that it leaves. The alarms themselves end
// while the members roll back.
func (v *View) NoteTrouble(r *tracking.Run, alarms []api.Alarm) {
	old := &v.Run
	retries := r.RetryOf != "" && r.RetryOf == old.ID
	failed := old.Kind != tracking.KindRollback && old.Archive.Version == r.From && old.Reason != "" && old.Reason != reasons.Cancelled
	troubled := failed || retries && old.Troubled == old.ID
	damaged := retries && old.Damaged == old.ID

	for _, a := range alarms {
		if a.Version == r.From {
			troubled = true
			damaged = damaged || a.Source == situation.AlarmDamage
		}
	}
	for _, a := range storedAlarms(old) {
		damaged = damaged || VersionOf(a) == r.From && MainFinding(a.Evidence) == finding.Replica
	}

	if troubled {
		r.Troubled = r.ID
	}
	if damaged {
		r.Damaged = r.ID
	}
}

// ComparesReplicas reports whether the run is a rollback whose members compare their state with that of the newer
// version. That version is a reference only if it ran on all members, and its replicas have raised no alarm.
func (v *View) ComparesReplicas() bool {
	r := &v.Run
	if r.Kind != tracking.KindRollback || v.Fleet || v.Standalone() {
		return false
	}
	return ranLast(r) == r.From && r.Damaged != r.ID && !goesForward(r)
}

// mayHoldRollback reports whether the alarm a may pause the rollback in progress.
func (v *View) mayHoldRollback(a tracking.RunAnalysis) bool {
	if !OperatorLeaves(&v.Run, v.Run.From) {
		return false
	}
	// Members on a bad release are no better off, unless the rollback would cost them data.
	return v.Run.Troubled != v.Run.ID || MainFinding(a.Evidence) == finding.Replica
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
