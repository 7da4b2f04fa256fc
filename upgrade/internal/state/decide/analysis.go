package decide

import (
	"cmp"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Each member judges its own binary (package canary), and reports the result. This file has what a run does about it.

const (
	// ByAnalysis is who pauses a run for an alarm. The pause is an ordinary one, so every released leader obeys it.
	ByAnalysis = "canary analysis"

	// ByPolicy is who stages and starts by the update policy. No login has such a name.
	ByPolicy = "the automatic upgrade"
)

// A release that gets automatic retries, from the feed or in a catch-up, is tried MaxTries times in all, RetryGap apart.
const (
	MaxTries = 3
	RetryGap = 24 * time.Hour
)

// analysisIn returns the result that the present process of a member has reported; nil if there is none.
func analysisIn(r tracking.Report) *tracking.Analysis {
	if r.AnalysisOf != r.Boot {
		return nil
	}
	return r.Analysis
}

// analysisUnreported reports whether the report of the local member lacks its latest result.
func (v View) analysisUnreported() bool {
	was, is := analysisIn(v.Reports[v.Self]), v.Local.Analysis
	if is != nil && is.Run != v.Run.Chain() { // nobody reads it, and there may be no run at all
		return false
	}
	return (was == nil) != (is == nil) || is != nil && (!was.At.Equal(is.At) || was.Verdict != is.Verdict)
}

// ReportAnalysis puts the latest result of the local member into its report r. Only a result that a status may show
// keeps its series, because a leader reads the reports of all members.
func (v View) ReportAnalysis(r *tracking.Report) {
	own, shown := v.Local.Analysis, v.Run.Analyzed().Evidence
	switch {
	case own == nil || own.Run != v.Run.Chain():
		r.Analysis, r.AnalysisOf = nil, ""
	case v.Local.OnTrial, own.Verdict == tracking.VerdictDegraded, own.Verdict == tracking.VerdictFailed,
		betterEvidence(own, shown), shown.Member == v.Self:
		r.Analysis, r.AnalysisOf = own, v.Boot
	default:
		r.Analysis, r.AnalysisOf = withoutSeries(own), v.Boot
	}
}

// analysisOf returns the result of a member for this run; nil if it has none, or does not respond.
func (v View) analysisOf(id string) *tracking.Analysis {
	if a := analysisIn(v.Reports[id]); a != nil && a.Run == v.Run.Chain() && a.Member == id && v.Healthy(id) {
		return a
	}
	return nil
}

// A verdictCount has the results of all members.
type verdictCount struct {
	judged   int // passed or degraded
	degraded []string
	leader   bool               // one of those is degraded as the leader
	first    *tracking.Analysis // of a member that is degraded, or else of one that has had its turn
	failed   *tracking.Analysis // of a member that has rolled back
}

func (v View) countVerdicts() (t verdictCount) {
	for _, m := range v.Members {
		id := string(m.ID)
		a := v.analysisOf(id)
		switch {
		case a == nil:
			continue
		case a.Verdict == tracking.VerdictFailed:
			t.failed = a
			continue
		case a.Verdict == tracking.VerdictDegraded:
			if t.degraded = append(t.degraded, id); len(t.degraded) == 1 {
				t.first = a
			}
			t.judged, t.leader = t.judged+1, t.leader || a.Leader
		case a.Verdict == tracking.VerdictPassed:
			t.judged++
		}
		if betterEvidence(a, t.first) && v.LastWord(id) != nil {
			t.first = a
		}
	}
	return t
}

// betterEvidence reports whether a is better evidence than that of another member, which may be nil.
func betterEvidence(a, other *tracking.Analysis) bool {
	return other == nil || other.Verdict == tracking.VerdictNotJudged && a.Verdict == tracking.VerdictPassed
}

// withoutSeries returns a without its series, for the run.
func withoutSeries(a *tracking.Analysis) *tracking.Analysis {
	s := *a
	s.Before.Series, s.After.Series = nil, nil
	return &s
}

// isCanary reports whether a turn that is granted now belongs to the first wave of r. Without waves, every turn does
// until a member was judged by its clients.
func (v View) isCanary(r tracking.Run) bool {
	if v.InWaves() {
		return r.Wave.Number == 1
	}
	return !v.judgedByClients()
}

// judgedByClients reports whether client requests have led to a verdict on a member that had its turn in this run.
func (v View) judgedByClients() bool {
	judged := func(a *tracking.Analysis) bool {
		return a != nil && (a.Verdict == tracking.VerdictPassed ||
			a.Verdict == tracking.VerdictDegraded && a.Before.Requests > 0 && a.After.Requests > 0)
	}
	if e := v.Run.Analyzed().Evidence; e == nil || judged(e) {
		return e != nil
	}
	return slices.ContainsFunc(v.Members, func(m cluster.Member) bool {
		return judged(v.analysisOf(string(m.ID))) && v.LastWord(string(m.ID)) != nil
	})
}

// nextCanary returns due with a member that has client traffic first, if the first wave would otherwise end unjudged.
// A release that reports no analysis at all cannot be judged, and does not extend the wave.
func (v View) nextCanary(due []string) (ordered []string, extends bool) {
	w := v.wave()
	if !v.InWaves() || w.Number != 1 || w.Ended < w.Size || len(v.Run.Turns) > 0 || !Judges(v.Run) ||
		v.Run.Analyzed().Evidence == nil || v.judgedByClients() {
		return due, false
	}
	i := slices.IndexFunc(due, func(id string) bool { return v.checkResult(id).Traffic && !v.isLeader(id) })
	if i < 0 {
		return due, false
	}
	return slices.Concat(due[i:i+1], due[:i], due[i+1:]), true
}

// noteVerdict adds to r that canary analysis has caused the rollback of the local member, if it has.
func (v View) noteVerdict(r *tracking.Run) {
	if own := v.Local.Analysis; own != nil && own.Verdict == tracking.VerdictFailed && own.Run == r.Chain() {
		r.Analysis = r.Analyzed()
		r.Analysis.Evidence, r.Turn(v.Self).Verdict = withoutSeries(own), own.Verdict
	}
}

// deferred reports whether a member was rolled back by canary analysis, and was promised a second turn.
func (v View) deferred(id string) bool { return slices.Contains(v.Run.Analyzed().Deferred, id) }

// mayDefer reports whether the failed turn t falls within the allowance, if that many others are deferred before it. An
// outage that happens to begin with a restart looks like a bad release, and in a large run that happens now and then.
func (v View) mayDefer(t tracking.Turn, before int) bool {
	allowance := min(1+len(v.Members)/100, maxListed)
	return t.State == tracking.TurnFailed && t.Reason == reasons.PutBack && t.Verdict == tracking.VerdictFailed &&
		len(v.Run.Analyzed().Deferred)+before < allowance && !v.deferred(t.Member) && !v.holdsQuorum(t.Member) &&
		v.Run.Wish != tracking.Cancel && !v.isCanary(v.Run)
}

// deferTurn ends the failed turn t, and puts its member at the end of the run.
func (v View) deferTurn(t tracking.Turn) Step {
	s := v.dropTurn(t.Member, "member.deferred", "gets a second turn at the end of the run: "+t.Text)
	s.Run.Analysis = s.Run.Analyzed()
	s.Run.Analysis.Deferred = append(slices.Clip(s.Run.Analysis.Deferred), t.Member)
	v.endInWave(&s.Run)
	return s
}

// deferredLast returns due without the deferred members, unless only those are left.
func (v View) deferredLast(due []string) []string {
	if len(v.Run.Analyzed().Deferred) == 0 {
		return due
	}
	if others := slices.DeleteFunc(slices.Clone(due), v.deferred); len(others) > 0 {
		return others
	}
	return due
}

// analysisWait is the wait for a trial that canary analysis keeps going.
func analysisWait(t tracking.Turn, e *tracking.Rejoin) *tracking.Waiting {
	return &tracking.Waiting{
		Gate: "C", Reason: reasons.Soaking, Member: t.Member,
		Message: t.Member + " is healthy; canary analysis is comparing it with the previous binary",
		Until:   e.AnalyzedUntil, Owner: "when it is accepted at the latest, if it stays healthy",
		Do: "nothing",
	}
}

// StatusAnalysis is the part of the status about canary analysis; nil if there is no result.
func (v View) StatusAnalysis() *api.StatusAnalysis {
	if v.Run.Kind == tracking.KindRollback || v.Run.Started.IsZero() {
		return nil
	}
	a, t := v.Run.Analyzed(), v.countVerdicts()
	if a.Alarm != "" && t.warrantsAlarm() { // the run has the figures of its beginning
		a.Alarm = t.alarmText()
	}
	evidence := a.Evidence
	if evidence != nil { // the report has the series, and may be newer
		if latest := v.analysisOf(evidence.Member); latest != nil && latest.Verdict == evidence.Verdict {
			evidence = latest
		}
	}
	if evidence == nil || len(t.degraded) > 0 && evidence.Verdict != tracking.VerdictDegraded &&
		(evidence.Verdict != tracking.VerdictFailed || v.Run.Status != tracking.Failed) {
		evidence = t.first
	}
	for _, turn := range v.Run.Turns {
		if live := v.analysisOf(turn.Member); live != nil && turn.State == tracking.Rejoining && a.Alarm == "" {
			evidence = live
			break
		}
	}
	if evidence = cmp.Or(evidence, t.failed); evidence == nil { // a trial may fail after its run was cancelled
		return nil
	}
	return &api.StatusAnalysis{
		Evidence: *evidence, Alarm: a.Alarm, Held: v.pausedForAlarm(), Degraded: t.degraded[:min(len(t.degraded), maxListed)],
		Deferred: slices.DeleteFunc(slices.Clone(a.Deferred), func(id string) bool {
			return v.Run.Status != tracking.Working || v.Finished(id) || v.failure(id) != nil
		}),
	}
}
