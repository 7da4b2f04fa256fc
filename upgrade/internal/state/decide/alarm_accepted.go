package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// An operator who overrules an alarm accepts the findings of its evidence, and nothing else. Members go on reporting an
// accepted finding as degraded, but prefer any other.

// maxAccepted limits RunAnalysis.Accepted. The oldest keys are dropped.
const maxAccepted = 256

// withAccepted returns state with the findings of its alarm added to the accepted ones, if that alarm is overruled.
func withAccepted(state runstate.RunAnalysis, overruled bool) runstate.RunAnalysis {
	if !overruled || state.Alarm == "" || state.Evidence == nil {
		return state
	}

	keys := Union(state.Accepted, state.Evidence.Findings)
	excess := max(0, len(keys)-maxAccepted)
	state.Accepted = keys[excess:]
	state.AcceptedCrashes = max(state.AcceptedCrashes, state.Evidence.Crashes)
	return state
}

// acceptedOf returns the state of the analysis of version, with everything that operators have accepted so far.
func acceptedOf(run *runstate.Run, version string) runstate.RunAnalysis {
	// The run's own analysis keeps what was accepted even after its alarm has ended.
	states := append(slices.Clip(storedAlarms(run)), run.Analyzed())
	for _, state := range states {
		if VersionOf(state) == version {
			return withAccepted(state, state.Held)
		}
	}
	return runstate.RunAnalysis{}
}

// AcceptedFindings returns the keys of the findings about version that operators have accepted.
func AcceptedFindings(r *runstate.Run, version string) []string {
	return acceptedOf(r, version).Accepted
}

// MainFinding returns the key of the finding that a is about, or "". a may be nil.
func MainFinding(a *tracking.Analysis) string {
	if a == nil || len(a.Findings) == 0 {
		return ""
	}
	return a.Findings[0]
}

// IsNewFinding reports whether a, which may be nil, is degraded for a reason that no operator has accepted. A commit
// accepts everything.
func IsNewFinding(r *runstate.Run, a *tracking.Analysis) bool {
	return a != nil && r.Committed.IsZero() && isNew(acceptedOf(r, a.Version), a)
}

// isNew reports whether result is degraded beyond what is accepted.
func isNew(accepted runstate.RunAnalysis, result *tracking.Analysis) bool {
	if result.Verdict != tracking.VerdictDegraded {
		return false
	}
	if result.Crashes > accepted.AcceptedCrashes {
		return true
	}

	// A verdict about crashes names no finding.
	key := MainFinding(result)
	return key != "" && !finding.Covers(accepted.Accepted, key)
}

// where returns verdicts in which a degraded member counts as passed, unless counts is true for its result.
func (all Verdicts) where(counts func(*tracking.Analysis) bool) Verdicts {
	return func(id string) *tracking.Analysis {
		result := all(id)
		degraded := result != nil && result.Verdict == tracking.VerdictDegraded
		if !degraded || counts(result) {
			return result
		}

		passed := *result
		passed.Verdict = tracking.VerdictPassed
		return &passed
	}
}

// countForAlarm summarizes the members' verdicts for an alarm. A finding is new unless an operator has accepted it, as
// recorded in accepted. If the new findings warrant an alarm on their own, only those are counted, and hasNew is true.
// The count's field First is the result that becomes the alarm's evidence.
func (v *View) countForAlarm(accepted runstate.RunAnalysis, verdict Verdicts) (_ VerdictCount, hasNew bool) {
	all := v.CountVerdicts(verdict)
	if !all.warrantsAlarm() {
		return all, false
	}

	// Try the new findings against the previous binary first, because only they can hold the run.
	newFindings := verdict.where(func(a *tracking.Analysis) bool { return isNew(accepted, a) })
	if count := v.CountVerdicts(newFindings.where(isWorseThanPrevious)); count.warrantsAlarm() {
		return count, true
	}

	// The new findings may warrant an alarm only together with those against the last good version. Such an alarm must
	// not hold the run, so its evidence is a finding against the last good version.
	if count := v.CountVerdicts(newFindings); count.warrantsAlarm() {
		count.First = v.CountVerdicts(newFindings.where(isOnlyWorseThanLastGood)).First
		return count, true
	}

	// The new findings alone warrant no alarm, so the evidence is an accepted finding.
	all.First = v.acceptedEvidence(accepted, verdict)
	return all, false
}

// acceptedEvidence picks the evidence for an alarm among the findings that an operator has accepted. A new finding that
// affects too few members must not become the evidence, or it would count as accepted too.
func (v *View) acceptedEvidence(accepted runstate.RunAnalysis, verdict Verdicts) *tracking.Analysis {
	onlyAccepted := verdict.where(func(a *tracking.Analysis) bool { return !isNew(accepted, a) })
	return v.CountVerdicts(onlyAccepted).First
}

// isWorseThanPrevious reports whether the finding in result comes from a comparison with the member's previous binary.
// Only such a finding can hold a run.
func isWorseThanPrevious(result *tracking.Analysis) bool {
	return result.LastGood == ""
}

// isOnlyWorseThanLastGood reports whether result, which may be nil, is degraded only in comparison with the last good
// version. The release is then no worse than the one that it replaces, and a dependency may be at fault.
func isOnlyWorseThanLastGood(result *tracking.Analysis) bool {
	return result != nil && result.LastGood != ""
}

// The ranks of a member's canary results, least significant first.
const (
	rankNoVerdict = iota
	rankPassed
	rankDegraded        // for a reason that is not new
	rankNewFinding      // degraded for a new reason, but only in comparison with the last good version
	rankWorseThanBefore // degraded for a new reason that can hold the run
	rankFailed
)

// Significance ranks the results of one member, which reports the highest. result may be nil.
func Significance(run *runstate.Run, result *tracking.Analysis) int {
	switch {
	case result == nil:
		return rankNoVerdict
	case result.Verdict == tracking.VerdictFailed:
		return rankFailed
	case IsNewFinding(run, result) && result.LastGood == "":
		return rankWorseThanBefore
	case IsNewFinding(run, result):
		return rankNewFinding
	case result.Verdict == tracking.VerdictDegraded:
		return rankDegraded
	case result.Verdict == tracking.VerdictPassed:
		return rankPassed
	}
	return rankNoVerdict
}
