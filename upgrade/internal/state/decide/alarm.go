package decide

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file raises the alarm of canary analysis; alarm_ends.go, alarm_pauses_run.go and alarm_of_earlier_release.go
// have the rest. The coordinator keeps the evidence and the alarm in the run,
// even after the run has ended. During an alarm, it revokes the turns that have no permission to restart, and pauses
// the run instead of granting the next turn. Once an operator has resumed the run, it does so only for another
// finding. When another run replaces this one, the alarm moves to Run.Alarms, where it holds nothing.

// warrantsAlarm reports whether the new version performs badly enough to raise the canary alarm, which pauses an
// upgrade: it is degraded on the leader or by crashes, or on at least a quarter of the members with a verdict.
func (c VerdictCount) warrantsAlarm() bool {
	if c.leader {
		return true
	}
	if len(c.Degraded) == 0 {
		return false
	}
	if c.First != nil && c.First.Crashes > 0 {
		return true
	}

	// A single slow member is not enough, because a large fleet nearly always has one.
	return limits.AlarmOneIn*len(c.Degraded) >= c.judged
}

// alarmText describes the first degraded member, and how many members are degraded.
func (c VerdictCount) alarmText() string {
	text := fmt.Sprintf("on %s, %s %s", c.First.Member, c.First.Version, c.First.Text)
	if c.judged > 1 {
		text += fmt.Sprintf("; %d of %d judged members are degraded", len(c.Degraded), c.judged)
	}
	return text
}

// updateAnalysis returns the leader's step that updates the run from the members' canary verdicts, even after the run
// has ended. It raises or ends alarms, and chooses the evidence: the one member's result that operators are shown. The
// step does nothing if nothing has changed.
func (v *View) updateAnalysis() Step {
	if !v.Leads() {
		return Step{}
	}

	if step := v.updateLastGood(); step.Do != ActNothing {
		return step
	}
	if step := v.updateEarlierAlarms(); step.Do != ActNothing {
		return step
	}
	if step := v.updateOwnAlarm(); step.Do != ActNothing {
		return step
	}

	// A verdict counts only once its member is healthy, which nothing announces.
	if slices.ContainsFunc(v.Members, v.hasUncountedFinding) {
		return Step{Wait: 2 * time.Second}
	}

	// An alarm about crashes can end without a report, so look again later.
	if slices.ContainsFunc(storedAlarms(&v.Run), ofCrashes) {
		return Step{Wait: time.Minute}
	}
	return Step{}
}

// hasUncountedFinding reports whether m has reported a bad verdict that is ignored while m is unhealthy.
func (v *View) hasUncountedFinding(m cluster.Member) bool {
	result := analysisIn(v.Reports[string(m.ID)])
	if result == nil || v.isHealthy(m) {
		return false
	}
	return result.Verdict == tracking.VerdictDegraded || result.Verdict == tracking.VerdictFailed
}

// updateOwnAlarm returns the step that raises, updates or ends the canary alarm for the release of the current run, or
// the zero Step. The step also resumes a run that the alarm has paused, if the alarm no longer holds it.
func (v *View) updateOwnAlarm() Step {
	if v.Run.Started.IsZero() {
		return Step{}
	}

	previous := v.Run.Analyzed()
	runOver := v.Run.Status != tracking.Working
	updated, run := v.nextAlarm(previous, v.AnalysisOf, v.alarmOverruled(), runOver)
	if run == nil { // nothing has changed
		return Step{}
	}

	// The alarm stops holding the run when it ends, or when the release is no worse than the one that it replaces.
	ended := previous.Alarm != "" && updated.Alarm == ""
	resumes := v.PausedForAlarm() && (ended || isOnlyWorseThanLastGood(updated.Evidence))

	if ended || resumes {
		// The alarm no longer holds the run. Held stays set only to record that an operator has overruled the alarm.
		updated.Held = operatorLiftedAlarmPause(previous, run)
	}
	if resumes {
		v.liftAlarmPause(run)
	}

	run.Analysis = updated
	return writeRun(*run)
}

