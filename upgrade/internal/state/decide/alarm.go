package decide

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// This file raises and ends the alarm of canary analysis. The coordinator keeps the evidence and the alarm in the run,
// even after the run has ended. During an alarm, it revokes the turns that have no permission to restart, and pauses
// the run instead of granting the next turn. Once an operator has resumed the run, it does neither again.

// LineAlarmEnded is the type of the transcript line that explains why an alarm has ended.
const LineAlarmEnded = "canary.cleared"

// warrantsAlarm reports whether the new version performs badly enough to raise the canary alarm, which pauses an
// upgrade: it is degraded on the leader, or on at least a quarter of the members with a verdict. A single member is not
// enough, because a large fleet nearly always has a degraded one.
func (t verdictCount) warrantsAlarm() bool {
	return t.leader || len(t.degraded) > 0 && 4*len(t.degraded) >= t.judged
}

// alarmText describes the first degraded member, and how many members are degraded.
func (t verdictCount) alarmText() string {
	text := fmt.Sprintf("on %s, %s %s", t.first.Member, t.first.Version, t.first.Text)
	if t.judged > 1 {
		text += fmt.Sprintf("; %d of %d judged members are degraded", len(t.degraded), t.judged)
	}
	return text
}

// updateAnalysis returns the leader's step that updates the run from the members' canary verdicts, even after the run
// has ended. It raises or ends the alarm that pauses the upgrade, and chooses the evidence: the one member's result
// that operators are shown. It returns the zero Step if nothing has changed.
func (v *View) updateAnalysis() Step {
	if v.Run.Kind == tracking.KindRollback || v.Run.Started.IsZero() || !v.Leads() {
		return Step{}
	}
	was, t := v.Run.Analyzed(), v.countVerdicts()
	var latest *tracking.Analysis // the current result of the member that supplied the evidence
	if was.Evidence != nil {
		latest = v.analysisOf(was.Evidence.Member)
	}
	raises, ends := was.Alarm == "" && t.warrantsAlarm(), v.whyAlarmEnds(t)
	next := was
	if raises { // resuming a run does not overrule an alarm that is raised after the run has ended
		next.Degraded, next.Held = nil, was.Held && v.Run.Status == tracking.Working
	}
	for _, id := range t.degraded {
		if (raises || was.Alarm != "") && len(next.Degraded) < maxListed && !slices.Contains(next.Degraded, id) {
			next.Degraded = append(slices.Clip(next.Degraded), id)
		}
	}
	switch {
	case raises, t.first != nil && betterEvidence(t.first, was.Evidence):
		next.Evidence = withoutSeries(t.first)
	case latest != nil && supersedes(latest.Verdict, was.Evidence.Verdict) &&
		(was.Alarm == "" || ends != "" || latest.Verdict == tracking.VerdictFailed):
		next.Evidence = withoutSeries(latest)
	case ends == "" && len(next.Degraded) == len(was.Degraded):
		return Step{}
	}
	r := v.Draft()
	r.Waiting = v.Run.Waiting
	switch {
	case raises:
		next.Alarm, next.AlarmAt = t.alarmText(), v.Now
		r.Add(v.Now, "", "canary.alarm", next.Alarm)
	case ends != "":
		next.Alarm, next.AlarmAt, next.Degraded, next.Held = "", time.Time{}, nil, was.Held && r.Wish != tracking.Pause
		r.Add(v.Now, "", LineAlarmEnded, alarmEnded+ends)
		if v.pausedForAlarm() {
			r.Wish, r.PausedBy, r.PausedAt = tracking.Go, "", time.Time{}
			r.Add(v.Now, "", "run.resumed", "resumed"+By(ByAnalysis))
		}
	}
	r.Analysis = next
	return writeRun(r)
}

const alarmEnded = "the alarm of the canary analysis has ended: "

// whyAlarmEnds returns the reason to end the run's canary alarm now, or "" if there is no alarm or it continues.
//
// A degraded member counts as degraded until it reports a better verdict, because the release may have killed it, and
// its replacement is not judged. An alarm about a leader recovers only when a member has passed as the leader.
func (v *View) whyAlarmEnds(t verdictCount) string {
	a, over := v.Run.Analyzed(), v.Run.Status != tracking.Working
	if a.Alarm == "" || t.warrantsAlarm() || a.Evidence == nil {
		return ""
	}
	degraded := a.Degraded
	if len(degraded) == 0 { // an older library version raised the alarm
		degraded = []string{a.Evidence.Member}
	}
	leader := v.analysisOf(v.Self)
	unknown := a.Evidence.Leader && (leader == nil || !leader.Leader || leader.Verdict != tracking.VerdictPassed)
	for _, id := range degraded {
		if now := v.analysisOf(id); now == nil || now.Verdict == tracking.VerdictFailed {
			t.degraded, t.judged = append(t.degraded, id), t.judged+1
			unknown = unknown || len(degraded) == maxListed // more may be missing than are listed
		}
	}
	version := a.Evidence.Version
	switch {
	case !v.Run.Committed.IsZero():
		return version + " was committed"
	case over && v.alarmOverruled():
		return "an operator has overruled it"
	case over && !v.inUse(version):
		return "no member runs " + version + " any more"
	case t.warrantsAlarm(), unknown:
		return ""
	}
	return version + " has recovered"
}

