package rule

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// A route tracks how the new binary serves one usable route of the baseline.
type route struct {
	name  string
	old   Profile
	share float64 // its share of the previous binary's successes, or of the open streams if greater
	pace  float64 // the share of all seconds in which the previous binary served it

	successes failureStreak
	habits    habitCheck
	latency   latencyCheck
	lockedOut bool // its subscribers failed to reconnect, and have stopped trying

	mayFail, mayBeSlow bool // an operator has accepted that

	extraFailures, extraLatency float64 // beyond the baseline, since that score was last zero
}

// add updates, with the counts of the second now, how long the route has gone without a success. Failures on a route
// with little history are forgotten sooner, since its next request may be days away.
func (r *route) add(now int, c traffic.Counts) {
	expiry := limits.RareExpiry
	if r.old.established() {
		expiry = limits.StreakExpiry
	}
	r.successes.add(now, c, expiry)
}

// warmingUp reports whether failures on r are still excused: it has had no success yet, and the previous binary also
// needed time after its start to serve it. The new binary gets limits.WarmUpFactor times as long.
func (j *Judge) warmingUp(r *route) bool {
	return r.successes.lastGood == 0 && j.age() <= limits.WarmUpFactor*r.old.WarmUp
}

// worst returns the route for which harm, such as its number of extra failures, is greatest, so that a finding can name
// it. It returns nil if harm is positive for none.
func (j *Judge) worst(harm func(*route) float64) (worst *route) {
	most := 0.0
	for _, r := range j.routes {
		if h := harm(r); h > most {
			worst = r
			most = h
		}
	}
	return worst
}

// judgeRoute decides whether the consecutive failures on route r are a regression. It ignores the catch-all route, and
// reports at most Doubt while r may be warming up. what is the start of the finding's text.
func (j *Judge) judgeRoute(r *route, what string) Finding {
	if j.ignores(r) {
		return Finding{}
	}

	// A route that has had no request since the others recovered may have recovered too.
	streak := &r.successes
	untried := streak.last <= j.firstSuccess
	if streak.failedSeconds >= limits.MinFailedSeconds && untried && !streak.hangs() {
		return Finding{Verdict: Doubt}
	}

	found := streak.judge(j.now, j.onsetEnd(), r.old, what)
	if j.warmingUp(r) {
		return found.atMost(Doubt)
	}
	return found
}

// judgeRoutes looks for routes that the previous binary served and the new one does not, and returns the worst finding.
// Rejections (such as 4xx) on single routes may be intended, and are left to judgeChanges.
func (j *Judge) judgeRoutes() Finding {
	singleRoutes := j.judgeFailingRoutes()

	kind := finding.Outage
	if j.total.refused() {
		kind = finding.Rejections
	}
	allRoutes := j.Label(j.judgeTotal(), kind)
	worst := allRoutes.Worse(singleRoutes)

	// A later outage may hit a route that had no requests before. That route alone would blame the restart.
	if j.hasLaterOutage() {
		worst = worst.atMost(Degraded)
	}

	if j.OnlyOutages { // subscribers may have been refused
		return worst
	}
	return worst.Worse(j.judgeSubscribers())
}

// judgeFailingRoutes returns the worst finding about single routes whose requests fail or hang, with the keys of all
// such routes.
func (j *Judge) judgeFailingRoutes() Finding {
	// Collect the keys of the failing routes. Their number goes into the text.
	var keys []string
	for _, r := range j.routes {
		if r.successes.failing() { // r.successes tracks the requests since the route's last success
			keys = append(keys, finding.OnRoute(finding.Outage, r.name))
		}
	}
	if len(keys) == 0 {
		return Finding{}
	}

	textStart := "has not served a request successfully on one route"
	if len(keys) > 1 {
		textStart = fmt.Sprintf("has not served a request successfully on %d routes", len(keys))
	}

	// Judge the routes one by one, and keep the worst finding.
	var worst Finding
	for _, r := range j.routes {
		if r.successes.refused() {
			continue // rejections, such as 4xx, may be intended, and are left to judgeChanges
		}
		found := j.judgeRoute(r, textStart).withRoute(r)
		worst = worst.Worse(j.labelRoute(found, finding.Outage, r))
	}
	return worst.withKeys(keys)
}

// hasLaterOutage reports whether all routes have been failing for a while, in an outage that began too late to be
// blamed on the restart.
func (j *Judge) hasLaterOutage() bool {
	beganLater := j.total.lastGood > j.onsetEnd()
	hasLasted := j.total.lastGood < j.now-limits.OnsetSeconds
	return j.total.failedSeconds > 0 && beganLater && hasLasted
}

// Outage returns Degraded if the binary has stopped serving a route that the previous one served, whenever that began.
// It returns Doubt while such a failure may be developing, and otherwise Fine. Rejections do not count.
func (j *Judge) Outage() Verdict {
	worst := j.outageOf(&j.total, &j.base.Total)
	for _, r := range j.routes {
		if !j.ignores(r) {
			worst = max(worst, j.outageOf(&r.successes, &r.old))
		}
	}
	return worst
}

// outageOf returns the verdict of Outage for one streak. old is the previous binary's profile of the same traffic.
func (j *Judge) outageOf(streak *failureStreak, old *Profile) Verdict {
	if streak.failedSeconds < 2 || streak.refused() || old.alreadyFailing() {
		return Fine
	}
	if streak.conclusive {
		return Degraded
	}
	if j.now-streak.last < limits.MinStreakSeconds {
		return Doubt
	}
	return Fine
}

// OnlyFails reports whether some route has had nothing but failures, and is still being tried.
func (j *Judge) OnlyFails() bool {
	patience := int(limits.MaxTrafficWait.Seconds())
	if j.Served() { // a single error on a rare route is no reason to wait for long
		patience = limits.WindowSeconds
	}

	for _, r := range j.routes {
		stillTried := j.now-r.successes.last <= patience
		if j.failuresCount(r) && r.successes.hasOnlyFailed() && stillTried {
			return true
		}
	}
	return false
}

// failuresCount reports whether OnlyFails takes the failures of r as evidence.
func (j *Judge) failuresCount(r *route) bool {
	// Even a route that the binary may lack counts, if no other route succeeds either.
	if r.old.Added && j.total.lastGood == 0 {
		return true
	}
	return !j.ignores(r)
}

// hasOnlyFailed reports whether the route has had failures other than refusals, and no success since the restart.
func (s *failureStreak) hasOnlyFailed() bool {
	hasFailed := s.counts.Failed > 0 || s.failedSeconds >= limits.AlreadyFailing
	return hasFailed && s.lastGood == 0 && !s.refused()
}
