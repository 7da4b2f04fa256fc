package screen

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// EndingText returns the final output of a watch. After a failure, it gives the cause, the state and the next steps, in
// that order.
func EndingText(v term.View, s *api.Status) []string {
	sit := situation.In(s)

	// Every hand-over leaves an old process behind for a while, which only the status needs to mention.
	sit.Findings = slices.DeleteFunc(slices.Clone(sit.Findings), func(f situation.Finding) bool {
		return f.Topic == situation.Lingering && f.Severity == situation.Info
	})
	findings := FindingLines(v, sit)
	canary := canaryEndingLines(v, s)

	var lines []string
	switch {
	case v.Plain: // scripts find the result on the line with the timestamp
		lines = slices.Concat(resultLines(v, s, sit), findings, canary)
	case failedByCanary(s):
		lines = slices.Concat(causeLines(v, s), canary, stateLines(v, s), findings)
	case situation.Finished(s) && hasAlarm(s):
		lines = slices.Concat(findings, canary, resultLines(v, s, sit))
	default:
		lines = slices.Concat(resultLines(v, s, sit), findings, canary)
	}
	return slices.Concat(lines, dataLines(v, s), warningLines(v, s), StepLines(v, s, endingSteps(v, s, sit)))
}

// endingSteps returns the next steps. If nothing is wrong and the new binary is still observed, the first step is to
// look again later, since the only other advice would be to roll back.
func endingSteps(v term.View, s *api.Status, sit situation.Situation) []situation.Step {
	observed := longestObservation(s)
	if bake := bakeThatEndsLast(s); bake != nil {
		observed = bake
	}

	onlyRollback := len(sit.Next) == 1 && slices.Contains(sit.Next[0].Command, "rollback")
	if observed == nil || !onlyRollback || !situation.Finished(s) || sit.Severity == situation.Critical {
		return sit.Next
	}

	lookAgain := situation.Step{
		Command: []string{"status"},
		Text:    observed.Version + " is observed until " + v.Clock(observed.Until),
	}
	return append([]situation.Step{lookAgain}, sit.Next...)
}

// canaryEndingLines formats what the rest of the ending does not say about canary analysis.
func canaryEndingLines(v term.View, s *api.Status) []string {
	if s.Analysis == nil || v.Plain {
		return canaryLines(v, s)
	}

	evidence := s.Analysis.Evidence
	switch {
	case evidence.Verdict == tracking.VerdictPassed:
		return verdictLines(v, s)
	case !failedByCanary(s) && !hasAlarm(s):
		return canaryLines(v, s)
	}

	return alarmFigures(v, s)
}

// alarmFigures compares the traffic before and after a restart, if canary analysis has failed the run or raised an
// alarm. The failure or the alarm has stated the verdict, so only its figures are new.
func alarmFigures(v term.View, s *api.Status) []string {
	if !failedByCanary(s) && !hasAlarm(s) {
		return nil
	}
	if evidence := s.Analysis.Evidence; evidence.After.Requests > 0 && !evidence.Final {
		return Row(v, "seen", situation.Comparison(evidence))
	}
	return nil
}

// hasAlarm reports whether canary analysis has raised an alarm about a member that is still degraded.
func hasAlarm(s *api.Status) bool {
	return s.Analysis != nil && s.Analysis.Alarm != "" && s.Analysis.Evidence.Verdict == tracking.VerdictDegraded
}

// failedByCanary reports whether the run has failed on a member whose canary analysis has the verdict "failed".
func failedByCanary(s *api.Status) bool {
	if !endedInFailure(s) || s.Run == nil || s.Analysis == nil {
		return false
	}
	evidence := s.Analysis.Evidence
	return evidence.Verdict == tracking.VerdictFailed && evidence.Member == deref(s.Run.FailedMember)
}

// withoutVerdict returns the output of a binary that canary analysis has rolled back, without the lines that quote the
// verdict, which the failure's summary gives.
func withoutVerdict(output []string, verdict string) []string {
	return slices.DeleteFunc(slices.Clone(output), func(line string) bool {
		return verdict != "" && strings.Contains(line, verdict)
	})
}