// inUse reports whether a member runs version, or new members of a fleet would install it.
func (v *View) inUse(version string) bool {
	return v.Fleet && v.Run.Fleet.Target.Version == version ||
		v.anyMember(func(id string) bool { return v.runningVersion(id) == version })
}

// CarryAlarm carries the canary alarm over to next, the run that replaces the current one, if next is a retry. It
// clears Held, so that the alarm can pause the retry even if an operator had overruled it. For any other run, it adds a
// transcript line that the alarm has ended.
func (v *View) CarryAlarm(next *tracking.Run) {
	switch a := v.Run.Analyzed(); {
	case a.Alarm == "" || next.ID == v.Run.ID:
	case next.RetryOf == v.Run.ID:
		a.Of, a.Held, a.Deferred = next.ID, false, nil
		next.Analysis = a
	case next.Kind == tracking.KindRollback:
		next.Add(v.Now, "", LineAlarmEnded, alarmEnded+v.Run.Archive.Version+" is being rolled back")
	default:
		next.Add(v.Now, "", LineAlarmEnded, alarmEnded+"another run has replaced that of "+v.Run.Archive.Version)
	}
}

// OverruleAlarm returns the run with its canary alarm overruled by the operator by. It returns nil if the run has no
// alarm, is still in progress, or was cancelled. Analysis.Held on a run that is not paused marks the alarm as
// overruled, and the leader then ends it.
func (v *View) OverruleAlarm(by string) *tracking.Run {
	a := v.Run.Analyzed()
	if a.Alarm == "" || v.Run.Status == tracking.Working || v.Run.Wish == tracking.Cancel {
		return nil
	}
	r := v.Draft()
	r.Analysis.Held, r.Wish, r.PausedBy, r.PausedAt = true, tracking.Go, "", time.Time{}
	r.Add(v.Now, "", "run.resumed", "the alarm of the canary analysis was overruled"+By(by))
	return &r
}

// supersedes reports whether a member's new canary verdict replaces its old one in the result that the run keeps for
// operators. A pending verdict never does. "Not judged" does not replace a pass, because a member has no traffic right
// after a restart.
func supersedes(verdict, old string) bool {
	return verdict != old && verdict != tracking.VerdictPending &&
		(verdict != tracking.VerdictNotJudged || old != tracking.VerdictPassed)
}

// pausedForAlarm reports whether the run is paused by canary analysis, rather than by an operator or the update policy.
func (v *View) pausedForAlarm() bool {
	return v.Run.Status == tracking.Working && v.Run.Wish == tracking.Pause && v.Run.PausedBy == ByAnalysis
}

// alarmHolds reports whether a canary alarm forbids further restarts. It does not in a fleet whose shared data the old
// version can no longer read, because the remaining members would stay out of service.
func (v *View) alarmHolds() bool {
	return v.Run.Analyzed().Alarm != "" && !v.alarmOverruled() && !v.tooOld(v.Run.From)
}

// alarmOverruled reports whether an operator has resumed the run in spite of a canary alarm: the alarm has paused the
// run before (Held), and that pause has been lifted. Cancelling the paused run does not count.
func (v *View) alarmOverruled() bool { return v.Run.Analyzed().Held && v.Run.PausedBy != ByAnalysis }

// holdForAlarm returns the step that pauses the run for a canary alarm, and sets Analysis.Held so that the alarm does
// not pause it again after an operator resumes. It returns the zero Step if the next turn may be granted.
func (v *View) holdForAlarm() Step {
	if !v.alarmHolds() {
		return Step{}
	}
	r, a := v.Draft(), v.Run.Analyzed()
	a.Held = true
	r.Analysis, r.Wish, r.PausedBy, r.PausedAt = a, tracking.Pause, ByAnalysis, v.Now
	r.Add(v.Now, "", "run.paused", "paused"+By(ByAnalysis)+": "+a.Alarm)
	return writeRun(r)
}

// CheckAlarm returns a pre-upgrade warning if canary analysis has found the last release degraded, because the next
// upgrade deletes the binary to roll back to. Otherwise it returns nil.
func (v *View) CheckAlarm() []api.Check {
	a := v.Run.Analyzed()
	if a.Alarm == "" {
		return nil
	}
	return []api.Check{{
		ID: api.CheckAlarm, Member: v.Self, Severity: api.Warning, Skippable: true, Result: api.Fail, At: v.Now,
		Title: "Canary analysis has raised an alarm: " + a.Alarm + ".",
		Why:   "a commit or the next upgrade removes the binary from before that release",
		Fix:   api.Fix{Text: "run status for the evidence; then roll back, or install a release that fixes it"},
	}}
}
