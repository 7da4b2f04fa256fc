package statusof

import (
	"cmp"
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Analysis returns the canary analysis section of the status, or nil if there is no result.
func Analysis(v *decide.View) *api.StatusAnalysis {
	v = v.WithDueAlarms()
	shown, resultOf, ok := analysisToShow(v)
	if !ok {
		return nil
	}

	count := v.CountVerdicts(resultOf)
	evidence := evidenceToShow(v, shown, count, resultOf)
	if evidence == nil {
		return nil
	}

	// A member stops counting crashes for the analysis when it rolls back locally, and reports the final count itself.
	running := v.RunningVersion(evidence.Member)
	leftAfterUpgrade := decide.Succeeded(&v.Run) && running == v.Run.From && v.Run.Kind != tracking.KindRollback
	if evidence.Crashes > 0 && shown.Alarm == "" && leftAfterUpgrade && !v.AnyRuns(evidence.Version) {
		return nil
	}

	// shown.Deferred lists the members that the analysis has rolled back and promised a second turn. The status omits
	// those for which that turn is no longer ahead.
	getsNoSecondTurn := func(id string) bool {
		return v.Run.Status != tracking.Working || v.Finished(id) || v.ToleratedFailure(id) != nil
	}
	return &api.StatusAnalysis{
		Evidence: *evidence,
		Alarm:    shown.Alarm,
		Held:     v.PausedForAlarm(),
		Degraded: count.Degraded[:min(len(count.Degraded), decide.MaxListed)],
		Deferred: slices.DeleteFunc(slices.Clone(shown.Deferred), getsNoSecondTurn),
	}
}

// analysisToShow returns the analysis that the status shows, with the current text of its alarm, and the members'
// verdicts on its release. ok is false if there is no such analysis.
func analysisToShow(v *decide.View) (_ runstate.RunAnalysis, _ decide.Verdicts, ok bool) {
	alarm := canaryAlarmInEffect(v)

	// Show this run's analysis if it has raised the alarm that is in effect.
	ofThisRun := v.Run.Analyzed()
	if ofThisRun.Alarm != "" && decide.VersionOf(ofThisRun) == alarm.Version {
		ofThisRun.Alarm = alarm.Text
		return ofThisRun, v.AnalysisOf, true
	}

	// While no run is in progress, show the analysis of an earlier run if that one has raised the alarm. The web page
	// reads its evidence from this section of the status.
	if v.Run.Status != tracking.Working {
		for _, ofEarlierRun := range v.Run.Alarms { // Run.Alarms stores whole analyses
			if decide.VersionOf(ofEarlierRun) == alarm.Version {
				ofEarlierRun.Alarm = alarm.Text
				return ofEarlierRun, v.VerdictsOn(alarm.Version), true
			}
		}
	}

	// There is no alarm to show, so show this run's analysis without one, provided that the run has started.
	if v.Run.Started.IsZero() {
		return runstate.RunAnalysis{}, nil, false
	}
	ofThisRun.Alarm = ""
	return ofThisRun, v.AnalysisOf, true
}

// canaryAlarmInEffect returns the canary alarm that is in effect, with an up-to-date text, or else the zero Alarm.
func canaryAlarmInEffect(v *decide.View) api.Alarm {
	if all := v.Alarms(nil); len(all) > 0 && all[0].Source == situation.AlarmCanary { // canary alarms are listed first
		return all[0]
	}
	return api.Alarm{}
}

// evidenceToShow picks one member's result to represent analysis in the status. It returns nil if there is none.
func evidenceToShow(v *decide.View, analysis runstate.RunAnalysis, count decide.VerdictCount,
	resultOf decide.Verdicts) *tracking.Analysis {
	// Unless there is an alarm to explain, show the trial that the run is waiting for.
	if analysis.Alarm == "" {
		if awaited := analysisOfAwaitedTrial(v); awaited != nil {
			return awaited
		}
	}

	// If the analysis has stored no result, take the best one that count has found in the members' reports.
	stored := analysis.Evidence
	if stored == nil {
		return cmp.Or(count.First, count.Failed) // a trial may fail after its run was cancelled
	}

	// Prefer to show a degraded member, unless the stored result explains why the run has failed.
	explainsFailure := stored.Verdict == tracking.VerdictFailed && v.Run.Status == tracking.Failed
	if len(count.Degraded) > 0 && stored.Verdict != tracking.VerdictDegraded && !explainsFailure {
		return count.First // whenever a member is degraded, the best result is a degraded one
	}

	// The member's report has the time series, and may be newer.
	if latest := resultOf(stored.Member); latest != nil && latest.Verdict == stored.Verdict {
		return latest
	}
	return stored
}

// analysisOfAwaitedTrial returns the result so far of a trial that the run is waiting for, or nil if there is none.
func analysisOfAwaitedTrial(v *decide.View) *tracking.Analysis {
	if awaited := awaitedVerdict(v); awaited != nil {
		return awaited
	}
	for _, turn := range v.Run.Turns {
		if live := v.AnalysisOf(turn.Member); live != nil && turn.State == tracking.Rejoining {
			return live
		}
	}
	return nil
}

// awaitedVerdict returns the result of a member whose requests have only failed since this rollback, or nil.
func awaitedVerdict(v *decide.View) *tracking.Analysis {
	if v.Run.Kind != tracking.KindRollback {
		return nil
	}
	for _, m := range v.Members {
		if a := v.AnalysisOf(string(m.ID)); a != nil && a.Verdict == tracking.VerdictPending {
			return a
		}
	}
	return nil
}
