package canary

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// How often the figures of an unchanged verdict are reported. After the trial, other verdicts are not refreshed.
const (
	refreshOnTrial  = 5 * time.Second
	refreshDegraded = time.Minute
)

// OnlyFails is the text of a pending verdict after a rollback.
const OnlyFails = "has only failed on a route so far"

// An assessment is a verdict of package tracking, with its explanation.
type assessment struct {
	verdict  string
	text     string
	findings []string // their keys
}

// publish turns the current comparison with the previous binary into the verdict that this member reports. It replaces
// the old result if the verdict has changed or its figures are due for a refresh, and reports whether it did. The
// caller holds a.mu.
func (a *Analyzer) publish() bool {
	c := a.current
	onTrial := a.c.Started.OnTrial() && !c.rollback // only the trial of an upgrade counts
	after := c.after.Summary(PointsAfter, c.clients.Hangs)
	if c.finding.Verdict == rule.Degraded {
		// This process has its own evidence now, so stop keeping the alarm of a process from before a restart.
		c.degradedUntil = time.Time{}
	}

	assessed, ok := a.assess(&after, onTrial)
	if !ok {
		return false // the published result must stay as it is
	}
	next := &tracking.Analysis{
		Run:      c.Run,
		Member:   a.c.Self,
		Version:  c.Version,
		Verdict:  assessed.verdict,
		Text:     assessed.text,
		Findings: assessed.findings,
		At:       time.Now().UTC(),
		Before:   c.Before,
		After:    after,
	}

	unchanged := next.Verdict == c.verdict() && decide.MainFinding(next) == decide.MainFinding(c.result)
	if unchanged && !needsRefresh(c.result, next, onTrial) {
		return false
	}

	c.Route = c.finding.Route
	c.result = next
	return true
}

// needsRefresh reports whether the figures of old are due to be replaced by those of next, which has the same verdict.
func needsRefresh(old, next *tracking.Analysis, onTrial bool) bool {
	age := time.Since(old.At)
	hasNewRequests := next.After.Requests != old.After.Requests
	if onTrial && hasNewRequests && age >= refreshOnTrial {
		return true
	}
	if next.Verdict == tracking.VerdictNotJudged {
		return !slices.Equal(old.Findings, next.Findings) // the leader compares all of them
	}
	return next.Verdict == tracking.VerdictDegraded && age >= refreshDegraded
}

// assess returns the verdict that the evidence supports. after is the binary's traffic so far. ok is false if the
// published result must stay as it is. The caller holds a.mu.
func (a *Analyzer) assess(after *tracking.Traffic, onTrial bool) (_ assessment, ok bool) {
	c := a.current
	if regression, found := a.findRegression(); found {
		return regression, true
	}
	if c.keepsAlarm() {
		return assessment{}, false
	}
	if why := a.whyPending(after, onTrial); why != "" {
		return assessment{verdict: tracking.VerdictPending, text: why}, true
	}

	hasEvidence := after.Requests > 0 && c.hasTraffic && c.judge.Served()
	if hasEvidence {
		text := "was judged by " + humanize.Count(int(after.Requests), "request", "requests")
		return assessment{verdict: tracking.VerdictPassed, text: text}, true
	}
	if c.verdict() == tracking.VerdictPassed {
		return assessment{}, false // the binary has passed, and the traffic has ended since
	}
	return assessment{
		verdict:  tracking.VerdictNotJudged,
		text:     "was not judged: " + c.unjudged,
		findings: c.failingKeys(),
	}, true
}

// findRegression returns a failed or degraded verdict, if there is evidence for one. The caller holds a.mu.
func (a *Analyzer) findRegression() (_ assessment, found bool) {
	c := a.current
	switch c.finding.Verdict {
	case rule.Failed:
		return assessment{
			verdict:  tracking.VerdictFailed,
			text:     c.finding.Text,
			findings: strings.Fields(c.finding.Keys),
		}, true
	case rule.Degraded:
		return assessment{
			verdict:  tracking.VerdictDegraded,
			text:     c.finding.Text,
			findings: strings.Fields(c.finding.Keys),
		}, true
	}

	// A binary that has served no request at all may raise the alarm with too few failures for the rule.
	if failed := a.failedRequests(); failed > 0 {
		return assessment{
			verdict:  tracking.VerdictDegraded,
			text:     "has failed every request (" + strconv.Itoa(failed) + ")",
			findings: []string{finding.Outage},
		}, true
	}

	// A rollback that has not ended an outage raises the alarm too.
	if a.outageContinues() && c.all.Failed >= limits.MinFailures && !c.mayWarmUp() {
		failed := strconv.Itoa(int(c.all.Failed))
		return assessment{
			verdict:  tracking.VerdictDegraded,
			text:     "has failed every request (" + failed + "); that began before the restart",
			findings: []string{finding.Inherited},
		}, true
	}
	return assessment{}, false
}

