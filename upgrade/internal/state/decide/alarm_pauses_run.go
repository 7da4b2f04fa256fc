package decide

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// OverruleAlarms returns the run, which must not be in progress, with all its alarms overruled by the operator by. The
// leader removes such an alarm once the members no longer report its cause.
func (v *View) OverruleAlarms(by string) *runstate.Run {
	run := v.Draft()

	// Held on a run that is not paused marks its alarm as overruled.
	if run.Analyzed().Alarm != "" {
		run.Analysis.Held = true
		run.Wish = tracking.Go
		run.PausedBy = ""
		run.PausedAt = time.Time{}
	}

	run.Alarms = slices.Clone(run.Alarms)
	for i := range run.Alarms {
		run.Alarms[i].Held = true
	}

	run.Add(v.Now, "", "run.resumed", "the alarm was overruled"+By(by))
	return &run
}

// PausedForAlarm reports whether the run is paused by canary analysis, rather than by an operator or the update policy.
func (v *View) PausedForAlarm() bool {
	return v.Run.Status == tracking.Working && v.Run.Wish == tracking.Pause && v.Run.PausedBy == ByAnalysis
}

// alarmHolds reports whether a canary alarm forbids further restarts.
func (v *View) alarmHolds() bool {
	state := v.Run.Analyzed()
	if state.Alarm == "" || v.alarmOverruled() {
		return false
	}

	// The alarm does not hold if the version being replaced (From) can no longer read a fleet's shared data, because
	// the members that run it would stay out of service.
	if v.TooOldForData(v.Run.From) {
		return false
	}

	// A rollback may be the way out of a bad release, so only some alarms hold it.
	if v.Run.Kind == tracking.KindRollback && !v.mayHoldRollback(state) {
		return false
	}

	// A release that is no worse than the one it replaces may go on, because a dependency may be at fault.
	if isOnlyWorseThanLastGood(state.Evidence) {
		return false
	}

	// A single member's crashes can raise the alarm, but they hold the run only if enough members have crashed.
	if ofCrashes(state) {
		return v.crashesHoldRun(len(state.Degraded))
	}
	return true
}

// crashesHoldRun reports whether an alarm that lists the given number of crashed members holds the run. They must be a
// quarter of the upgraded members, or fill the alarm's list, in which case their true number is unknown.
func (v *View) crashesHoldRun(crashed int) bool {
	return crashed == MaxListed || limits.AlarmOneIn*crashed >= v.CountUpgraded(v.Members)
}

// alarmOverruled reports whether an operator has resumed the run in spite of a canary alarm: the alarm has paused the
// run before (Held), and that pause has been lifted. Cancelling the paused run does not count.
func (v *View) alarmOverruled() bool { return overruled(&v.Run) }

// overruled is like View.alarmOverruled, for any run.
func overruled(r *runstate.Run) bool { return r.Analyzed().Held && r.PausedBy != ByAnalysis }

// holdFinally returns the step that raises the alarm for a failure of member that cannot recover, even if an operator
// has overruled an earlier alarm. asLeader tells the leader's trial from the snapshot trial.
func (v *View) holdFinally(member string, asLeader bool, text string) Step {
	evidence := &tracking.Analysis{
		Run:     v.Run.Chain(),
		Member:  member,
		Version: v.RunVersion(),
		Verdict: tracking.VerdictDegraded,
		At:      v.Now,
		Leader:  asLeader,
		Final:   true,
		Text:    text,
	}

	state := withAccepted(v.Run.Analyzed(), v.alarmOverruled())
	state.Evidence = evidence
	state.Alarm = VerdictCount{First: evidence}.alarmText()
	state.AlarmAt = v.Now
	state.Degraded = []string{member}
	state.Held = false // so that the alarm pauses the run again

	run := v.Draft()
	run.Analysis = state
	run.Add(v.Now, "", "canary.alarm", state.Alarm)
	return writeRun(run)
}

// heldBefore reports whether holdFinally has raised the alarm of this run for that trial.
func (v *View) heldBefore(asLeader bool) bool {
	evidence := v.Run.Analyzed().Evidence
	return evidence != nil && evidence.Final && evidence.Leader == asLeader
}

// holdForAlarm returns the step that pauses the run for a canary alarm. It returns the zero Step if the next turn may
// be granted.
func (v *View) holdForAlarm() Step {
	if !v.alarmHolds() {
		return Step{}
	}

	// Held keeps the alarm from pausing the run again after an operator resumes.
	state := v.Run.Analyzed()
	state.Held = true

	run := v.Draft()
	run.Analysis = state
	run.Wish = tracking.Pause
	run.PausedBy = ByAnalysis
	run.PausedAt = v.Now
	run.Add(v.Now, "", "run.paused", "paused"+By(ByAnalysis)+": "+state.Alarm)
	return writeRun(run)
}
