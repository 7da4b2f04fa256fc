package canary

import (
	"cmp"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
)

// A trial that waits for its first requests says so only after this time, since they usually come at once.
const noticeSilence = 3 * time.Second

// Hold decides whether the trial of the running binary must continue, because the analysis has doubts or lacks
// evidence. It returns the latest end of that extension, or zero if none is needed, and a phrase for the cause, which
// may be "". canary means that other members wait for this one. The result is never after limit, unless limit is zero.
//
// Once its run has ended, a trial waits for no traffic. It continues for a doubt, unless that needs more requests
// while the next run is waiting.
//
// Hold also updates the analysis result, so that the verdict and the end of the extension are reported together.
func (a *Analyzer) Hold(canary bool, limit time.Time) (until time.Time, awaits string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	c := a.current
	now := time.Now()
	r := &a.facts.Run
	if c == nil || c.judge == nil || c.restored || c.rollback {
		return time.Time{}, ""
	}
	began := cmp.Or(c.began, now)
	working := r.Status == tracking.Working
	// The run's rules count too, because a previous binary with an older library version leaves no Limit whenever
	// MinHealthy is set.
	fullLength := c.Limit > 0 || !limits.ShortensTrials(r.Rules.MinHealthy)
	var length time.Duration
	switch inRun, waits := working && r.Chain() == c.Run, c.judge.AwaitsTraffic(); {
	case c.verdict() == tracking.VerdictFailed: // the rollback has begun
		return began.Add(limits.MaxTrial), ""
	case c.verdict() == tracking.VerdictDegraded:
	case c.finding.Verdict == rule.Doubt && (inRun || !working || now.Sub(c.lastRequest) < 2*noticeSilence):
		length = limits.MaxTrial
		awaits = "has seen failures or worse service, and is waiting for more evidence"
	case !inRun:
	case canary && c.Limit > 0 && c.hasTraffic && c.Automatic:
		length = limits.MaxTrial
	case canary && fullLength && c.hasTraffic && c.judge.Served():
		length = limits.MaxTrafficWait
	case waits > 0:
		length = waits
		if !c.judge.Served() && now.Sub(began) >= noticeSilence {
			awaits = waitsForClients
		}
	}
	until = began.Add(length)
	for _, bound := range []time.Time{a.c.Started.At.Add(max(c.Limit, c.Wait)), limit} {
		if !bound.IsZero() && bound.Before(until) {
			until = bound
		}
	}
	c.holding, c.blind = length > 0 && now.Before(until), !c.judge.Served()
	c.released = !c.holding && c.finding.Verdict == rule.Doubt
	a.publish()
	if !c.holding {
		return time.Time{}, ""
	}
	return until, awaits
}

const waitsForClients = "is waiting for client requests"

// A TrialPlan holds the settings that decide how long a good binary stays on trial in a planned upgrade.
type TrialPlan struct {
	MinHealthy time.Duration
	Limit      time.Duration // how long the timeouts let the analysis prolong a trial
	Standalone bool
	HasCanary  bool // other members wait for the first one
}

// DescribeTrials returns the sentences for a plan that say how long a good binary stays on trial. Only a standalone
// server knows all the traffic that decides this.
func (a *Analyzer) DescribeTrials(p TrialPlan) []string {
	a.mu.Lock()
	defer a.mu.Unlock()

	longest := min(limits.MaxTrafficWait, p.Limit).Round(time.Second)
	why := " on a member that waits for client requests"
	if p.Standalone {
		longest = min(longest, a.history.Baseline().Patience())
		why = " while it waits for client requests"
	}
	everyTrial := "a trial takes " + p.MinHealthy.String()
	if longest > p.MinHealthy {
		everyTrial += ", or up to " + longest.String() + why
	}
	everyTrial += "; failing requests prolong it"

	if !p.HasCanary || longest <= p.MinHealthy {
		return []string{everyTrial}
	}
	canary := "a canary that serves clients stays on trial for " + longest.String()
	if limits.ShortensTrials(p.MinHealthy) {
		canary = "a MinHealthy below " + limits.DefaultMinHealthy.String() + " also shortens the canary's trial, to " +
			p.MinHealthy.String()
	}
	return []string{everyTrial, canary}
}