// keepsAlarm reports whether an earlier degraded verdict stands, although there is no evidence for one now.
func (c *comparison) keepsAlarm() bool {
	// An alarm clears only when no doubt is left, so that it does not flap.
	if c.verdict() == tracking.VerdictDegraded && c.finding.Verdict == rule.Doubt {
		return true
	}

	// An alarm from before a restart stands for a while, and then until requests show that the restart has helped.
	if c.degradedUntil.IsZero() {
		return false
	}
	if time.Now().Before(c.degradedUntil) {
		return true
	}
	return c.hasTraffic && !c.judge.Served()
}

// whyPending returns the text of a pending verdict, or "" if no more evidence is awaited. after is the binary's traffic
// so far. The caller holds a.mu.
func (a *Analyzer) whyPending(after *tracking.Traffic, onTrial bool) string {
	c := a.current

	// A rollback whose requests have only failed so far is pending, even outside a trial.
	rollbackOnlyFails := c.rollback && c.judge.OnlyFails()
	if rollbackOnlyFails || a.outageContinues() {
		return OnlyFails
	}
	if !onTrial {
		return ""
	}

	// The trial is prolonged, and no client request has arrived yet.
	if c.holding && c.judge.AwaitsTraffic() > 0 && after.Requests == 0 {
		return waitsForClients
	}

	// A binary with errors cannot pass until there are enough requests to compare its error rate.
	hasUnscoredErrors := c.hasTraffic && after.Failed > 0 && !c.judge.Scored()
	if c.holding || c.finding.Verdict == rule.Doubt || hasUnscoredErrors {
		return "is being compared with the previous binary"
	}
	return ""
}

// failedRequests returns the number of failed requests of a new binary that has served none successfully. It returns 0
// if they do not warrant an alarm. This catches failures that are too few for a finding of the judge.
func (a *Analyzer) failedRequests() int {
	if !a.failuresMayRaiseAlarm() {
		return 0
	}

	c := a.current
	if !c.rollback && a.alarms(a.kindOfFailures()) {
		return int(c.all.Failed)
	}

	// Otherwise only the routes of the baseline count.
	if c.judged.Failed < limits.MinFailures {
		return 0
	}
	return int(c.judged.Failed)
}

// kindOfFailures classifies the failed requests, on any route, of a binary that has served none. The caller holds a.mu.
func (a *Analyzer) kindOfFailures() consequence.Finding {
	c := a.current
	alarmStands := c.verdict() == tracking.VerdictDegraded
	if c.all.Failed >= limits.MinFailures || alarmStands {
		return consequence.FailsHere
	}
	return consequence.FirstFailure
}

// failuresMayRaiseAlarm reports whether the running binary is in a state in which a few failed requests can raise the
// alarm, without a finding of the judge.
func (a *Analyzer) failuresMayRaiseAlarm() bool {
	c := a.current
	switch {
	case c.all.Good > 0: // the binary can serve requests
		return false
	case c.hadErrors: // requests were failing before it came
		return false
	case a.c.Started.UpgradedFrom == "": // this process was not started as the new binary of a run
		return false
	case c.rollback && c.mayWarmUp():
		return false
	}

	// While a doubt prolongs the trial, the binary may still be rolled back.
	inDoubt := c.finding.Verdict == rule.Doubt && !c.endedInDoubt
	mayBeRolledBack := inDoubt && a.c.Started.OnTrial()
	return !mayBeRolledBack
}

// mayWarmUp reports whether the binary has become healthy too recently for its failures to count.
func (c *comparison) mayWarmUp() bool {
	return time.Since(c.began) < limits.MinStreakSeconds*time.Second
}

// outageContinues reports whether a rollback has only failed requests, as has the process that it replaced. That
// process was started during the outage, and so left no route to compare.
func (a *Analyzer) outageContinues() bool {
	c := a.current
	if !c.rollback || !a.alarms(consequence.FailsHere) {
		return false
	}

	wasDown := c.hadErrors && !c.hasTraffic
	isDown := c.all.Failed > 0 && c.all.Good == 0
	return wasDown && isDown
}
