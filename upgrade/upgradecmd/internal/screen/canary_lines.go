package screen

import (
	"fmt"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

const canaryIndent = "         "

// verdictText returns the verdict of canary analysis for display, such as "not judged".
func verdictText(a tracking.Analysis) string {
	return term.Clean(strings.ReplaceAll(a.Verdict, "-", " "))
}

// canaryLines formats the verdict of canary analysis, and the traffic before and after the restart.
func canaryLines(v term.View, s *api.Status) []string {
	if s.Analysis == nil {
		return nil
	}
	if v.Plain {
		return []string{canaryPlain(v, *s.Analysis)}
	}

	evidence := s.Analysis.Evidence
	lines := verdictLines(v, s)

	if !situation.HasTraffic(evidence) {
		return lines
	}
	if v.Brief {
		return append(lines, term.Wrap(canaryIndent, canaryIndent, situation.Comparison(evidence), v.Width)...)
	}
	return append(lines, trafficTable(canaryIndent, evidence)...)
}

// verdictLines formats the verdict of canary analysis for a terminal.
func verdictLines(v term.View, s *api.Status) []string {
	evidence := s.Analysis.Evidence
	text := verdictPrefix(v, s) + term.Clean(evidence.Version+" "+evidence.Text)
	return term.Wrap("Canary   ", canaryIndent, text, v.Width)
}

// verdictPrefix returns the words that introduce the result of canary analysis, such as "degraded on m2: ".
func verdictPrefix(v term.View, s *api.Status) string {
	evidence := s.Analysis.Evidence
	if evidence.Verdict == tracking.VerdictNotJudged {
		return "" // the text of the result has these words
	}

	prefix := verdictText(evidence)
	if evidence.Verdict == tracking.VerdictFailed || evidence.Verdict == tracking.VerdictDegraded {
		prefix = v.Red(prefix)
	}
	if !situation.Single(s) {
		prefix += " on " + shortID(term.Clean(evidence.Member))
	}
	return prefix + ": "
}

// trafficTable compares the traffic before and after the restart.
func trafficTable(indent string, a tracking.Analysis) []string {
	var table term.Table
	table.Add(indent, "PERIOD", "REQUESTS", "PER SEC", "ERRORS", "REJECTED", "LATENCY")

	addRow := func(label string, traffic tracking.Traffic) {
		period := term.SpanText(time.Duration(traffic.Seconds) * time.Second)
		figures := situation.FiguresOf(traffic)
		table.Add(indent+label, period, fmt.Sprint(traffic.Requests),
			figures.Rate, figures.Errors, figures.Rejected, figures.Latency)
	}
	addRow("before", a.Before)
	addRow("after", a.After)
	return table.Lines()
}

// trafficPlain formats traffic as key=value pairs, whose keys begin with period.
func trafficPlain(period string, traffic tracking.Traffic) string {
	return fmt.Sprintf("  %s_seconds=%d", period, traffic.Seconds) +
		fmt.Sprintf("  %s_requests=%d", period, traffic.Requests) +
		fmt.Sprintf("  %s_errors=%d", period, traffic.Failed) +
		fmt.Sprintf("  %s_rejected=%d", period, traffic.Rejected) +
		fmt.Sprintf("  %s_latency_ms=%.1f", period, traffic.Latency.Seconds()*1000)
}

// canaryPlain formats the result of canary analysis as one line of key=value pairs.
func canaryPlain(v term.View, s api.StatusAnalysis) string {
	a := s.Evidence
	line := "canary=" + term.Clean(a.Verdict) + "  on=" + term.Clean(a.Member) + "  version=" + term.Clean(a.Version)
	line += trafficPlain("before", a.Before)
	line += trafficPlain("after", a.After)
	line += fmt.Sprintf("  degraded=%d  deferred=%d  held=%t", len(s.Degraded), len(s.Deferred), s.Held)
	if s.Alarm != "" {
		line += "  alarm=" + term.Quote(ServerText(v, s.Alarm))
	}
	return line + "  text=" + term.Quote(a.Text)
}
