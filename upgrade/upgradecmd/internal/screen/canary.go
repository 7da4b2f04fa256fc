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

// verdictText returns the verdict of canary analysis for display, such as "not judged".
func verdictText(a tracking.Analysis) string {
	return term.Clean(strings.ReplaceAll(a.Verdict, "-", " "))
}

// canaryLines formats the verdict of canary analysis, and the traffic before and after the restart.
func canaryLines(v term.View, s *api.Status) []string {
	if s.Analysis == nil {
		return nil
	} else if v.Plain {
		return []string{canaryPlain(v, *s.Analysis)}
	}
	const indent = "         "
	a, head := s.Analysis.Evidence, verdictText(s.Analysis.Evidence)
	if a.Verdict == tracking.VerdictFailed || a.Verdict == tracking.VerdictDegraded {
		head = v.Red(head)
	}
	if !situation.Single(s) {
		head += " on " + shortID(term.Clean(a.Member))
	}
	if head += ": "; a.Verdict == tracking.VerdictNotJudged { // the text has these words
		head = ""
	}
	lines := term.Wrap("Canary   ", indent, head+term.Clean(a.Version+" "+a.Text), v.Width)
	if s.Analysis.Route != "" {
		lines = append(lines, indent+"worst route: "+term.Clean(s.Analysis.Route))
	}
	if !situation.HasTraffic(a) {
		return lines
	} else if v.Brief {
		return append(lines, term.Wrap(indent, indent, situation.Comparison(a), v.Width)...)
	}
	t := term.Table{Right: map[int]bool{1: true, 2: true, 3: true, 4: true, 5: true, 6: true}}
	t.Add(indent, "PERIOD", "REQUESTS", "PER SEC", "ERRORS", "REJECTED", "LATENCY")
	for i, traffic := range []tracking.Traffic{a.Before, a.After} {
		f := situation.FiguresOf(traffic)
		period := term.SpanText(time.Duration(traffic.Seconds) * time.Second)
		t.Add(indent+[]string{"before", "after"}[i], period, fmt.Sprint(traffic.Requests), f.Rate, f.Errors, f.Rejected,
			f.Latency)
	}
	return append(lines, t.Lines()...)
}

// canaryPlain formats the result of canary analysis as one line of key=value pairs.
func canaryPlain(v term.View, s api.StatusAnalysis) string {
	a := s.Evidence
	line := "canary=" + term.Clean(a.Verdict) + "  on=" + term.Clean(a.Member) + "  version=" + term.Clean(a.Version)
	for i, t := range []tracking.Traffic{a.Before, a.After} {
		line += fmt.Sprintf("  %[1]s_seconds=%[2]d  %[1]s_requests=%[3]d  %[1]s_errors=%[4]d  %[1]s_rejected=%[5]d"+
			"  %[1]s_latency_ms=%.1[6]f", []string{"before", "after"}[i], t.Seconds, t.Requests, t.Failed, t.Rejected,
			t.Latency.Seconds()*1000)
	}
	line += fmt.Sprintf("  degraded=%d  deferred=%d  held=%t", len(s.Degraded), len(s.Deferred), s.Held)
	if s.Alarm != "" {
		line += "  alarm=" + term.Quote(ServerText(v, s.Alarm))
	}
	if s.Route != "" {
		line += "  route=" + term.Quote(s.Route)
	}
	return line + "  text=" + term.Quote(a.Text)
}

// canaryNews returns a key for the state of canary analysis, or "" if there is nothing to log. The progress log prints
// a line whenever the key changes: for each member's verdict, for an alarm, and when that alarm pauses the upgrade
// (Held). In a large cluster, only alarms count.
func canaryNews(v term.View, s *api.Status) string {
	a := s.Analysis
	switch {
	case a == nil || !situation.Working(s):
		return ""
	case a.Alarm != "":
		return fmt.Sprint("alarm ", situation.Held(s))
	case v.Brief, a.Evidence.Verdict == tracking.VerdictPending, a.Evidence.Verdict == tracking.VerdictNotJudged:
		return "" // every trial begins without requests
	}
	return a.Evidence.Member + " " + a.Evidence.Verdict
}
