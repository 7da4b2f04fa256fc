package decide

import (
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
// upgrade: it is degraded on the leader or by crashes, or on at least a quarter of the members with a verdict.
func (c verdictCount) warrantsAlarm() bool {
	if c.leader {
		return true
	}
	if len(c.degraded) == 0 {
		return false
	}
	if c.first != nil && c.first.Crashes > 0 {
		return true
	}

	// A single slow member is not enough, because a large fleet nearly always has one.
	return limits.AlarmOneIn*len(c.degraded) >= c.judged
}

// alarmText describes the first degraded member, and how many members are degraded.
func (c verdictCount) alarmText() string {
	text := fmt.Sprintf("on %s, %s %s", c.first.Member, c.first.Version, c.first.Text)
	if c.judged > 1 {
		text += fmt.Sprintf("; %d of %d judged members are degraded", len(c.degraded), c.judged)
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

	// An alarm about crashes can end without a report, so look again later.
	if slices.ContainsFunc(storedAlarms(&v.Run), ofCrashes) {
		return Step{Wait: time.Minute}
	}
	return Step{}
}

// updateOwnAlarm returns the step that raises, updates or ends the canary alarm for the release of the current run, or
// the zero Step. The step also resumes a run that the alarm has paused, if the alarm no longer holds it.
func (v *View) updateOwnAlarm() Step {
	if v.Run.Started.IsZero() {
		return Step{}
	}

	previous := v.Run.Analyzed()
	runOver := v.Run.Status != tracking.Working
	updated, run := v.nextAlarm(previous, v.analysisOf, v.alarmOverruled(), runOver)
	if run == nil {
		return Step{}
	}

	// The alarm stops holding the run when it ends, or when the release is no worse than the one that it replaces.
	// Evidence.LastGood shows the latter: the release is degraded only in comparison with an even earlier version.
	ended := previous.Alarm != "" && updated.Alarm == ""
	noWorseThanBefore := updated.Evidence != nil && updated.Evidence.LastGood != ""
	resumes := v.pausedForAlarm() && (ended || noWorseThanBefore)

	// Held is set when the alarm pauses the run, and counts as "overruled by an operator" once the run is not paused.
	// So clear it on a run that is still paused, or lifting that pause would look like an operator's decision.
	if ended || resumes {
		updated.Held = previous.Held && run.Wish != tracking.Pause
	}
	if resumes {
		run.Wish = tracking.Go
		run.PausedBy = ""
		run.PausedAt = time.Time{}
		run.Add(v.Now, "", "run.resumed", "resumed"+By(ByAnalysis))
	}

	run.Analysis = updated
	return writeRun(*run)
}

// ofCrashes reports whether crashes are the evidence for the alarm a.
func ofCrashes(a tracking.RunAnalysis) bool { return a.Evidence != nil && a.Evidence.Crashes > 0 }

// maxEarlierAlarms limits Run.Alarms.
const maxEarlierAlarms = 2

// updateEarlierAlarms is like updateAnalysis, for releases that members have from earlier runs. One step changes one
// alarm.
func (v *View) updateEarlierAlarms() Step {
	const runOver = true // these releases are from earlier runs

	alarms := v.earlierAlarmCandidates()
	for i, previous := range alarms {
		next, run := v.nextAlarm(previous, v.verdictsOn(VersionOf(previous)), previous.Held, runOver)
		neverRaised := previous.Alarm == "" && next.Alarm == ""
		if run == nil || neverRaised {
			continue
		}

		// Store the change, without the candidates and the alarms that have ended.
		updated := slices.Clone(alarms)
		updated[i] = next
		run.Alarms = slices.DeleteFunc(updated, func(a tracking.RunAnalysis) bool { return a.Alarm == "" })
		return writeRun(*run)
	}
	return Step{}
}

// earlierAlarmCandidates returns the analyses of earlier runs' releases whose alarms may have to be raised or updated:
// Run.Alarms, plus a new entry for each other such release that a member reports as degraded, up to maxEarlierAlarms.
func (v *View) earlierAlarmCandidates() []tracking.RunAnalysis {
	candidates := slices.Clip(v.Run.Alarms)
	for _, member := range v.Members {
		result := analysisIn(v.Reports[string(member.ID)])
		degradedEarlier := result != nil && result.Verdict == tracking.VerdictDegraded && result.Run != v.Run.Chain()
		if !degradedEarlier || len(candidates) >= maxEarlierAlarms {
			continue
		}

		if !v.hasAlarmEntry(candidates, result.Version) {
			candidates = append(candidates, tracking.RunAnalysis{Of: result.Run, Evidence: result})
		}
	}
	return candidates
}

// hasAlarmEntry reports whether entries, or the analysis of the current run, already cover alarms about version.
func (v *View) hasAlarmEntry(entries []tracking.RunAnalysis, version string) bool {
	covers := func(entry tracking.RunAnalysis) bool {
		if entry.Of == v.Run.ID && entry.Alarm == "" {
			return false // an analysis of the current run counts only while it has an alarm
		}
		return VersionOf(entry) == version
	}
	return slices.ContainsFunc(entries, covers) || covers(v.Run.Analyzed())
}

// nextAlarm applies the members' verdicts to previous, the stored analysis of a release: it raises or ends the alarm,
// or updates the evidence. It returns the new analysis, and a draft of the run with any transcript line, or nil if
// nothing has changed. overruled means that an operator has overruled the alarm, and runOver that the release's run is
// not in progress.
func (v *View) nextAlarm(
	previous tracking.RunAnalysis, verdict verdicts, overruled, runOver bool,
) (tracking.RunAnalysis, *tracking.Run) {
	updated := withAccepted(previous, overruled)
	count, hasNewFinding := v.countForAlarm(updated, verdict)

	// Raise an alarm if there is none yet. Raise another if an operator has overruled the last one, and the members now
	// report a finding that the operator has not accepted.
	firstAlarm := previous.Alarm == "" && count.warrantsAlarm()
	anotherAlarm := overruled && hasNewFinding
	if firstAlarm || anotherAlarm {
		// A finding from an older library version has no key (MainFinding), and stays accepted only during its run.
		acceptanceLapsed := runOver && MainFinding(count.first) == ""

		// Held keeps the alarm from pausing the run again. It stays set only while all findings are accepted.
		updated.Held = previous.Held && !hasNewFinding && !acceptanceLapsed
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

// refreshAnalysis updates the degraded members and the evidence in state, and reports whether either has changed. count
// summarizes the members' verdicts, and hasNewFinding means that it is about findings that no operator has accepted.
// endReason is set if the alarm of state is about to end.
func refreshAnalysis(
	state *tracking.RunAnalysis, count verdictCount, verdict verdicts, hasNewFinding bool, endReason string,
) (changed bool) {
	// An active alarm gains the newly degraded members.
	if state.Alarm != "" {
		degraded := addDegraded(state.Degraded, count.degraded)
		changed = len(degraded) > len(state.Degraded)
		state.Degraded = degraded
	}

	// Choose a replacement for the stored evidence. The candidate is count.first, the result that the count has picked.
	alarmContinues := state.Alarm != "" && endReason == ""
	replacement := newerEvidence(state.Evidence, count.first, verdict, alarmContinues)

	// An operator accepts the stored evidence, so it must have the new findings that the status shows.
	if hasNewFinding && replacesFindings(count.first, state.Evidence) {
		replacement = count.first
	}
	if replacement == nil {
		return changed
	}
	state.Evidence = withoutSeries(replacement)
	return true
}

// raiseAlarm returns state with an alarm for the degraded members in count, and a draft of the run that reports it.
func (v *View) raiseAlarm(state tracking.RunAnalysis, count verdictCount) (tracking.RunAnalysis, *tracking.Run) {
	state.Alarm = count.alarmText()
	state.AlarmAt = v.Now
	state.Evidence = withoutSeries(count.first)
	state.Degraded = addDegraded(nil, count.degraded)

	run := v.draftKeepingWait()
	run.Add(v.Now, "", "canary.alarm", state.Alarm)
	return state, run
}

// endAlarm returns state without its alarm, and a draft of the run that gives the reason.
func (v *View) endAlarm(state tracking.RunAnalysis, reason string) (tracking.RunAnalysis, *tracking.Run) {
	state.Alarm = ""
	state.AlarmAt = time.Time{}
	state.Degraded = nil

	// An outage that has ended is not accepted for the future.
	if v.Run.Status != tracking.Working {
		isOutage := func(key string) bool { return key == finding.Outage }
		state.Accepted = slices.DeleteFunc(slices.Clone(state.Accepted), isOutage)
	}

	run := v.draftKeepingWait()
	run.Add(v.Now, "", LineAlarmEnded, alarmEnded+reason)
	return state, run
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

// newerEvidence returns the canary result that replaces shown, the one that operators see now, or nil if shown stays.
// candidate is the result that countVerdicts has picked among the current verdicts. Either may be nil.
func newerEvidence(shown, candidate *tracking.Analysis, verdict verdicts, alarmContinues bool) *tracking.Analysis {
	if shown == nil {
		return candidate
	}
	if candidate != nil {
		if betterEvidence(candidate, shown) || candidate.Crashes > shown.Crashes {
			return candidate
		}
	}

	// Otherwise follow the verdict of the member that is shown.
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

const alarmEnded = "the alarm of the canary analysis has ended: "

// whyAlarmEnds returns the reason to end the canary alarm of state, or "" if there is no alarm or it continues. count
// summarizes the members' current verdicts. runOver means that the release's run is not in progress.
func (v *View) whyAlarmEnds(
	state tracking.RunAnalysis, count verdictCount, verdict verdicts, overruled, runOver bool,
) string {
	if state.Alarm == "" || state.Evidence == nil || count.warrantsAlarm() {
		return ""
	}

	version := state.Evidence.Version
	switch {
	case !v.Run.Committed.IsZero():
		return version + " was committed"
	case overruled && v.replacing(version):
		// Keep the alarm, because it stores the accepted findings, and a member may still roll back to version.
		return ""
	case overruled && runOver:
		return "an operator has overruled it"
	case runOver && !v.inUse(version) && !v.replacing(version):
		return "no member runs " + version + " any more"
	case v.recoveredFromAlarm(state, count, verdict):
		return version + " has recovered"
	}
	return ""
}

// recoveredFromAlarm reports whether the release is known to have recovered from alarm, which must have evidence. count
// summarizes the current verdicts.
func (v *View) recoveredFromAlarm(alarm tracking.RunAnalysis, count verdictCount, verdictOf verdicts) bool {
	evidence := alarm.Evidence
	if evidence.Final { // the failure is of a kind that cannot recover
		return false
	}

	// An alarm about a leader recovers only when the local member, which leads now, has passed as the leader.
	if evidence.Leader {
		local := verdictOf(v.Self)
		passedAsLeader := local != nil && local.Leader && local.Verdict == tracking.VerdictPassed
		if !passedAsLeader {
			return false
		}
	}

	onceDegraded := alarm.Degraded
	if len(onceDegraded) == 0 { // an older library version raised the alarm
		onceDegraded = []string{evidence.Member}
	}

	// A member that was degraded during the alarm may have lost its verdict since, and is then missing from count. So
	// both kinds of alarm also look at those members.
	if ofCrashes(alarm) {
		return v.crashesAreOver(evidence, onceDegraded, verdictOf) && !count.warrantsAlarm()
	}
	return !count.warrantsAlarmWithLost(onceDegraded, verdictOf)
}

// lostVerdict reports whether a member has lost its verdict or has rolled back, so that a verdictCount omits it.
func (verdict verdicts) lostVerdict(id string) bool {
	latest := verdict(id)
	return latest == nil || latest.Verdict == tracking.VerdictFailed
}

// crashesAreOver reports whether those of the crashed members that have lost their verdicts count as recovered. They do
// once they no longer run the release, and ObservationTime has passed since the evidence of the alarm.
func (v *View) crashesAreOver(evidence *tracking.Analysis, crashed []string, verdict verdicts) bool {
	for _, id := range crashed {
		if !verdict.lostVerdict(id) {
			continue
		}

		_, listed := v.MemberOf(id)
		runsRelease := listed && v.runningVersion(id) == evidence.Version
		if runsRelease || v.Now.Sub(evidence.At) < limits.ObservationTime {
			return false
		}
	}
	return true
}

// warrantsAlarmWithLost is like warrantsAlarm, but members of onceDegraded that have lost their verdicts still count as
// degraded. The release may have killed them, and their replacements are not judged.
func (c verdictCount) warrantsAlarmWithLost(onceDegraded []string, verdict verdicts) bool {
	for _, id := range onceDegraded {
		if !verdict.lostVerdict(id) {
			continue
		}
		if len(onceDegraded) == maxListed {
			return true // the list is full, so it may omit more such members
		}
		c.degraded = append(c.degraded, id)
		c.judged++
	}
	return c.warrantsAlarm()
}

// replacing reports whether the run is replacing version, which members run again if their trials fail.
func (v *View) replacing(version string) bool {
	onTrial := v.Run.Status == tracking.Working || v.anyMember(v.OnTrial)
	return v.Run.From == version && onTrial
}

// inUse reports whether a member runs version, or new members of a fleet would install it.
func (v *View) inUse(version string) bool {
	if v.Fleet && v.Run.Fleet.Target.Version == version {
		return true
	}
	return v.anyMember(func(id string) bool { return v.runningVersion(id) == version })
}

// CarryAlarm carries the alarms over to next, the run that replaces the current one.
func (v *View) CarryAlarm(next *tracking.Run) {
	if next.ID == v.Run.ID {
		return
	}
	v.carryLastGood(next)

	// A commit ends all alarms.
	if !v.Run.Committed.IsZero() {
		next.Alarms = nil
		return
	}

	// The list of alarms from earlier runs is passed on. That leaves the alarm of the ending run itself, if any.
	next.Alarms = v.Run.Alarms
	ending := v.Run.Analyzed()
	if ending.Alarm == "" {
		return
	}
	ending.Deferred = nil

	// A retry takes that alarm over as its own, unless it is about crashes.
	if next.RetryOf == v.Run.ID && !ofCrashes(ending) {
		ending.Of = next.ID
		ending.Held = false // the alarm can pause the retry, even if an operator had overruled it
		next.Analysis = ending
		return
	}

	// Otherwise the alarm joins the list of earlier alarms. It displaces one for the same version, or the oldest one if
	// the list is full.
	ending.Held = v.alarmOverruled() // in that list, Held means overruled
	sameVersion := func(a tracking.RunAnalysis) bool { return VersionOf(a) == VersionOf(ending) }
	others := slices.DeleteFunc(slices.Clone(next.Alarms), sameVersion)
	excess := max(0, len(others)+1-maxEarlierAlarms)
	next.Alarms = append(others[excess:], ending)
}

// OverruleAlarms returns the run, which must not be in progress, with all its alarms overruled by the operator by. The
// leader removes such an alarm once the members no longer report its cause.
func (v *View) OverruleAlarms(by string) *tracking.Run {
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

// pausedForAlarm reports whether the run is paused by canary analysis, rather than by an operator or the update policy.
func (v *View) pausedForAlarm() bool {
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
	if v.tooOld(v.Run.From) {
		return false
	}
	if v.Run.Kind == tracking.KindRollback && !v.mayHoldRollback(state) {
		return false
	}

	// The alarm does not hold if the release is degraded only in comparison with the last good version. It is then no
	// worse than the release that it replaces, and a dependency may be at fault.
	if state.Evidence != nil && state.Evidence.LastGood != "" {
		return false
	}

	// Crashes hold a run only if they affect a quarter of the upgraded members, or if so many members have crashed that
	// the list is full, and their number is unknown.
	if ofCrashes(state) {
		crashed := len(state.Degraded)
		return crashed == maxListed || limits.AlarmOneIn*crashed >= v.countUpgraded(v.Members)
	}
	return true
}

// alarmOverruled reports whether an operator has resumed the run in spite of a canary alarm: the alarm has paused the
// run before (Held), and that pause has been lifted. Cancelling the paused run does not count.
func (v *View) alarmOverruled() bool { return overruled(&v.Run) }

// overruled is like View.alarmOverruled, for any run.
func overruled(r *tracking.Run) bool { return r.Analyzed().Held && r.PausedBy != ByAnalysis }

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
	state.Alarm = verdictCount{first: evidence}.alarmText()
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
