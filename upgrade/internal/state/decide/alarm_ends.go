package decide

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// LineAlarmEnded is the type of the transcript line that explains why an alarm has ended.
const LineAlarmEnded = "canary.cleared"

// endAlarm returns state without its alarm, and a draft of the run that gives the reason.
func (v *View) endAlarm(state runstate.RunAnalysis, reason string) (runstate.RunAnalysis, *runstate.Run) {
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

const alarmEnded = "the alarm of the canary analysis has ended: "

// whyAlarmEnds returns the reason to end the canary alarm of state, or "" if there is no alarm or it continues.
//
// count summarizes the members' current verdicts. overruled means that an operator has overruled the alarm. runOver
// means that the release's run is not in progress.
func (v *View) whyAlarmEnds(
	state runstate.RunAnalysis, count VerdictCount, verdict Verdicts, overruled, runOver bool,
) string {
	if state.Alarm == "" || state.Evidence == nil || count.warrantsAlarm() {
		return ""
	}

	version := state.Evidence.Version
	switch {
	case !v.Run.Committed.IsZero():
		return version + " was committed"
	case overruled && v.replacing(version):
		// A member may still roll back to version. The alarm stays, because it stores the findings that the operator
		// has accepted for that version.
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
func (v *View) recoveredFromAlarm(alarm runstate.RunAnalysis, count VerdictCount, verdictOf Verdicts) bool {
	evidence := alarm.Evidence
	if evidence.Final { // the failure is of a kind that cannot recover
		return false
	}

	// An alarm about a leader recovers only through the result of the local member, which leads now.
	if evidence.Leader && !showsPassAsLeader(verdictOf(v.Self)) {
		return false
	}

	onceDegraded := degradedDuringAlarm(alarm)
	if ofCrashes(alarm) {
		return v.crashesAreOver(evidence, onceDegraded, verdictOf) && !count.warrantsAlarm()
	}
	return !count.warrantsAlarmWithLost(onceDegraded, verdictOf)
}

// showsPassAsLeader reports whether result, which may be nil, is that of a member that has passed as the leader.
func showsPassAsLeader(result *tracking.Analysis) bool {
	return result != nil && result.Leader && result.Verdict == tracking.VerdictPassed
}

// degradedDuringAlarm returns the members that were degraded at any time during alarm, which must have evidence. They
// may have lost their verdicts since, so the current verdicts alone cannot show a recovery.
func degradedDuringAlarm(alarm runstate.RunAnalysis) []string {
	if len(alarm.Degraded) == 0 { // the alarm names its member only in the evidence
		return []string{alarm.Evidence.Member}
	}
	return alarm.Degraded
}

// lostVerdict reports whether a member has lost its verdict or has rolled back, so that a VerdictCount omits it.
func (verdict Verdicts) lostVerdict(id string) bool {
	latest := verdict(id)
	return latest == nil || latest.Verdict == tracking.VerdictFailed
}

// crashesAreOver reports whether those of the crashed members that have lost their verdicts count as recovered. They do
// once they no longer run the release, and ObservationTime has passed since the evidence of the alarm.
func (v *View) crashesAreOver(evidence *tracking.Analysis, crashed []string, verdict Verdicts) bool {
	for _, id := range crashed {
		if !verdict.lostVerdict(id) {
			continue
		}

		_, listed := v.MemberOf(id)
		runsRelease := listed && v.RunningVersion(id) == evidence.Version
		if runsRelease || v.Now.Sub(evidence.At) < limits.ObservationTime {
			return false
		}
	}
	return true
}

// warrantsAlarmWithLost is like warrantsAlarm, but members of onceDegraded that have lost their verdicts still count as
// degraded. The release may have killed them, and their replacements are not judged.
func (c VerdictCount) warrantsAlarmWithLost(onceDegraded []string, verdict Verdicts) bool {
	for _, id := range onceDegraded {
		if !verdict.lostVerdict(id) {
			continue
		}
		if len(onceDegraded) == MaxListed {
			return true // the list is full, so it may omit more such members
		}
		c.Degraded = append(c.Degraded, id)
		c.judged++
	}
	return c.warrantsAlarm()
}
