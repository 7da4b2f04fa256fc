package decide

import (
	"cmp"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// Each member judges its own binary (package canary) and reports the verdict. This file turns the verdicts into steps.
// A member prolongs its trial by setting Rejoin.Soaking, and a cancellation drops such a turn.

const (
	// ByAnalysis is the user name under which an alarm pauses a run. The pause is an ordinary one.
	ByAnalysis = "canary analysis"

	// ByPolicy is the user name under which automatic updates stage and start a run. No login has this name.
	ByPolicy = "the automatic upgrade"
)

// analysisIn returns the canary result in r, or nil if there is none or an earlier process of the member wrote it.
func analysisIn(r runstate.Report) *tracking.Analysis {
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
	return UnderWay(&v.Run) && CrashesIn(v.Reports[v.Self]) != v.Local.Crashes
}

// sameCanaryResult reports whether a and b have the same time, verdict and main finding, or are both nil.
func sameCanaryResult(a, b *tracking.Analysis) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.At.Equal(b.At) && a.Verdict == b.Verdict && MainFinding(a) == MainFinding(b)
}

// CrashesIn returns the number of crashes in r, or 0 if an earlier process has reported it.
func CrashesIn(r runstate.Report) int {
	if r.CrashesOf != r.Boot {
		return 0
	}
	return r.Crashes
}

// ReportAnalysis copies the local member's crashes and its latest canary result into its report.
func (v *View) ReportAnalysis(report *runstate.Report) {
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

// AnalysisOf returns a member's canary result for this run, or nil if the member has none or is unhealthy.
func (v *View) AnalysisOf(id string) *tracking.Analysis {
	result := analysisIn(v.Reports[id])
	matches := result != nil && result.Run == v.Run.Chain() && result.Member == id
	if !matches || !v.Healthy(id) {
		return nil
	}
	return result
}

// Verdicts returns a member's canary result on one release, or nil if it has none.
type Verdicts func(id string) *tracking.Analysis

// VerdictsOn is like AnalysisOf, for the results on version from any run.
func (v *View) VerdictsOn(version string) Verdicts {
	return func(id string) *tracking.Analysis {
		result := analysisIn(v.Reports[id])
		matches := result != nil && result.Version == version && result.Member == id
		if !matches || !v.Healthy(id) {
			return nil
		}
		return result
	}
}

// A VerdictCount summarizes the canary results of all members.
type VerdictCount struct {
	judged   int                // number of members that have passed or are degraded
	Degraded []string           // IDs of the degraded members
	leader   bool               // a member is degraded in its role as the leader
	First    *tracking.Analysis // result of the first degraded member, or else of one that has had its turn
	Failed   *tracking.Analysis // result of a member that has rolled back
}

// CountVerdicts summarizes the canary results of all healthy members, to decide whether to raise the alarm. It also
// picks the result to show to operators, preferably a degraded one.
func (v *View) CountVerdicts(resultOf Verdicts) VerdictCount {
	var count VerdictCount
	for _, member := range v.Members {
		id := string(member.ID)
		result := resultOf(id)
		if result == nil {
			continue
		}

		switch result.Verdict {
		case tracking.VerdictFailed:
			count.Failed = result
			continue // a failed trial is kept apart: it is neither counted nor a candidate for count.First
		case tracking.VerdictDegraded:
			count.countDegraded(id, result) // also puts a degraded result in count.First, the result to show
		case tracking.VerdictPassed:
			count.judged++
		}

		// While no result is degraded, show the most informative one from a member that has had its turn.
		if betterEvidence(result, count.First) && v.TurnResult(id) != nil {
			count.First = result
		}
	}
	return count
}

// countDegraded adds the degraded result of member id to c.
func (c *VerdictCount) countDegraded(id string, result *tracking.Analysis) {
	// Show the member with the most crashes, or else the leader, or else the first.
	switch {
	case len(c.Degraded) == 0:
		c.First = result
	case result.Crashes > c.First.Crashes:
		c.First = result
	case result.Leader && c.First.Crashes == 0:
		c.First = result
	}

	c.Degraded = append(c.Degraded, id)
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
func (v *View) isCanary(r runstate.Run) bool {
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
		result := v.AnalysisOf(id)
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
	if !v.firstWaveEndsUntested() {
		return due, false
	}

	for i, id := range due {
		if v.CheckResult(id).Traffic && !v.IsLeader(id) {
			return slices.Concat([]string{id}, due[:i], due[i+1:]), true
		}
	}
	return due, false
}

// firstWaveEndsUntested reports whether the first wave is over, and canary analysis has yet to judge the release on
// client requests. It is false for a release that reports no analysis at all, which no further canary could judge.
func (v *View) firstWaveEndsUntested() bool {
	wave := v.CurrentWave()
	inFirstWave := v.InWaves() && wave.Number == 1
	waveOver := wave.Ended >= wave.Size && len(v.Run.Turns) == 0
	if !inFirstWave || !waveOver {
		return false
	}

	canBeJudged := AnalyzesCanaries(&v.Run) && v.Run.Analyzed().Evidence != nil
	return canBeJudged && !v.judgedByClients()
}

// noteVerdict records the local member's failed canary verdict in run, if that verdict caused the member's rollback.
func (v *View) noteVerdict(run *runstate.Run) {
	own := v.Local.Analysis
	if own == nil || own.Verdict != tracking.VerdictFailed || own.Run != run.Chain() {
		return
	}

	run.Analysis = run.Analyzed()
	run.Analysis.Evidence = withoutSeries(own)
	run.Turn(v.Self).Verdict = own.Verdict
}

// analysisWait returns the wait reason for a healthy member whose trial canary analysis has prolonged.
func analysisWait(turn tracking.Turn, rejoin *runstate.Rejoin) *tracking.Waiting {
	activity := cmp.Or(rejoin.Awaits, "is comparing it with the previous binary")
	return &tracking.Waiting{
		Gate:    GateHealth,
		Reason:  reasons.Soaking,
		Member:  turn.Member,
		Message: turn.Member + " is on trial; canary analysis " + activity,
		Until:   rejoin.AnalyzedUntil,
		Owner:   "when it is accepted at the latest, unless it fails",
		Do:      "nothing",
	}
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
