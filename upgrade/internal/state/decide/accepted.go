package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// An operator who overrules an alarm accepts the findings of its evidence, and nothing else. Members go on reporting an
// accepted finding as degraded, as older library versions expect, but prefer any other.

// maxAccepted limits RunAnalysis.Accepted. The oldest keys are dropped.
const maxAccepted = 256

// withAccepted returns a with the findings of its alarm added to the accepted ones, if that alarm is overruled.
func withAccepted(a tracking.RunAnalysis, overruled bool) tracking.RunAnalysis {
	if !overruled || a.Alarm == "" || a.Evidence == nil {
		return a
	}
	all := Union(a.Accepted, a.Evidence.Findings)
	a.Accepted = all[max(0, len(all)-maxAccepted):]
	a.AcceptedCrashes = max(a.AcceptedCrashes, a.Evidence.Crashes)
	return a
}

// acceptedOf returns the state of the analysis of version, with everything that operators have accepted so far.
func acceptedOf(r *tracking.Run, version string) tracking.RunAnalysis {
	for _, a := range append(slices.Clip(storedAlarms(r)), r.Analyzed()) {
		if VersionOf(a) == version {
			return withAccepted(a, a.Held)
		}
	}
	return tracking.RunAnalysis{}
}

// AcceptedFindings returns the keys of the findings about version that operators have accepted.
func AcceptedFindings(r *tracking.Run, version string) []string {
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
func IsNewFinding(r *tracking.Run, a *tracking.Analysis) bool {
	return a != nil && r.Committed.IsZero() && isNew(acceptedOf(r, a.Version), a)
}

// isNew reports whether a is degraded beyond what is accepted. Older library versions name no findings, so only their
// crashes can be new.
func isNew(accepted tracking.RunAnalysis, a *tracking.Analysis) bool {
	if a.Verdict != tracking.VerdictDegraded {
		return false
	}
	if a.Crashes > accepted.AcceptedCrashes {
		return true
	}
	key := MainFinding(a)
	return key != "" && !finding.Covers(accepted.Accepted, key)
}

// where returns verdicts in which a degraded member counts as passed, unless counts is true for its result.
func (all verdicts) where(counts func(*tracking.Analysis) bool) verdicts {
	return func(id string) *tracking.Analysis {
		a := all(id)
		if a == nil || a.Verdict != tracking.VerdictDegraded || counts(a) {
			return a
		}
		passed := *a
		passed.Verdict = tracking.VerdictPassed
		return &passed
	}
}

// countForAlarm counts the verdicts for an alarm. If the findings that are not accepted warrant one, it counts only
// those, and reports true.
func (v *View) countForAlarm(accepted tracking.RunAnalysis, verdict verdicts) (_ verdictCount, hasNew bool) {
	all := v.countVerdicts(verdict)
	if !all.warrantsAlarm() {
		return all, false
	}

	unaccepted := verdict.where(func(a *tracking.Analysis) bool { return isNew(accepted, a) })
	worseThanBefore := unaccepted.where(func(a *tracking.Analysis) bool { return a.LastGood == "" })
	if count := v.countVerdicts(worseThanBefore); count.warrantsAlarm() {
		return count, true
	}
	if count := v.countVerdicts(unaccepted); count.warrantsAlarm() {
		// The members that are worse than before are too few to hold the run, so they are not the evidence.
		count.first = v.countVerdicts(unaccepted.where(func(a *tracking.Analysis) bool { return a.LastGood != "" })).first
		return count, true
	}

	// A new finding on too few members must not become evidence, or it would count as accepted.
	all.first = v.countVerdicts(verdict.where(func(a *tracking.Analysis) bool { return !isNew(accepted, a) })).first
	return all, false
}

// Significance ranks the results of one member, which reports the highest. a may be nil.
func Significance(r *tracking.Run, a *tracking.Analysis) int {
	switch {
	case a == nil:
		return 0
	case a.Verdict == tracking.VerdictFailed:
		return 5
	case IsNewFinding(r, a) && a.LastGood == "":
		return 4
	case IsNewFinding(r, a):
		return 3
	case a.Verdict == tracking.VerdictDegraded:
		return 2
	case a.Verdict == tracking.VerdictPassed:
		return 1
	}
	return 0
}
