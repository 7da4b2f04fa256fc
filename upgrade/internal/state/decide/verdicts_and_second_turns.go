package decide

import (
	"cmp"
	"slices"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Each member judges its own binary (package canary) and reports the verdict. This file turns the verdicts into steps.
// A member prolongs its trial by setting Rejoin.Soaking, and a cancellation drops such a turn. A member that the
// analysis has rolled back may be deferred, which gives it a second turn before the leader's.

const (
	// ByAnalysis is the user name under which an alarm pauses a run. The pause is an ordinary one, so that leaders with
	// older library versions obey it.
	ByAnalysis = "canary analysis"

	// ByPolicy is the user name under which automatic updates stage and start a run. No login has this name.
	ByPolicy = "the automatic upgrade"
)

// analysisIn returns the canary result in r, or nil if there is none or an earlier process of the member wrote it.
func analysisIn(r tracking.Report) *tracking.Analysis {
	if r.AnalysisOf != r.Boot {
		return nil
	}
	return r.Analysis
}

// analysisUnreported reports whether the report of the local member lacks its latest canary result.
func (v *View) analysisUnreported() bool {
	latest := v.Local.Analysis
	if latest != nil && v.Run.ID == "" {
		return false // nothing is written before the first run
	}

	if !sameCanaryResult(analysisIn(v.Reports[v.Self]), latest) {
		return true
	}
	return UnderWay(&v.Run) && crashesIn(v.Reports[v.Self]) != v.Local.Crashes
}

// sameCanaryResult reports whether a and b have the same time, verdict and main finding, or are both nil.
func sameCanaryResult(a, b *tracking.Analysis) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.At.Equal(b.At) && a.Verdict == b.Verdict && MainFinding(a) == MainFinding(b)
}

// crashesIn returns the number of crashes in r, or 0 if an earlier process has reported it.
func crashesIn(r tracking.Report) int {
	if r.CrashesOf != r.Boot {
		return 0
	}
	return r.Crashes
}

// ReportAnalysis copies the local member's crashes and its latest canary result into its report.
func (v *View) ReportAnalysis(report *tracking.Report) {
	report.Crashes = v.Local.Crashes
	report.CrashesOf = ""
	if report.Crashes > 0 {
		report.CrashesOf = v.Boot
	}

	result := v.Local.Analysis
	if result == nil || v.Run.ID == "" {
		report.Analysis = nil
		report.AnalysisOf = ""
		return
	}

	// The leader reads the reports of all members, so include the time series only if they may be needed.
	report.Analysis = result
	if !v.statusMayShow(result) {
		report.Analysis = withoutSeries(result)
	}
	report.AnalysisOf = v.Boot
}

// statusMayShow reports whether the status may show own, the local member's canary result, as the evidence.
func (v *View) statusMayShow(own *tracking.Analysis) bool {
	if v.Local.OnTrial || own.Verdict == tracking.VerdictDegraded || own.Verdict == tracking.VerdictFailed {
		return true
	}
	if own.Run != v.Run.Chain() {
		return false
	}

	shown := v.Run.Analyzed().Evidence
	return betterEvidence(own, shown) || shown.Member == v.Self
}

// analysisOf returns a member's canary result for this run, or nil if the member has none or is unhealthy.
func (v *View) analysisOf(id string) *tracking.Analysis {
	result := analysisIn(v.Reports[id])
	matches := result != nil && result.Run == v.Run.Chain() && result.Member == id
	if !matches || !v.Healthy(id) {
		return nil
	}
	return result
}

// verdicts returns a member's canary result on one release, or nil if it has none.
type verdicts func(id string) *tracking.Analysis

// verdictsOn is like analysisOf, for the results on version from any run.
func (v *View) verdictsOn(version string) verdicts {
	return func(id string) *tracking.Analysis {
		result := analysisIn(v.Reports[id])
		matches := result != nil && result.Version == version && result.Member == id
		if !matches || !v.Healthy(id) {
			return nil
		}
		return result
	}
}

