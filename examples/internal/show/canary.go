package show

import (
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// baseline is how long the old version serves before an upgrade that canary analysis is to stop.
const baseline = 15 * time.Second

// Baseline waits until the running version has served enough traffic for a comparison.
func (s *Scene) Baseline(ctx context.Context) error {
	s.Say("…", "baseline  %v of traffic, to compare the new version with", baseline)
	select {
	case <-time.After(baseline):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Evidence prints the result of canary analysis, if there is one.
func (s *Scene) Evidence(analysis *api.StatusAnalysis) {
	if analysis == nil {
		return
	}
	e := analysis.Evidence
	fmt.Fprintf(s.Out, "\nCanary analysis on %s: %s\n", e.Member, e.Verdict)
	for i, name := range []string{"before the restart", "after the restart"} {
		t := e.Before
		latency := ""
		if i > 0 {
			t = e.After
		}
		if t.Latency > 0 {
			latency = fmt.Sprintf(", latency %.1f ms", t.Latency.Seconds()*1000)
		}
		fmt.Fprintf(s.Out, "  %-18s %5d requests in %2d s, %5.1f%% errors%s\n", name, t.Requests, t.Seconds,
			100*float64(t.Failed)/float64(max(t.Requests, 1)), latency)
	}
}
