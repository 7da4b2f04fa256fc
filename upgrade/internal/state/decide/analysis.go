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
	was := analysisIn(v.Reports[v.Self])
	is := v.Local.Analysis
	if is != nil && v.Run.ID == "" { // nothing is written before the first run
		return false
	}
	return (was == nil) != (is == nil) || is != nil && (!was.At.Equal(is.At) || was.Verdict != is.Verdict) ||
		MainFinding(was) != MainFinding(is) ||
		UnderWay(&v.Run) && crashesIn(v.Reports[v.Self]) != v.Local.Crashes
}

// crashesIn returns the number of crashes in r, or 0 if an earlier process has reported it.
func crashesIn(r tracking.Report) int {
	if r.CrashesOf != r.Boot {
		return 0
	}
	return r.Crashes
}

// ReportAnalysis copies the local member's latest canary result into its report r. The time series are included only if
// the status may show them, because the leader reads the reports of all members.
func (v *View) ReportAnalysis(r *tracking.Report) {
	r.Crashes = v.Local.Crashes
	r.CrashesOf = ""
	if r.Crashes > 0 {
		r.CrashesOf = v.Boot
	}
	own := v.Local.Analysis
	shown := v.Run.Analyzed().Evidence
	switch {
	case own == nil || v.Run.ID == "":
		r.Analysis = nil
		r.AnalysisOf = ""
	case v.Local.OnTrial, own.Verdict == tracking.VerdictDegraded, own.Verdict == tracking.VerdictFailed,
		own.Run == v.Run.Chain() && (betterEvidence(own, shown) || shown.Member == v.Self):
		r.Analysis = own
		r.AnalysisOf = v.Boot
	default:
		r.Analysis = withoutSeries(own)
		r.AnalysisOf = v.Boot
	}
}

// analysisOf returns a member's canary result for this run, or nil if the member has none or is unhealthy.
func (v *View) analysisOf(id string) *tracking.Analysis {
	if a := analysisIn(v.Reports[id]); a != nil && a.Run == v.Run.Chain() && a.Member == id && v.Healthy(id) {
		return a
	}
	return nil
}

// verdicts returns a member's canary result on one release, or nil if it has none.
type verdicts func(id string) *tracking.Analysis

// verdictsOn is like analysisOf, for the results on version from any run.
func (v *View) verdictsOn(version string) verdicts {
	return func(id string) *tracking.Analysis {
		if a := analysisIn(v.Reports[id]); a != nil && a.Version == version && a.Member == id && v.Healthy(id) {
			return a
		}
		return nil
	}
}

// A verdictCount summarizes the canary results of all members.
type verdictCount struct {
	judged   int // number of members that have passed or are degraded
	degraded []string
	leader   bool               // a member is degraded in its role as the leader
	first    *tracking.Analysis // result of the first degraded member, or else of one that has had its turn
	failed   *tracking.Analysis // result of a member that has rolled back
}

// countVerdicts summarizes the canary results of all healthy members, to decide whether to raise the alarm. It also
// picks one result to show to operators (first), preferably a degraded one.
func (v *View) countVerdicts(verdict verdicts) (t verdictCount) {
	for _, m := range v.Members {
		id := string(m.ID)
		a := verdict(id)
		switch {
		case a == nil:
			continue
		case a.Verdict == tracking.VerdictFailed:
			t.failed = a
			continue
		case a.Verdict == tracking.VerdictDegraded:
			t.degraded = append(t.degraded, id)
			if len(t.degraded) == 1 || a.Crashes > t.first.Crashes || a.Leader && t.first.Crashes == 0 {
				t.first = a
			}
			t.judged = t.judged + 1
			t.leader = t.leader || a.Leader
		case a.Verdict == tracking.VerdictPassed:
			t.judged++
		}
		if betterEvidence(a, t.first) && v.TurnResult(id) != nil {
			t.first = a
		}
	}
	return t
}

// betterEvidence reports whether the canary result a is more informative to show to operators than other: other is nil,
// or a has passed while other reached no verdict.
func betterEvidence(a, other *tracking.Analysis) bool {
	return other == nil || other.Verdict == tracking.VerdictNotJudged && a.Verdict == tracking.VerdictPassed
}

// withoutSeries returns a copy of a without its time series, which is small enough to store in the run.
func withoutSeries(a *tracking.Analysis) *tracking.Analysis {
	s := *a
	s.Before.Series, s.After.Series = nil, nil
	return &s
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
	judged := func(a *tracking.Analysis) bool {
		return a != nil && (a.Verdict == tracking.VerdictPassed ||
			a.Verdict == tracking.VerdictDegraded && a.Before.Requests > 0 && a.After.Requests > 0)
	}
	if e := v.Run.Analyzed().Evidence; e == nil || judged(e) {
		return e != nil
	}
	return v.anyMember(func(id string) bool { return judged(v.analysisOf(id)) && v.TurnResult(id) != nil })
}

// nextCanary adds another canary to the first wave (batch of members) if that would end without testing the release on
// client requests. It then moves a member with client traffic to the front of due, the members that await a turn, and
// returns true. A release that reports no analysis at all cannot be judged, and does not extend the wave.
func (v *View) nextCanary(due []string) (ordered []string, extends bool) {
	w := v.wave()
	firstWaveOver := v.InWaves() && w.Number == 1 && w.Ended >= w.Size && len(v.Run.Turns) == 0
	if !firstWaveOver || !AnalyzesCanaries(&v.Run) || v.Run.Analyzed().Evidence == nil || v.judgedByClients() {
		return due, false
	}
	i := slices.IndexFunc(due, func(id string) bool { return v.checkResult(id).Traffic && !v.isLeader(id) })
	if i < 0 {
		return due, false
	}
	return slices.Concat(due[i:i+1], due[:i], due[i+1:]), true
}

