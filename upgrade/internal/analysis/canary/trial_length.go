package canary

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
)

// A trial that waits for its first requests says so only after this time, since they usually come at once.
const noticeSilence = 3 * time.Second

// Hold decides whether the trial of the running binary must continue, because the analysis has doubts or lacks
// evidence. canary means that other members wait for this one. limit, if not zero, caps the extension.
//
// until is the latest end of the extension, or zero if none is needed. awaits is a phrase for the cause, or "".
//
// Hold also updates the analysis result, so that the verdict and the end of the extension are reported together.
func (a *Analyzer) Hold(canary bool, limit time.Time) (until time.Time, awaits string) {
	a.mu.Lock()
	defer a.mu.Unlock()

	c := a.activeComparison()
	if c == nil || c.rollback {
		return time.Time{}, "" // only the comparison after an upgrade prolongs a trial
	}

	now := time.Now()
	began := c.countedSince(now)
	if c.verdict() == tracking.VerdictFailed { // the rollback has begun, so the binary must not be accepted meanwhile
		return began.Add(limits.MaxTrial), ""
	}

	length, awaits := a.trialLength(canary, began, now)
	until = a.capExtension(began.Add(length), limit)

	// Record the state of the trial. Every call overwrites it, so after the last call it shows how the trial ended.
	c.holding = length > 0 && now.Before(until) // an extension is needed, and has time left
	c.endedUnserved = !c.judge.Served()
	c.endedInDoubt = !c.holding && c.finding.Verdict == rule.Doubt
	a.publish()

	if !c.holding {
		return time.Time{}, ""
	}
	return until, awaits
}

// countedSince returns when the comparison began, or now if the binary has not been healthy yet.
func (c *comparison) countedSince(now time.Time) time.Time {
	if c.began.IsZero() {
		return now
	}
	return c.began
}

// capExtension returns the earliest of until, the trial's configured timeout, and limit. A zero limit is ignored. The
// caller holds a.mu.
func (a *Analyzer) capExtension(until, limit time.Time) time.Time {
	c := a.current
	timeout := a.c.Started.At.Add(max(c.Limit, c.Wait))
	for _, bound := range []time.Time{timeout, limit} {
		if !bound.IsZero() && bound.Before(until) {
			until = bound
		}
	}
	return until
}

// trialLength returns the length of trial that the analysis needs, or 0 if it needs no extension. The length counts
// from the time began. canary means that other members wait for this one. awaits is a phrase for the cause, or "". The
// caller holds a.mu.
func (a *Analyzer) trialLength(canary bool, began, now time.Time) (length time.Duration, awaits string) {
	c := a.current
	if c.verdict() == tracking.VerdictDegraded {
		return 0, "" // the alarm holds the run instead
	}

	run := &a.facts.Run
	if c.doubtProlongsTrial(run, now) {
		return limits.MaxTrial, "is waiting for more evidence, since the requests so far are inconclusive"
	}
	inOwnRun := run.Status == tracking.Working && run.Chain() == c.Run
	if !inOwnRun {
		return 0, "" // once its run has ended, a trial waits for no traffic
	}

	// A canary whose previous binary had traffic may get a longer trial.
	if canary && c.hasTraffic {
		if length := c.canaryTrialLength(); length > 0 {
			return length, ""
		}
	}

	return c.waitForPreviousTraffic(began, now)
}

// doubtProlongsTrial reports whether the analysis has a doubt for which the trial must continue. That holds even after
// the trial's own run, unless the next run is waiting and no requests arrive to settle the doubt.
func (c *comparison) doubtProlongsTrial(run *runstate.Run, now time.Time) bool {
	nextRunWaits := run.Status == tracking.Working && run.Chain() != c.Run
	noRecentRequests := now.Sub(c.lastRequest) >= 2*noticeSilence
	if nextRunWaits && noRecentRequests {
		return false
	}
	return c.finding.Verdict == rule.Doubt
}

// waitForPreviousTraffic returns how long after began a trial waits for the traffic that the previous binary had. The
// phrase in awaits is set only once that traffic has not been served for noticeSilence.
func (c *comparison) waitForPreviousTraffic(began, now time.Time) (length time.Duration, awaits string) {
	length = c.judge.AwaitsTraffic()
	if length > 0 && !c.judge.Served() && now.Sub(began) >= noticeSilence {
		return length, waitsForClients
	}
	return length, ""
}

// canaryTrialLength returns the length of the trial of a canary with traffic, or 0 if it is no longer than that of the
// other members.
func (c *comparison) canaryTrialLength() time.Duration {
	if c.Automatic && c.Limit > 0 { // an automatic update gets the longest trial
		return limits.MaxTrial
	}

	shortened := c.Limit <= 0 // a low MinHealthy shortens the trial, and leaves no Limit
	if shortened || !c.judge.Served() {
		return 0
	}
	return limits.MaxTrafficWait
}

// waitsForClients is the cause of an extension, and the text of its pending verdict, while no requests arrive.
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

	// Work out how long a trial may wait for client requests.
	longestWait := min(limits.MaxTrafficWait, p.Limit).Round(time.Second)
	why := " on a member that waits for client requests"
	if p.Standalone {
		longestWait = min(longestWait, a.history.Baseline().Patience())
		why = " while it waits for client requests"
	}

	everyTrial := "a trial takes " + p.MinHealthy.String()
	if longestWait > p.MinHealthy {
		everyTrial += ", or up to " + longestWait.String() + why
	}
	everyTrial += "; failing requests prolong it"

	// The canary needs no sentence if there is none, or if no wait can outlast MinHealthy.
	if !p.HasCanary || longestWait <= p.MinHealthy {
		return []string{everyTrial}
	}

	canary := "a canary that serves clients stays on trial for " + longestWait.String()
	if limits.ShortensTrials(p.MinHealthy) {
		// A low MinHealthy, as in tests and demos, cancels the canary's longer trial. The plan says so instead.
		canary = "a MinHealthy below " + limits.DefaultMinHealthy.String() + " also shortens the canary's trial, to " +
			p.MinHealthy.String()
	}
	return []string{everyTrial, canary}
}
