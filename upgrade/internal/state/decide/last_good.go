package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A fix may be as broken as the release that it replaces. Run.LastGood therefore names the version before that release,
// which members keep besides the default rollback target.

// LastGood returns the version that members must keep because its successor has raised an alarm, or "".
func LastGood(r *runstate.Run) string {
	if !r.Committed.IsZero() || r.LastGood == ranLast(r) {
		return ""
	}
	return r.LastGood
}

// lastGoodArchive returns a fleet's archive of the last good version, or the zero Archive.
func lastGoodArchive(r *runstate.Run) runstate.Archive {
	if a := r.Fleet.LastGood; a.Version == LastGood(r) {
		return a
	}
	return runstate.Archive{}
}

// ranLast returns the last version that ran on all members, or "" if none is known.
func ranLast(r *runstate.Run) string { return Before(r.Ran, "") }

// KeepLastGood makes members keep the last good binary if run is an upgrade that replaces a release under an alarm. It
// records that release in run.Unhealthy, and the version before it in run.LastGood. It reports whether run has changed.
func KeepLastGood(run *runstate.Run, alarms []api.Alarm) bool {
	replaced := ranLast(run)
	if run.Kind == tracking.KindRollback || !situation.AlarmOn(alarms, replaced) {
		return false
	}

	alreadyNoted := replaced == run.Unhealthy
	reinstalls := replaced == run.Archive.Version
	if alreadyNoted || reinstalls {
		return false
	}

	// The candidate for the last good version is the one that ran before the replaced release.
	candidate := Before(run.Ran, replaced)
	if candidate == "" || slices.Contains(run.Rejected, candidate) {
		return false
	}

	// The candidate is good unless an earlier upgrade has recorded it as unhealthy. In that case LastGood keeps naming
	// the version before the first unhealthy release.
	if candidate != run.Unhealthy {
		run.LastGood = candidate
	}
	run.Unhealthy = replaced
	return true
}

// carryLastGood copies the last good version to next, the run that replaces the current one.
func (v *View) carryLastGood(next *runstate.Run) {
	old := &v.Run
	if next.LastGood != "" || !old.Committed.IsZero() {
		return
	}

	next.LastGood = LastGood(old)
	if next.Unhealthy == "" {
		next.Unhealthy = old.Unhealthy
	}
	if next.LastGood != "" {
		return
	}

	if leftGoodReleaseForAlarmedOne(old) {
		next.LastGood = old.From
		next.Unhealthy = old.Archive.Version
	}
}

// leftGoodReleaseForAlarmedOne reports whether run is an operator's finished rollback from a release that ran on all
// members, and had neither failed nor raised an alarm, to a version that now has an alarm. The release that it left is
// then the last good one.
func leftGoodReleaseForAlarmedOne(run *runstate.Run) bool {
	if !Succeeded(run) || !OperatorLeaves(run, run.From) || !slices.Contains(run.Ran, run.From) {
		return false
	}
	return !LeavesTroubledRelease(run) && Alarmed(run, run.Archive.Version)
}

// updateLastGood returns the leader's step that sets or clears Run.LastGood, or the zero Step.
func (v *View) updateLastGood() Step {
	// The release that is being replaced may raise its alarm only during the run.
	if v.Run.Status == tracking.Working && len(v.Run.Alarms) > 0 {
		run := v.draftKeepingWait()
		changed := KeepLastGood(run, RunAlarms(run))
		if changed {
			return writeRun(*run)
		}
	}

	if LastGood(&v.Run) == "" || !v.provedHealthy() {
		return Step{}
	}

	run := v.Draft()
	run.Add(v.Now, "", "run.note", v.RunVersion()+" is healthy, so "+run.LastGood+" is no longer kept")
	run.LastGood = ""
	return writeRun(run)
}

// provedHealthy reports whether the release of this run has ended its observation on all members without an alarm.
func (v *View) provedHealthy() bool {
	run := &v.Run
	if !Succeeded(run) || !HasAnalysis(run) {
		return false
	}

	release := ranLast(run)
	hadAlarm := len(storedAlarms(run)) > 0 || run.Analyzed().Held
	if hadAlarm || release == run.Unhealthy {
		return false
	}

	hadClients := false
	for _, id := range v.participantIDs() {
		report := v.Reports[id]

		// A member reports its current boot ID in Observed while its binary is on trial or observed.
		stillObserved := report.Observed == report.Boot
		if stillObserved || !v.Healthy(id) || v.RunningVersion(id) != release {
			return false
		}
		if result := v.AnalysisOf(id); result != nil && result.Before.Requests > 0 {
			hadClients = true
		}
	}

	count := v.CountVerdicts(v.AnalysisOf)
	if len(count.Degraded) > 0 {
		return false
	}

	// If the previous version had clients, the release must have been judged on at least one member.
	return !hadClients || count.judged > 0
}

// ObservedBoot returns the value of Report.Observed for the local member: the ID of its process while its binary is on
// trial or observed, and otherwise "".
func (v *View) ObservedBoot() string {
	if LastGood(&v.Run) == "" {
		return "" // the leader needs the value only to decide when to drop the last good version
	}
	if v.Local.OnTrial || v.Local.Observed {
		return v.Boot
	}
	return ""
}

// keptLastGood returns the last good version if a rollback can name it, and otherwise "".
func (v *View) keptLastGood() string {
	good := LastGood(&v.Run)
	canRestore := func(id string) bool { return v.mayRollBack(id, good, v.Irreversible(id)) }
	if good == "" || !v.anyMember(canRestore) {
		return ""
	}
	return good
}