// noteVerdict records the local member's failed canary verdict in r, if that verdict caused the member's rollback.
func (v *View) noteVerdict(r *tracking.Run) {
	if own := v.Local.Analysis; own != nil && own.Verdict == tracking.VerdictFailed && own.Run == r.Chain() {
		r.Analysis = r.Analyzed()
		r.Analysis.Evidence, r.Turn(v.Self).Verdict = withoutSeries(own), own.Verdict
	}
}

// deferred reports whether a member was rolled back by canary analysis, and was promised a second turn.
func (v *View) deferred(id string) bool { return slices.Contains(v.Run.Analyzed().Deferred, id) }

// mayDefer reports whether the member of t, which canary analysis has rolled back, may get a second turn instead of
// failing the run. before is the number of other failed turns that will be deferred first.
//
// A run allows one such member, plus one per hundred members: an unrelated outage that coincides with a restart looks
// like a bad release, and large runs occasionally meet one.
func (v *View) mayDefer(t tracking.Turn, before int) bool {
	allowance := min(1+len(v.Members)/limits.SecondTurnOneIn, maxListed)
	return t.State == tracking.TurnFailed && t.Reason == reasons.PutBack && t.Verdict == tracking.VerdictFailed &&
		len(v.Run.Analyzed().Deferred)+before < allowance && !v.deferred(t.Member) && !v.holdsQuorum(t.Member) &&
		v.Run.Wish != tracking.Cancel && !v.isCanary(v.Run)
}

// deferTurn removes the turn t, which has failed canary analysis, and schedules a second turn for its member at the end
// of the run, in case an unrelated outage caused the failure.
func (v *View) deferTurn(t tracking.Turn) Step {
	s := v.dropTurn(t.Member, "member.deferred", "gets a second turn at the end of the run: "+t.Text)
	s.Run.Analysis = s.Run.Analyzed()
	s.Run.Analysis.Deferred = append(slices.Clip(s.Run.Analysis.Deferred), t.Member)
	v.endInWave(&s.Run)
	return s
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
func analysisWait(t tracking.Turn, e *tracking.Rejoin) *tracking.Waiting {
	return &tracking.Waiting{
		Gate: GateHealth, Reason: reasons.Soaking, Member: t.Member,
		Message: t.Member + " is healthy; canary analysis " + cmp.Or(e.Awaits, "is comparing it with the previous binary"),
		Until:   e.AnalyzedUntil, Owner: "when it is accepted at the latest, if it stays healthy",
		Do: "nothing",
	}
}

// StatusAnalysis returns the canary analysis section of the status, or nil if there is no result.
//
// At rest, an alarm of an earlier release takes precedence over a run without one, since older commands and the page
// read only this section.
func (v *View) StatusAnalysis() *api.StatusAnalysis {
	v = v.WithDueAlarms()
	a := v.Run.Analyzed()
	verdict := verdicts(v.analysisOf)
	alarm := api.Alarm{}
	if all := v.Alarms(nil); len(all) > 0 && all[0].Source == situation.AlarmCanary {
		alarm = all[0]
	}
	switch earlier := slices.IndexFunc(v.Run.Alarms, func(e tracking.RunAnalysis) bool { return VersionOf(e) == alarm.Version }); {
	case a.Alarm != "" && alarm.Version == VersionOf(a):
		a.Alarm = alarm.Text
	case earlier >= 0 && v.Run.Status != tracking.Working:
		a, verdict = v.Run.Alarms[earlier], v.verdictsOn(alarm.Version)
		a.Alarm = alarm.Text
	case v.Run.Started.IsZero():
		return nil
	default:
		a.Alarm = ""
	}
	t := v.countVerdicts(verdict)
	evidence := a.Evidence
	if evidence != nil { // the report has the series, and may be newer
		if latest := verdict(evidence.Member); latest != nil && latest.Verdict == evidence.Verdict {
			evidence = latest
		}
	}
	// Prefer to show a degraded member, unless the stored result explains why the run has failed.
	explainsFailure := evidence != nil && evidence.Verdict == tracking.VerdictFailed && v.Run.Status == tracking.Failed
	if evidence == nil || len(t.degraded) > 0 && evidence.Verdict != tracking.VerdictDegraded && !explainsFailure {
		evidence = t.first
	}
	for _, turn := range v.Run.Turns {
		if live := v.analysisOf(turn.Member); live != nil && turn.State == tracking.Rejoining && a.Alarm == "" {
			evidence = live
			break
		}
	}
	if a.Alarm == "" {
		evidence = cmp.Or(v.awaitedVerdict(), evidence)
	}
	evidence = cmp.Or(evidence, t.failed) // a trial may fail after its run was cancelled
	if evidence == nil {
		return nil
	}
	return &api.StatusAnalysis{
		Evidence: *evidence, Alarm: a.Alarm, Held: v.pausedForAlarm(), Degraded: t.degraded[:min(len(t.degraded), maxListed)],
		Deferred: slices.DeleteFunc(slices.Clone(a.Deferred), func(id string) bool {
			return v.Run.Status != tracking.Working || v.Finished(id) || v.failure(id) != nil
		}),
	}
}
