package screen

import (
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// withSeveritySign wraps text after the symbol for severity. Plain output has no symbol.
func withSeveritySign(v term.View, severity situation.Severity, text string) []string {
	if v.Plain {
		return []string{text}
	}

	sign := v.Yellow("!")
	switch severity {
	case situation.Critical:
		sign = v.Failed()
	case situation.OK:
		sign = v.OK()
	}
	return term.Wrap(sign+" ", "  ", text, v.Width)
}

// FindingLines formats the problems and notices that were derived from a status. It omits those about the run, the
// release feed and the data, which other sections of the output cover. An abridged screen shows only the worst, and
// those about restarts, interrupted work, a late rollback and a withdrawal.
func FindingLines(v term.View, sit situation.Situation) (lines []string) {
	for _, f := range sit.Findings {
		switch f.Topic {
		case situation.TopicRun, situation.TopicFeed, situation.TopicData:
			continue // other sections cover these
		case situation.TopicCut, situation.TopicRestart, situation.TopicRolledBack:
			// Even an abridged screen shows these.
		default:
			withdrawn := f.Topic == situation.TopicRelease && f.Severity == situation.Critical
			if v.Brief && len(lines) > 0 && !withdrawn {
				continue
			}
		}
		lines = append(lines, findingLines(v, f)...)
	}
	return lines
}

// findingLines formats one finding.
func findingLines(v term.View, f situation.Finding) []string {
	text := ServerText(v, findingText(v, f))
	if f.Severity == situation.Info && !v.Plain {
		return term.Wrap("- ", "  ", text, v.Width)
	}
	return withSeveritySign(v, f.Severity, text)
}

// findingText joins the headline, detail and deadline of f into sentences.
func findingText(v term.View, f situation.Finding) string {
	var text string
	detail := strings.TrimSuffix(f.Detail, ".")
	switch {
	case detail == "":
		text = f.Headline + "."
	case IsUpper(detail[0]): // a sentence of its own
		text = f.Headline + ". " + detail + "."
	default:
		text = f.Headline + ": " + detail + "."
	}
	if !f.Deadline.IsZero() {
		text += " " + f.Then + " at " + v.Clock(f.Deadline) + "."
	}

	// Plain output has a keyword in place of a symbol.
	switch {
	case !v.Plain:
		return text
	case f.Topic == situation.TopicRestart:
		return "restart " + text
	}
	return "warning " + text
}
