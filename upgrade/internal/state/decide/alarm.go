package decide

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// This file raises and ends the alarm of canary analysis. The coordinator keeps the evidence and the alarm in the run,
// even after the run has ended. During an alarm, it revokes the turns that have no permission to restart, and pauses
// the run instead of granting the next turn. Once an operator has resumed the run, it does so only for another
// finding. When another run replaces this one, the alarm moves to Run.Alarms, where it holds nothing.

// LineAlarmEnded is the type of the transcript line that explains why an alarm has ended.
const LineAlarmEnded = "canary.cleared"

// warrantsAlarm reports whether the new version performs badly enough to raise the canary alarm, which pauses an
// upgrade: it is degraded on the leader or by crashes, or on at least a quarter of the members with a verdict. A single
// slow member is not enough, because a large fleet nearly always has one.
func (t verdictCount) warrantsAlarm() bool {
	return t.leader || len(t.degraded) > 0 && (t.first != nil && t.first.Crashes > 0 || limits.AlarmOneIn*len(t.degraded) >= t.judged)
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
// has ended. It raises or ends alarms, and chooses the evidence: the one member's result that operators are shown. The
// step does nothing if nothing has changed.
func (v *View) updateAnalysis() Step {
	if !v.Leads() {
		return Step{}
	}
	if s := v.updateLastGood(); s.Do != ActNothing {
		return s
	}

	s := v.updateEarlierAlarms()
	if s.Do == ActNothing && slices.ContainsFunc(storedAlarms(&v.Run), ofCrashes) {
		s.Wait = time.Minute // such an alarm can end without a report
	}
	if s.Do != ActNothing {
		return s
	}
	if own := v.updateOwnAlarm(); own.Do != ActNothing {
		return own
	}
	return s
}

// updateOwnAlarm is the part of updateAnalysis for the release of the current run.
func (v *View) updateOwnAlarm() Step {
	if v.Run.Started.IsZero() {
		return Step{}
	}

	was := v.Run.Analyzed()
	next, r := v.nextAlarm(was, v.analysisOf, v.alarmOverruled(), v.Run.Status != tracking.Working)
	if r == nil {
		return Step{}
	}

	ended := was.Alarm != "" && next.Alarm == ""
	onlyLastGood := v.pausedForAlarm() && next.Evidence != nil && next.Evidence.LastGood != ""
	if ended || onlyLastGood {
		next.Held = was.Held && r.Wish != tracking.Pause
		if v.pausedForAlarm() {
			r.Wish = tracking.Go
			r.PausedBy = ""
			r.PausedAt = time.Time{}
			r.Add(v.Now, "", "run.resumed", "resumed"+By(ByAnalysis))
		}
	}
	r.Analysis = next
	return writeRun(*r)
}

// ofCrashes reports whether crashes are the evidence for the alarm a.
func ofCrashes(a tracking.RunAnalysis) bool { return a.Evidence != nil && a.Evidence.Crashes > 0 }

// maxEarlierAlarms limits Run.Alarms.
const maxEarlierAlarms = 2

// updateEarlierAlarms is like updateAnalysis, for releases that members have from earlier runs.
func (v *View) updateEarlierAlarms() Step {
	all := slices.Clip(v.Run.Alarms)
	for _, m := range v.Members {
		a := analysisIn(v.Reports[string(m.ID)])
		degradedEarlier := a != nil && a.Verdict == tracking.VerdictDegraded && a.Run != v.Run.Chain()
		coversVersion := func(known tracking.RunAnalysis) bool {
			return VersionOf(known) == a.Version && (known.Alarm != "" || known.Of != v.Run.ID)
		}
		if degradedEarlier && len(all) < maxEarlierAlarms && !slices.ContainsFunc(append(all, v.Run.Analyzed()), coversVersion) {
			all = append(all, tracking.RunAnalysis{Of: a.Run, Evidence: a})
		}
	}
	for i, was := range all {
		next, r := v.nextAlarm(was, v.verdictsOn(VersionOf(was)), was.Held, true)
		if r == nil || was.Alarm == "" && next.Alarm == "" {
			continue
		}
		all = slices.Clone(all)
		all[i] = next
		r.Alarms = slices.DeleteFunc(all, func(a tracking.RunAnalysis) bool { return a.Alarm == "" })
		return writeRun(*r)
	}
	return Step{}
}

// nextAlarm returns the next state of the alarm was, given each member's verdict, and a draft of the run with the
// transcript line for it. r is nil if nothing has changed. over means that the release's run is not in progress.
func (v *View) nextAlarm(was tracking.RunAnalysis, verdict verdicts, overruled, over bool) (_ tracking.RunAnalysis, r *tracking.Run) {
	next := withAccepted(was, overruled)
	count, hasNew := v.countForAlarm(next, verdict)
	active := was.Alarm != ""

	firstAlarm := !active && count.warrantsAlarm()
	anotherAlarm := overruled && hasNew
	if firstAlarm || anotherAlarm {
		// A finding without a key, from an older library version, stays accepted only during its run.
		staysAccepted := !hasNew && (!over || MainFinding(count.first) != "")
		next.Held = was.Held && staysAccepted
		return v.raiseAlarm(next, count)
	}

	if active {
		next.Degraded = addDegraded(was.Degraded, count.degraded)
	}
	endReason := v.whyAlarmEnds(was, count, verdict, overruled, over)
	evidence := newerEvidence(was.Evidence, count.first, verdict, active && endReason == "")

	// The evidence must be what the status shows, since that is what an operator accepts.
	if hasNew && !sameFindings(was.Evidence, count.first) && !cmp.Or(was.Evidence, count.first).Final {
		evidence = count.first
	}
	if evidence != nil {
		next.Evidence = withoutSeries(evidence)
	}

	if endReason != "" {
		return v.endAlarm(next, endReason)
	}
	if evidence == nil && len(next.Degraded) == len(was.Degraded) {
		return was, nil
	}
	return next, v.draftKeepingWait()
}

// raiseAlarm returns a with an alarm for the degraded members in count, and a draft of the run that reports it.
func (v *View) raiseAlarm(a tracking.RunAnalysis, count verdictCount) (tracking.RunAnalysis, *tracking.Run) {
	a.Alarm = count.alarmText()
	a.AlarmAt = v.Now
	a.Evidence = withoutSeries(count.first)
	a.Degraded = addDegraded(nil, count.degraded)

	r := v.draftKeepingWait()
	r.Add(v.Now, "", "canary.alarm", a.Alarm)
	return a, r
}

// endAlarm returns a without its alarm, and a draft of the run that gives the reason.
func (v *View) endAlarm(a tracking.RunAnalysis, reason string) (tracking.RunAnalysis, *tracking.Run) {
	a.Alarm = ""
	a.AlarmAt = time.Time{}
	a.Degraded = nil

	// An outage that has ended is not accepted for the future.
	if v.Run.Status != tracking.Working {
		a.Accepted = slices.DeleteFunc(slices.Clone(a.Accepted), func(key string) bool { return key == finding.Outage })
	}

	r := v.draftKeepingWait()
	r.Add(v.Now, "", LineAlarmEnded, alarmEnded+reason)
	return a, r
}

// draftKeepingWait returns a draft of the run for a change that leaves its wait reason as it is.
func (v *View) draftKeepingWait() *tracking.Run {
	r := v.Draft()
	r.Waiting = v.Run.Waiting
	return &r
}

// addDegraded returns listed with the members in more, up to maxListed.
func addDegraded(listed, more []string) []string {
	for _, id := range more {
		if len(listed) < maxListed && !slices.Contains(listed, id) {
			listed = append(slices.Clip(listed), id)
		}
	}
	return listed
}

// newerEvidence returns the result that replaces the evidence shown, or nil. first is verdictCount.first.
func newerEvidence(shown, first *tracking.Analysis, verdict verdicts, alarmContinues bool) *tracking.Analysis {
	if first != nil && (betterEvidence(first, shown) || first.Crashes > shown.Crashes) {
		return first
	}
	if shown == nil {
		return nil
	}

	latest := verdict(shown.Member)
	if latest == nil || !supersedes(latest.Verdict, shown.Verdict) {
		return nil
	}
	if alarmContinues && latest.Verdict != tracking.VerdictFailed {
		return nil
	}
	return latest
}

// sameFindings reports whether the evidence shown needs no update for the degraded result a. A failure stays, because it
// explains a rollback.
func sameFindings(shown, a *tracking.Analysis) bool {
	if shown == nil {
		return false
	}
	if shown.Verdict == tracking.VerdictFailed {
		return true
	}
	nowAsLeader := a.Leader && !shown.Leader
	return shown.LastGood == a.LastGood && slices.Equal(shown.Findings, a.Findings) && !nowAsLeader
}

const alarmEnded = "the alarm of the canary analysis has ended: "

// whyAlarmEnds returns the reason to end the canary alarm a now, or "" if there is no alarm or it continues.
//
// A degraded member counts as degraded until it reports a better verdict, because the release may have killed it, and
// its replacement is not judged. An alarm about a leader recovers only when a member has passed as the leader, and a
// final verdict never does. If a member that crashed no longer runs the release, it has recovered limits.ObservationTime after
// its crash.
func (v *View) whyAlarmEnds(a tracking.RunAnalysis, t verdictCount, verdict verdicts, overruled, over bool) string {
	if a.Alarm == "" || t.warrantsAlarm() || a.Evidence == nil {
		return ""
	}
	degraded := a.Degraded
	if len(degraded) == 0 { // an older library version raised the alarm
		degraded = []string{a.Evidence.Member}
	}
	version := a.Evidence.Version
	leader := verdict(v.Self)
	unknown := a.Evidence.Final || a.Evidence.Leader && (leader == nil || !leader.Leader || leader.Verdict != tracking.VerdictPassed)
	for _, id := range degraded {
		if now := verdict(id); now == nil || now.Verdict == tracking.VerdictFailed {
			_, member := v.MemberOf(id)
			if ofCrashes(a) {
				unknown = unknown || member && v.runningVersion(id) == version || v.Now.Sub(a.Evidence.At) < limits.ObservationTime
				continue
			}
			t.degraded = append(t.degraded, id)
			t.judged = t.judged + 1
			unknown = unknown || len(degraded) == maxListed // more may be missing than are listed
		}
	}
	switch {
	case !v.Run.Committed.IsZero():
		return version + " was committed"
	case overruled && v.replacing(version): // the alarm holds what was accepted, for a member that returns
		return ""
	case over && overruled:
		return "an operator has overruled it"
	case over && !v.inUse(version) && !v.replacing(version):
		return "no member runs " + version + " any more"
	case t.warrantsAlarm(), unknown:
		return ""
	}
	return version + " has recovered"
}

// replacing reports whether the run is replacing version, which members run again if their trials fail.
func (v *View) replacing(version string) bool {
	onTrial := v.Run.Status == tracking.Working || v.anyMember(v.OnTrial)
	return v.Run.From == version && onTrial
}

// inUse reports whether a member runs version, or new members of a fleet would install it.
func (v *View) inUse(version string) bool {
	return v.Fleet && v.Run.Fleet.Target.Version == version ||
		v.anyMember(func(id string) bool { return v.runningVersion(id) == version })
}

// CarryAlarm carries the alarms over to next, the run that replaces the current one. A retry continues an alarm for
// worse service, which can pause it even if an operator had overruled it. In any other case, the current run's alarm
// becomes an earlier alarm.
func (v *View) CarryAlarm(next *tracking.Run) {
	if next.ID == v.Run.ID {
		return
	}
	v.carryLastGood(next)

	next.Alarms = nil
	if v.Run.Committed.IsZero() {
		next.Alarms = v.Run.Alarms
	}
	switch a := v.Run.Analyzed(); {
	case a.Alarm == "" || !v.Run.Committed.IsZero():
	case next.RetryOf == v.Run.ID && !ofCrashes(a):
		a.Of = next.ID
		a.Held = false
		a.Deferred = nil
		next.Analysis = a
	default:
		a.Held = v.alarmOverruled()
		a.Deferred = nil
		others := slices.DeleteFunc(slices.Clone(next.Alarms), func(o tracking.RunAnalysis) bool { return VersionOf(o) == VersionOf(a) })
		next.Alarms = append(others[max(0, len(others)-maxEarlierAlarms+1):], a)
	}
}

// OverruleAlarms returns the run, which must not be in progress, with all its alarms overruled by the operator by.
// Analysis.Held on a run that is not paused marks the alarm as overruled. The leader removes such an alarm once the
// members no longer report its cause.
func (v *View) OverruleAlarms(by string) *tracking.Run {
	r := v.Draft()
	if r.Analyzed().Alarm != "" {
		r.Analysis.Held = true
		r.Wish = tracking.Go
		r.PausedBy = ""
		r.PausedAt = time.Time{}
	}
	r.Alarms = slices.Clone(r.Alarms)
	for i := range r.Alarms {
		r.Alarms[i].Held = true
	}
	r.Add(v.Now, "", "run.resumed", "the alarm was overruled"+By(by))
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
// version can no longer read, because the remaining members would stay out of service. Crashes hold a run only if
// they affect a quarter of the upgraded members.
func (v *View) alarmHolds() bool {
	a := v.Run.Analyzed()
	if a.Alarm == "" || v.alarmOverruled() || v.tooOld(v.Run.From) {
		return false
	}
	if v.Run.Kind == tracking.KindRollback && !v.mayHoldRollback(a) {
		return false
	}
	if a.Evidence != nil && a.Evidence.LastGood != "" { // a dependency may be at fault, and the release is no worse
		return false
	}
	return !ofCrashes(a) || len(a.Degraded) == maxListed || limits.AlarmOneIn*len(a.Degraded) >= v.countUpgraded(v.Members)
}

// alarmOverruled reports whether an operator has resumed the run in spite of a canary alarm: the alarm has paused the
// run before (Held), and that pause has been lifted. Cancelling the paused run does not count.
func (v *View) alarmOverruled() bool { return overruled(&v.Run) }

func overruled(r *tracking.Run) bool { return r.Analyzed().Held && r.PausedBy != ByAnalysis }

// holdFinally returns the step that raises the alarm for a failure of member that cannot recover, even if an operator
// has overruled an earlier alarm. asLeader tells the leader's trial from the snapshot trial.
func (v *View) holdFinally(member string, asLeader bool, text string) Step {
	r := v.Draft()
	a := withAccepted(v.Run.Analyzed(), v.alarmOverruled())
	a.Evidence = &tracking.Analysis{
		Run: r.Chain(), Member: member, Version: v.RunVersion(), Verdict: tracking.VerdictDegraded, At: v.Now,
		Leader: asLeader, Final: true, Text: text,
	}
	a.Alarm = verdictCount{first: a.Evidence}.alarmText()
	a.AlarmAt = v.Now
	a.Degraded = []string{member}
	a.Held = false
	r.Analysis = a
	r.Add(v.Now, "", "canary.alarm", a.Alarm)
	return writeRun(r)
}

// heldBefore reports whether holdFinally has raised the alarm of this run for that trial.
func (v *View) heldBefore(asLeader bool) bool {
	e := v.Run.Analyzed().Evidence
	return e != nil && e.Final && e.Leader == asLeader
}

// holdForAlarm returns the step that pauses the run for a canary alarm, and sets Analysis.Held so that the alarm does
// not pause it again after an operator resumes. It returns the zero Step if the next turn may be granted.
func (v *View) holdForAlarm() Step {
	if !v.alarmHolds() {
		return Step{}
	}
	r := v.Draft()
	a := v.Run.Analyzed()
	a.Held = true
	r.Analysis = a
	r.Wish = tracking.Pause
	r.PausedBy = ByAnalysis
	r.PausedAt = v.Now
	r.Add(v.Now, "", "run.paused", "paused"+By(ByAnalysis)+": "+a.Alarm)
	return writeRun(r)
}