// A verdictCount summarizes the canary results of all members.
type verdictCount struct {
	judged   int                // number of members that have passed or are degraded
	degraded []string           // IDs of the degraded members
	leader   bool               // a member is degraded in its role as the leader
	first    *tracking.Analysis // result of the first degraded member, or else of one that has had its turn
	failed   *tracking.Analysis // result of a member that has rolled back
}

// countVerdicts summarizes the canary results of all healthy members, to decide whether to raise the alarm. It also
// picks the result to show to operators, preferably a degraded one.
func (v *View) countVerdicts(resultOf verdicts) verdictCount {
	var count verdictCount
	for _, member := range v.Members {
		id := string(member.ID)
		result := resultOf(id)
		if result == nil {
			continue
		}

		switch result.Verdict {
		case tracking.VerdictFailed:
			count.failed = result
			continue
		case tracking.VerdictDegraded:
			count.countDegraded(id, result)
		case tracking.VerdictPassed:
			count.judged++
		}

		// count.first is the result to show. Until a degraded result takes that place, it is the most informative one
		// among the members that have had their turns.
		if betterEvidence(result, count.first) && v.TurnResult(id) != nil {
			count.first = result
		}
	}
	return count
}

// countDegraded adds the degraded result of member id to c.
func (c *verdictCount) countDegraded(id string, result *tracking.Analysis) {
	// Show the member with the most crashes, or else the leader, or else the first.
	switch {
	case len(c.degraded) == 0:
		c.first = result
	case result.Crashes > c.first.Crashes:
		c.first = result
	case result.Leader && c.first.Crashes == 0:
		c.first = result
	}

	c.degraded = append(c.degraded, id)
	c.judged++
	if result.Leader {
		c.leader = true
	}
}

// betterEvidence reports whether the canary result a is more informative to show to operators than other: other is nil,
// or a has passed while other reached no verdict.
func betterEvidence(a, other *tracking.Analysis) bool {
	if other == nil {
		return true
	}
	return a.Verdict == tracking.VerdictPassed && other.Verdict == tracking.VerdictNotJudged
}

// withoutSeries returns a copy of a without its time series, which is small enough to store in the run.
func withoutSeries(a *tracking.Analysis) *tracking.Analysis {
	small := *a
	small.Before.Series = nil
	small.After.Series = nil
	return &small
}

// isCanary reports whether a turn that is granted now is a canary: an early test of the release, whose failure always
// aborts the upgrade. If members upgrade in batches (waves), the turns of the first wave of r are. Otherwise every turn
// is, until a member has been judged on client requests.
func (v *View) isCanary(r tracking.Run) bool {
	if v.InWaves() {
		return r.Wave.Number == 1
	}
	return !v.judgedByClients()
}

// judgedByClients reports whether client requests have led to a verdict on a member that had its turn in this run.
// Until then the release is untested under real traffic, and further members count as canaries.
func (v *View) judgedByClients() bool {
	evidence := v.Run.Analyzed().Evidence
	if evidence == nil {
		return false
	}
	if restsOnRequests(evidence) {
		return true
	}

	return v.anyMember(func(id string) bool {
		result := v.analysisOf(id)
		return result != nil && restsOnRequests(result) && v.TurnResult(id) != nil
	})
}

// restsOnRequests reports whether client requests have led to the verdict in result.
func restsOnRequests(result *tracking.Analysis) bool {
	if result.Verdict == tracking.VerdictDegraded {
		return result.Before.Requests > 0 && result.After.Requests > 0
	}
	return result.Verdict == tracking.VerdictPassed
}

