package decide

import (
	"cmp"
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A fix may be as broken as the release that it replaces. Run.LastGood therefore names the version before that release,
// which members keep besides the default rollback target.

// LastGood returns the version that members must keep because its successor has raised an alarm, or "".
func LastGood(r *tracking.Run) string {
	if !r.Committed.IsZero() || r.LastGood == ranLast(r) {
		return ""
	}
	return r.LastGood
}

// lastGoodArchive returns a fleet's archive of that version, or the zero Archive.
func lastGoodArchive(r *tracking.Run) tracking.Archive {
	if a := r.Fleet.LastGood; a.Version == LastGood(r) {
		return a
	}
	return tracking.Archive{}
}

// ranLast returns the last version that ran on all members, or "" if none is known.
func ranLast(r *tracking.Run) string { return Before(r.Ran, "") }

// KeepLastGood notes the last good version in the upgrade r, if one of alarms is about the release that r replaces. It
// reports whether that has changed r.
func KeepLastGood(r *tracking.Run, alarms []api.Alarm) bool {
	replaced := ranLast(r)
	isNews := replaced != r.Unhealthy && replaced != r.Archive.Version
	if r.Kind == tracking.KindRollback || !isNews || !situation.AlarmOn(alarms, replaced) {
		return false
	}

	before := Before(r.Ran, replaced)
	if before == "" || slices.Contains(r.Rejected, before) {
		return false
	}
	if before != r.Unhealthy {
		r.LastGood = before
	}
	r.Unhealthy = replaced
	return true
}

// carryLastGood copies the last good version to next, the run that replaces the current one.
func (v *View) carryLastGood(next *tracking.Run) {
	old := &v.Run
	if next.LastGood != "" || !old.Committed.IsZero() {
		return
	}
	next.LastGood = LastGood(old)
	next.Unhealthy = cmp.Or(next.Unhealthy, old.Unhealthy)

	// If the target of a rollback turns out to be bad, the release that it has replaced may be the last that worked.
	leftGoodRelease := finished(old) && OperatorLeaves(old, old.From) && old.Troubled != old.ID
	if next.LastGood == "" && leftGoodRelease && Alarmed(old, old.Archive.Version) {
		next.LastGood = old.From
		next.Unhealthy = old.Archive.Version
	}
}

// updateLastGood returns the leader's step that sets or clears Run.LastGood, or the zero Step.
func (v *View) updateLastGood() Step {
	if v.Run.Status == tracking.Working && len(v.Run.Alarms) > 0 {
		if r := v.draftKeepingWait(); KeepLastGood(r, RunAlarms(r)) {
			return writeRun(*r)
		}
	}
	if LastGood(&v.Run) == "" || !v.provedHealthy() {
		return Step{}
	}

	r := v.Draft()
	r.Add(v.Now, "", "run.note", v.RunVersion()+" is healthy, so "+r.LastGood+" is no longer kept")
	r.LastGood = ""
	return writeRun(r)
}

// provedHealthy reports whether the release of this run has ended its observation on all members without an alarm. If its
// predecessor had clients, it must also have served them.
func (v *View) provedHealthy() bool {
	r := &v.Run
	hadAlarm := len(storedAlarms(r)) > 0 || r.Analyzed().Held
	if !finished(r) || !HasAnalysis(r) || hadAlarm || ranLast(r) == r.Unhealthy {
		return false
	}

	hadClients := false
	for _, id := range v.participantIDs() {
		report := v.Reports[id]
		if !v.Healthy(id) || report.Observed == report.Boot || v.runningVersion(id) != ranLast(r) {
			return false
		}
		if a := v.analysisOf(id); a != nil && a.Before.Requests > 0 {
			hadClients = true
		}
	}

	count := v.countVerdicts(v.analysisOf)
	return len(count.degraded) == 0 && (count.judged > 0 || !hadClients)
}

// ObservedBoot returns the value of Report.Observed for the local member.
func (v *View) ObservedBoot() string {
	if LastGood(&v.Run) != "" && (v.Local.OnTrial || v.Local.Observed) {
		return v.Boot
	}
	return ""
}

// keptLastGood returns the last good version if a rollback can name it, and otherwise "".
func (v *View) keptLastGood() string {
	good := LastGood(&v.Run)
	able := func(id string) bool { return v.mayRollBack(id, good, v.irreversible(id)) }
	if good == "" || !v.anyMember(able) {
		return ""
	}
	return good
}
