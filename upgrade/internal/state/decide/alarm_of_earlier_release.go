package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// maxEarlierAlarms limits Run.Alarms.
const maxEarlierAlarms = 2

// updateEarlierAlarms is like updateAnalysis, for releases that members have from earlier runs. One step changes one
// alarm.
func (v *View) updateEarlierAlarms() Step {
	const runOver = true // these releases are from earlier runs

	alarms := v.earlierAlarmCandidates()
	for i, previous := range alarms {
		next, run := v.nextAlarm(previous, v.VerdictsOn(VersionOf(previous)), previous.Held, runOver)
		neverRaised := previous.Alarm == "" && next.Alarm == ""
		if run == nil || neverRaised {
			continue
		}

		// Store the change, without the candidates and the alarms that have ended.
		updated := slices.Clone(alarms)
		updated[i] = next
		run.Alarms = slices.DeleteFunc(updated, func(a runstate.RunAnalysis) bool { return a.Alarm == "" })
		return writeRun(*run)
	}
	return Step{}
}

// earlierAlarmCandidates returns the analyses of earlier runs' releases whose alarms may have to be raised or updated:
// Run.Alarms, plus a new entry for each other such release that a member reports as degraded, up to maxEarlierAlarms.
func (v *View) earlierAlarmCandidates() []runstate.RunAnalysis {
	candidates := slices.Clip(v.Run.Alarms)
	for _, member := range v.Members {
		result := analysisIn(v.Reports[string(member.ID)])
		degradedEarlier := result != nil && result.Verdict == tracking.VerdictDegraded && result.Run != v.Run.Chain()
		if !degradedEarlier || len(candidates) >= maxEarlierAlarms {
			continue
		}

		if !v.hasAlarmEntry(candidates, result.Version) {
			candidates = append(candidates, runstate.RunAnalysis{Of: result.Run, Evidence: result})
		}
	}
	return candidates
}

// hasAlarmEntry reports whether entries, or the analysis of the current run, already cover alarms about version.
func (v *View) hasAlarmEntry(entries []runstate.RunAnalysis, version string) bool {
	covers := func(entry runstate.RunAnalysis) bool {
		if entry.Of == v.Run.ID && entry.Alarm == "" {
			return false // an analysis of the current run counts only while it has an alarm
		}
		return VersionOf(entry) == version
	}
	return slices.ContainsFunc(entries, covers) || covers(v.Run.Analyzed())
}

// CarryAlarm carries the alarms over to next, the run that replaces the current one.
func (v *View) CarryAlarm(next *runstate.Run) {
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
	ending.Deferred = nil // the second turns that the ending run has promised do not carry over

	// A retry takes that alarm over as its own, unless it is about crashes.
	if next.RetryOf == v.Run.ID && !ofCrashes(ending) {
		ending.Of = next.ID
		ending.Held = false // the alarm can pause the retry, even if an operator had overruled it
		next.Analysis = ending
		return
	}

	// The alarm joins the list if next is no retry, or if the alarm is about crashes.
	ending.Held = v.alarmOverruled() // in the list of earlier alarms, Held means overruled
	next.Alarms = appendEarlierAlarm(next.Alarms, ending)
}

// appendEarlierAlarm returns a copy of earlier, the alarms from earlier runs, with alarm added. It displaces an alarm
// for the same version, or the oldest one if the list is full.
func appendEarlierAlarm(earlier []runstate.RunAnalysis, alarm runstate.RunAnalysis) []runstate.RunAnalysis {
	sameVersion := func(a runstate.RunAnalysis) bool { return VersionOf(a) == VersionOf(alarm) }
	others := slices.DeleteFunc(slices.Clone(earlier), sameVersion)
	excess := max(0, len(others)+1-maxEarlierAlarms)
	return append(others[excess:], alarm)
}