// nextCanary adds a canary to a first wave that would otherwise end without testing the release on client requests.
// It moves a follower with client traffic to the front of due, the members that await a turn, and sets extends. If no
// canary is needed or available, it returns due unchanged.
func (v *View) nextCanary(due []string) (ordered []string, extends bool) {
	wave := v.wave()
	inFirstWave := v.InWaves() && wave.Number == 1
	waveOver := wave.Ended >= wave.Size && len(v.Run.Turns) == 0
	if !inFirstWave || !waveOver {
		return due, false
	}

	// A release that reports no analysis at all cannot be judged, and does not extend the wave.
	canBeJudged := AnalyzesCanaries(&v.Run) && v.Run.Analyzed().Evidence != nil
	if !canBeJudged || v.judgedByClients() {
		return due, false
	}

	for i, id := range due {
		if v.checkResult(id).Traffic && !v.isLeader(id) {
			return slices.Concat([]string{id}, due[:i], due[i+1:]), true
		}
	}
	return due, false
}

// noteVerdict records the local member's failed canary verdict in run, if that verdict caused the member's rollback.
func (v *View) noteVerdict(run *tracking.Run) {
	own := v.Local.Analysis
	if own == nil || own.Verdict != tracking.VerdictFailed || own.Run != run.Chain() {
		return
	}

	run.Analysis = run.Analyzed()
	run.Analysis.Evidence = withoutSeries(own)
	run.Turn(v.Self).Verdict = own.Verdict
}

// deferred reports whether a member was rolled back by canary analysis, and was promised a second turn.
func (v *View) deferred(id string) bool { return slices.Contains(v.Run.Analyzed().Deferred, id) }

// mayDefer reports whether the member of turn, which canary analysis has rolled back, may get a second turn instead of
// failing the run. before is the number of other failed turns that will be deferred first.
func (v *View) mayDefer(turn tracking.Turn, before int) bool {
	rolledBack := turn.State == tracking.TurnFailed && turn.Reason == reasons.PutBack
	if !rolledBack || turn.Verdict != tracking.VerdictFailed {
		return false
	}

	// A run allows one such member, plus one per hundred members: an unrelated outage that coincides with a restart
	// looks like a bad release, and large runs occasionally meet one.
	allowance := min(1+len(v.Members)/limits.SecondTurnOneIn, maxListed)
	used := len(v.Run.Analyzed().Deferred) + before
	if used >= allowance {
		return false
	}

	if v.deferred(turn.Member) {
		return false // this was its second turn
	}
	if v.holdsQuorum(turn.Member) || v.Run.Wish == tracking.Cancel {
		return false
	}
	return !v.isCanary(v.Run) // a failed canary always aborts the upgrade
}

// deferTurn removes turn, which has failed canary analysis, and schedules a second turn for its member at the end of
// the run, in case an unrelated outage caused the failure.
func (v *View) deferTurn(turn tracking.Turn) Step {
	step := v.dropTurn(turn.Member, "member.deferred", "gets a second turn at the end of the run: "+turn.Text)

	state := step.Run.Analyzed()
	state.Deferred = append(slices.Clip(state.Deferred), turn.Member)
	step.Run.Analysis = state

	v.endInWave(&step.Run)
	return step
}

// deferredLast filters due, the members that await a turn, so that those which have failed canary analysis get their
// second turn last: it omits them unless no others are left.
func (v *View) deferredLast(due []string) []string {
	if len(v.Run.Analyzed().Deferred) == 0 {
		return due
	}
	if others := slices.DeleteFunc(slices.Clone(due), v.deferred); len(others) > 0 {
		return others
	}
	return due
}

// analysisWait returns the wait reason for a healthy member whose trial canary analysis has prolonged.
func analysisWait(turn tracking.Turn, rejoin *tracking.Rejoin) *tracking.Waiting {
	activity := cmp.Or(rejoin.Awaits, "is comparing it with the previous binary")
	return &tracking.Waiting{
		Gate:    GateHealth,
		Reason:  reasons.Soaking,
		Member:  turn.Member,
		Message: turn.Member + " is healthy; canary analysis " + activity,
		Until:   rejoin.AnalyzedUntil,
		Owner:   "when it is accepted at the latest, if it stays healthy",
		Do:      "nothing",
	}
}

