package decide

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// VersionOf returns the version that the alarm a is about.
func VersionOf(a tracking.RunAnalysis) string {
	return cmp.Or(a.Evidence, &tracking.Analysis{}).Version
}

// storedAlarms returns the alarms in r, its own first. Held is set in those that an operator has overruled.
func storedAlarms(r *tracking.Run) []tracking.RunAnalysis {
	if own := r.Analyzed(); own.Alarm != "" {
		own.Held = overruled(r)
		return append([]tracking.RunAnalysis{own}, r.Alarms...)
	}
	return r.Alarms
}

// Overruled reports whether an operator has ended any alarm for version, by a resume or a commit.
func Overruled(r *tracking.Run, version string) bool {
	stored := slices.ContainsFunc(storedAlarms(r), func(a tracking.RunAnalysis) bool { return VersionOf(a) == version })
	return !r.Committed.IsZero() || stored && !Alarmed(r, version)
}

// Alarmed reports whether r has an alarm for version that no operator has ended.
func Alarmed(r *tracking.Run, version string) bool { return situation.AlarmOn(RunAlarms(r), version) }

// RunAlarms returns the alarms in r that no operator has ended, one for each version.
func RunAlarms(r *tracking.Run) (all []api.Alarm) {
	for _, a := range storedAlarms(r) {
		if !a.Held && r.Committed.IsZero() && !situation.AlarmOn(all, VersionOf(a)) {
			all = append(all, api.Alarm{Source: situation.AlarmCanary, Version: VersionOf(a), Text: a.Alarm})
		}
	}
	return all
}

// WithDueAlarms returns v with the alarms that the leader's next steps would raise or update. A leader that keeps
// crashing, or cannot write the record, may never take them. A run in progress is left as it is: its status is not "ok"
// anyway, and its alarm comes with a hold.
func (v *View) WithDueAlarms() *View {
	if v.Run.Status == tracking.Working {
		return v
	}

	due := *v
	for _, update := range []func() Step{due.updateEarlierAlarms, due.updateOwnAlarm} {
		s := update()
		alarms := len(RunAlarms(&s.Run))
		raisesOrUpdates := alarms > 0 && alarms >= len(RunAlarms(&due.Run))
		if raisesOrUpdates {
			due.Run = s.Run
		}
	}
	return &due
}

// Alarms returns all alarms of the cluster: those of releases that are in use, and those of its members. answers holds
// the reports of the members that were asked. It needs the reports of the record.
func (v *View) Alarms(answers map[string]api.PeerReport) (all []api.Alarm) {
	v = v.WithDueAlarms()
	for _, a := range RunAlarms(&v.Run) {
		t, _ := v.countForAlarm(acceptedOf(&v.Run, a.Version), v.verdictsOn(a.Version))
		if t.warrantsAlarm() { // the stored text has older counts
			a.Text = t.alarmText()
		}
		if v.inUse(a.Version) || v.Run.Status == tracking.Working && a.Version == v.RunVersion() {
			all = append(all, a)
		}
	}
	for _, m := range v.Members {
		id := string(m.ID)
		r, asked := answers[id]
		if !asked && UnderWay(&v.Run) {
			r = api.PeerReport{Member: id, Version: v.runningVersion(id), Damaged: v.standing(id).Damaged}
		}
		all = append(all, situation.MemberAlarms(&r)...)
	}
	return all
}

// CheckAlarms returns a pre-upgrade warning if there are alarms, because the next upgrade changes the default
// rollback target. Otherwise it returns nil.
func (v *View) CheckAlarms(alarms []api.Alarm) []api.Check {
	if len(alarms) == 0 {
		return nil
	}
	title := "Canary analysis has raised an alarm"
	if a := alarms[0]; a.Source != situation.AlarmCanary { // that text may quote an error of the application
		title = a.Member + " has a " + a.Source + " alarm"
	} else {
		title += ": " + strings.TrimSuffix(a.Text, ".")
	}
	return []api.Check{{
		ID: api.CheckAlarm, Member: v.Self, Severity: api.Warning, Skippable: true, Result: api.Fail, At: v.Now,
		Title: title + ".", Why: "after the next upgrade, only rollback --to reaches the version before that release",
		Fix: api.Fix{Text: "run status for the evidence; then roll back, or install a release that fixes it"},
	}}
}
