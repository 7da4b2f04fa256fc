package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// VersionOf returns the version that the alarm a is about.
func VersionOf(a runstate.RunAnalysis) string {
	if a.Evidence == nil {
		return ""
	}
	return a.Evidence.Version
}

// storedAlarms returns the alarms in r, its own first. Held is set in those that an operator has overruled.
func storedAlarms(r *runstate.Run) []runstate.RunAnalysis {
	if own := r.Analyzed(); own.Alarm != "" {
		own.Held = overruled(r)
		return append([]runstate.RunAnalysis{own}, r.Alarms...)
	}
	return r.Alarms
}

// Overruled reports whether an operator has ended any alarm for version, by a resume or a commit.
func Overruled(run *runstate.Run, version string) bool {
	if !run.Committed.IsZero() {
		return true
	}

	aboutVersion := func(a runstate.RunAnalysis) bool { return VersionOf(a) == version }
	return slices.ContainsFunc(storedAlarms(run), aboutVersion) && !Alarmed(run, version)
}

// Alarmed reports whether r has an alarm for version that no operator has ended.
func Alarmed(r *runstate.Run, version string) bool { return situation.AlarmOn(RunAlarms(r), version) }

// RunAlarms returns the alarms in run that no operator has ended, one for each version.
func RunAlarms(run *runstate.Run) []api.Alarm {
	if !run.Committed.IsZero() {
		return nil
	}

	var alarms []api.Alarm
	for _, stored := range storedAlarms(run) {
		version := VersionOf(stored)
		if stored.Held || situation.AlarmOn(alarms, version) {
			continue
		}
		alarms = append(alarms, api.Alarm{Source: situation.AlarmCanary, Version: version, Text: stored.Alarm})
	}
	return alarms
}

// WithDueAlarms returns v with the alarms that the leader's next steps would raise or update. A leader that keeps
// crashing, or cannot write the record, may never take them. A run in progress is left as it is: its status is not "ok"
// anyway, and its alarm comes with a hold.
func (v *View) WithDueAlarms() *View {
	if v.Run.Status == tracking.Working {
		return v
	}

	// The updates are bound to due, so the second sees the result of the first.
	due := *v
	for _, update := range []func() Step{due.updateEarlierAlarms, due.updateOwnAlarm} {
		step := update()

		// Ignore a step that changes nothing, whose run is zero, and one that ends an alarm.
		alarms := len(RunAlarms(&step.Run))
		if alarms > 0 && alarms >= len(RunAlarms(&due.Run)) {
			due.Run = step.Run
		}
	}
	return &due
}

// Alarms returns all alarms of the cluster: those of releases that are in use, and those of its members. answers holds
// the reports of the members that were asked. It needs the reports of the record.
func (v *View) Alarms(answers map[string]peerapi.Report) []api.Alarm {
	v = v.WithDueAlarms()
	return append(v.alarmsOfReleasesInUse(), v.alarmsOfMembers(answers)...)
}

// alarmsOfReleasesInUse returns the canary alarms of the releases that are in use, or are being installed.
func (v *View) alarmsOfReleasesInUse() []api.Alarm {
	var alarms []api.Alarm
	for _, alarm := range RunAlarms(&v.Run) {
		beingInstalled := v.Run.Status == tracking.Working && alarm.Version == v.RunVersion()
		if !beingInstalled && !v.inUse(alarm.Version) {
			continue
		}

		// Refresh the text, whose member counts date from when the alarm was raised.
		accepted := acceptedOf(&v.Run, alarm.Version)
		count, _ := v.countForAlarm(accepted, v.VerdictsOn(alarm.Version))
		if count.warrantsAlarm() {
			alarm.Text = count.alarmText()
		}
		alarms = append(alarms, alarm)
	}
	return alarms
}

// alarmsOfMembers returns the members' own alarms. answers holds the reports of the members that were asked.
func (v *View) alarmsOfMembers(answers map[string]peerapi.Report) []api.Alarm {
	var alarms []api.Alarm
	for _, member := range v.Members {
		id := string(member.ID)
		report, asked := answers[id]
		if !asked && UnderWay(&v.Run) { // fall back to its report in the record
			report = peerapi.Report{Member: id, Version: v.RunningVersion(id), Damaged: v.Standing(id).Damaged}
		}
		alarms = append(alarms, situation.MemberAlarms(&report)...)
	}
	return alarms
}