// StatusAnalysis returns the canary analysis section of the status, or nil if there is no result.
func (v *View) StatusAnalysis() *api.StatusAnalysis {
	v = v.WithDueAlarms()
	shown, resultOf, ok := v.analysisToShow()
	if !ok {
		return nil
	}

	count := v.countVerdicts(resultOf)
	evidence := v.evidenceToShow(shown, count, resultOf)
	if evidence == nil {
		return nil
	}

	getsNoSecondTurn := func(id string) bool {
		return v.Run.Status != tracking.Working || v.Finished(id) || v.failure(id) != nil
	}
	return &api.StatusAnalysis{
		Evidence: *evidence,
		Alarm:    shown.Alarm,
		Held:     v.pausedForAlarm(),
		Degraded: count.degraded[:min(len(count.degraded), maxListed)],
		Deferred: slices.DeleteFunc(slices.Clone(shown.Deferred), getsNoSecondTurn),
	}
}

// analysisToShow returns the analysis that the status shows, with the current text of its alarm, and the members'
// verdicts on its release. ok is false if there is no such analysis.
func (v *View) analysisToShow() (_ tracking.RunAnalysis, _ verdicts, ok bool) {
	// inEffect is the canary alarm that is in effect, with an up-to-date text. Its Version is "" if there is none.
	var inEffect api.Alarm
	if all := v.Alarms(nil); len(all) > 0 && all[0].Source == situation.AlarmCanary { // canary alarms are listed first
		inEffect = all[0]
	}

	// Show this run's analysis if it has raised that alarm.
	ofThisRun := v.Run.Analyzed()
	if ofThisRun.Alarm != "" && VersionOf(ofThisRun) == inEffect.Version {
		ofThisRun.Alarm = inEffect.Text
		return ofThisRun, v.analysisOf, true
	}

	// While no run is in progress, show the analysis of an earlier run if that one has raised the alarm. Older commands
	// and the web page read only this section of the status, and would otherwise miss the alarm.
	if v.Run.Status != tracking.Working {
		for _, ofEarlierRun := range v.Run.Alarms { // Run.Alarms stores whole analyses
			if VersionOf(ofEarlierRun) == inEffect.Version {
				ofEarlierRun.Alarm = inEffect.Text
				return ofEarlierRun, v.verdictsOn(inEffect.Version), true
			}
		}
	}

	// There is no alarm to show, so show this run's analysis without one, provided that the run has started.
	if v.Run.Started.IsZero() {
		return tracking.RunAnalysis{}, nil, false
	}
	ofThisRun.Alarm = ""
	return ofThisRun, v.analysisOf, true
}

// evidenceToShow returns the one member's result that the status shows for the analysis shown, or nil if there is none.
func (v *View) evidenceToShow(shown tracking.RunAnalysis, count verdictCount, resultOf verdicts) *tracking.Analysis {
	// Unless there is an alarm to explain, show the trial that the run is waiting for.
	if shown.Alarm == "" {
		if awaited := v.awaitedVerdict(); awaited != nil {
			return awaited
		}
		for _, turn := range v.Run.Turns {
			if live := v.analysisOf(turn.Member); live != nil && turn.State == tracking.Rejoining {
				return live
			}
		}
	}

	// If the analysis has stored no result, take the best one that count has found in the members' reports.
	stored := shown.Evidence
	if stored == nil {
		return cmp.Or(count.first, count.failed) // a trial may fail after its run was cancelled
	}

	// Prefer to show a degraded member, unless the stored result explains why the run has failed.
	explainsFailure := stored.Verdict == tracking.VerdictFailed && v.Run.Status == tracking.Failed
	if len(count.degraded) > 0 && stored.Verdict != tracking.VerdictDegraded && !explainsFailure {
		return count.first // a degraded member's result
	}

	// The member's report has the time series, and may be newer.
	if latest := resultOf(stored.Member); latest != nil && latest.Verdict == stored.Verdict {
		return latest
	}
	return stored
}