// operatorLiftedAlarmPause reports whether alarm has paused run (Held), and an operator has since resumed it. Held may
// stay set only then: on a run that is not paused, it means that the operator has overruled the alarm.
func operatorLiftedAlarmPause(alarm runstate.RunAnalysis, run *runstate.Run) bool {
	return alarm.Held && run.Wish != tracking.Pause
}

// liftAlarmPause resumes run, a draft, in the name of canary analysis.
func (v *View) liftAlarmPause(run *runstate.Run) {
	run.Wish = tracking.Go
	run.PausedBy = ""
	run.PausedAt = time.Time{}
	run.Add(v.Now, "", "run.resumed", "resumed"+By(ByAnalysis))
}

// ofCrashes reports whether crashes are the evidence for the alarm a.
func ofCrashes(a runstate.RunAnalysis) bool { return a.Evidence != nil && a.Evidence.Crashes > 0 }

// nextAlarm applies the members' verdicts to previous, the stored analysis of a release. It raises or ends the alarm,
// or updates the evidence.
//
// overruled means that an operator has overruled the alarm. runOver means that the release's run is not in progress.
//
// It returns the new analysis, and a draft of the run with any transcript line. The draft is nil if nothing has
// changed.
func (v *View) nextAlarm(
	previous runstate.RunAnalysis, verdict Verdicts, overruled, runOver bool,
) (runstate.RunAnalysis, *runstate.Run) {
	updated := withAccepted(previous, overruled)
	count, hasNewFinding := v.countForAlarm(updated, verdict)

	// Raise an alarm if there is none yet. Raise another if an operator has overruled the last one, and the members now
	// report a finding that the operator has not accepted.
	firstAlarm := previous.Alarm == "" && count.warrantsAlarm()
	anotherAlarm := overruled && hasNewFinding
	if firstAlarm || anotherAlarm {
		// An operator's acceptance of some findings lapses when the run ends.
		lapsed := runOver && acceptedOnlyDuringRun(count.First)

		// Held keeps the alarm from pausing the run again. A new finding or a lapsed acceptance clears it.
		updated.Held = previous.Held && !hasNewFinding && !lapsed
		return v.raiseAlarm(updated, count)
	}

	endReason := v.whyAlarmEnds(previous, count, verdict, overruled, runOver)
	changed := refreshAnalysis(&updated, count, verdict, hasNewFinding, endReason)
	switch {
	case endReason != "":
		return v.endAlarm(updated, endReason)
	case changed:
		return updated, v.draftKeepingWait()
	}
	return previous, nil
}

// acceptedOnlyDuringRun reports whether an operator's acceptance of the finding in evidence lapses when the run ends.
// That is so for crashes, and for any other verdict that has no key by which to recognize it later.
func acceptedOnlyDuringRun(evidence *tracking.Analysis) bool {
	return MainFinding(evidence) == ""
}

// refreshAnalysis updates the degraded members and the evidence in state, and reports whether either has changed.
//
// count summarizes the members' verdicts. hasNewFinding means that count covers findings that no operator has accepted.
// endReason is set if the alarm is about to end.
func refreshAnalysis(
	state *runstate.RunAnalysis, count VerdictCount, verdict Verdicts, hasNewFinding bool, endReason string,
) (changed bool) {
	// An active alarm gains the newly degraded members.
	if state.Alarm != "" {
		degraded := addDegraded(state.Degraded, count.Degraded)
		changed = len(degraded) > len(state.Degraded)
		state.Degraded = degraded
	}

	// Choose a replacement for the stored evidence. The candidate is count.First, the result that the count has picked.
	alarmContinues := state.Alarm != "" && endReason == ""
	replacement := newerEvidence(state.Evidence, count.First, verdict, alarmContinues)

	// New findings must get into the stored evidence. The status shows them, but an operator who overrules the alarm
	// accepts only the stored ones.
	if hasNewFinding && replacesFindings(count.First, state.Evidence) {
		replacement = count.First
	}
	if replacement == nil {
		return changed
	}
	state.Evidence = withoutSeries(replacement)
	return true
}

