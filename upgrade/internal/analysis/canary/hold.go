package canary

import (
	"cmp"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
)

// Hold decides whether the trial of the running binary must continue, because the analysis has doubts or lacks
// evidence. It returns the latest end of that extension, or zero if none is needed. canary means that other members
// wait for this one. The result is never after limit, unless limit is zero.
//
// Hold also updates the analysis result, so that the verdict and the end of the extension are reported together.
func (a *Analyzer) Hold(canary bool, limit time.Time) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	c, now := a.current, time.Now()
	if c == nil || c.judge == nil || c.restored {
		return time.Time{}
	}
	until := cmp.Or(c.began, now).Add(rule.MaxTrial)
	for _, bound := range []time.Time{a.c.Started.At.Add(max(c.Limit, c.Wait)), limit} {
		if !bound.IsZero() && bound.Before(until) {
			until = bound
		}
	}
	if c.verdict() == tracking.VerdictFailed { // the rollback has begun
		return until
	}
	lacksEvidence := c.judge.AwaitsTraffic() || canary && c.Limit > 0 && c.hasTraffic && (c.Automatic || !c.judge.Enough())
	undecided := c.verdict() != tracking.VerdictDegraded && (c.finding.Verdict == rule.Doubt || lacksEvidence)
	c.holding = undecided && now.Before(until)
	if a.publish(); !c.holding {
		return time.Time{}
	}
	return until
}
