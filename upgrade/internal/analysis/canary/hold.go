package canary

import (
	"cmp"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
)

// Hold returns until when, at most, the analysis prolongs the trial of the running binary; zero if it does not. canary
// means that other members wait for this one. No hold lasts past limit, unless that is zero.
//
// It also updates the result, so that the verdict and the end of a hold are reported together.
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
	lacksEvidence := c.judge.Silent() || canary && c.Limit > 0 && c.hasTraffic && (c.Automatic || !c.judge.Enough())
	undecided := c.verdict() != tracking.VerdictDegraded && (c.finding.Verdict == rule.Doubt || lacksEvidence)
	c.holding = undecided && now.Before(until)
	if a.publish(); !c.holding {
		return time.Time{}
	}
	return until
}