// raiseAlarm returns state with an alarm for the degraded members in count, and a draft of the run that reports it.
func (v *View) raiseAlarm(state runstate.RunAnalysis, count VerdictCount) (runstate.RunAnalysis, *runstate.Run) {
	state.Alarm = count.alarmText()
	state.AlarmAt = v.Now
	state.Evidence = withoutSeries(count.First)
	state.Degraded = addDegraded(nil, count.Degraded)

	run := v.draftKeepingWait()
	run.Add(v.Now, "", "canary.alarm", state.Alarm)
	return state, run
}

// draftKeepingWait returns a draft of the run for a change that leaves its wait reason as it is.
func (v *View) draftKeepingWait() *runstate.Run {
	r := v.Draft()
	r.Waiting = v.Run.Waiting
	return &r
}

// addDegraded returns listed with the members in more, up to MaxListed.
func addDegraded(listed, more []string) []string {
	for _, id := range more {
		if len(listed) < MaxListed && !slices.Contains(listed, id) {
			listed = append(slices.Clip(listed), id)
		}
	}
	return listed
}

// newerEvidence returns the canary result that replaces shown, the one that operators see now, or nil if shown stays.
// candidate is the result that CountVerdicts has picked among the current verdicts. Either may be nil.
func newerEvidence(shown, candidate *tracking.Analysis, verdict Verdicts, alarmContinues bool) *tracking.Analysis {
	if shown == nil {
		return candidate
	}
	if candidate != nil {
		if betterEvidence(candidate, shown) || candidate.Crashes > shown.Crashes {
			return candidate
		}
	}

	return newerVerdictOfShownMember(shown, verdict, alarmContinues)
}

// newerVerdictOfShownMember returns the latest result of the member whose result operators see now (shown), if it
// should replace that one. Otherwise it returns nil.
func newerVerdictOfShownMember(shown *tracking.Analysis, verdict Verdicts, alarmContinues bool) *tracking.Analysis {
	latest := verdict(shown.Member)
	if latest == nil || !supersedes(latest.Verdict, shown.Verdict) {
		return nil
	}

	// While an alarm continues, only a failure replaces the result that explains it.
	if alarmContinues && latest.Verdict != tracking.VerdictFailed {
		return nil
	}
	return latest
}

// replacesFindings reports whether the degraded result must replace the evidence shown, which may be nil, because their
// findings differ.
func replacesFindings(result, shown *tracking.Analysis) bool {
	if shown == nil {
		return !result.Final
	}

	// A failure stays, because it explains a rollback. So does a verdict that cannot recover.
	if shown.Verdict == tracking.VerdictFailed || shown.Final {
		return false
	}

	nowAsLeader := result.Leader && !shown.Leader
	return nowAsLeader || shown.LastGood != result.LastGood || !slices.Equal(shown.Findings, result.Findings)
}

// replacing reports whether the run is replacing version, which members run again if their trials fail.
func (v *View) replacing(version string) bool {
	onTrial := v.Run.Status == tracking.Working || v.anyMember(v.OnTrial)
	return v.Run.From == version && onTrial
}

// inUse reports whether a member runs version, or new members of a fleet would install it.
func (v *View) inUse(version string) bool {
	if v.Rules().isTarget(version) {
		return true
	}
	return v.anyMember(func(id string) bool { return v.RunningVersion(id) == version })
}

// supersedes reports whether a member's new canary verdict replaces its old one in the result that the run keeps for
// operators.
func supersedes(verdict, old string) bool {
	if verdict == old || verdict == tracking.VerdictPending {
		return false
	}

	// "Not judged" does not replace a pass, because a member has no traffic right after a restart.
	if verdict == tracking.VerdictNotJudged {
		return old != tracking.VerdictPassed
	}
	return true
}
