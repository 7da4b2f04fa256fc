package rule

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// This file judges changes on single routes, however small their share: rejections, lost habits and latency. A release
// may intend them, so they never cause a rollback.

// judgeChanges returns the worst finding about changed routes. It describes the busiest one, and lists the others.
func (j *Judge) judgeChanges() Finding {
	var worst Finding
	var worstRoute *route
	var suspects []*route
	var keys []string
	for _, r := range j.routes {
		found := j.judgeChange(r)
		if found.Verdict == Fine {
			continue
		}
		if r.name == traffic.Other {
			continue // this is the catch-all route, where any client can request anything
		}
		suspects = append(suspects, r)
		keys = append(keys, found.Keys)

		// Keep the worst finding. Of equally bad ones, keep that of the busiest route.
		busier := worstRoute != nil && r.share > worstRoute.share
		asBadAndBusier := busier && !worst.worseThan(found)
		if found.worseThan(worst) || asBadAndBusier {
			worst = found
			worstRoute = r
		}
	}

	if worst.Verdict < Degraded {
		return worst.atMost(Doubt) // a finding that raises no alarm needs no text or keys, and atMost drops them
	}
	if j.mayStillFail() {
		// A route has only failed so far, which may yet cause a rollback. An alarm would end the trial before that.
		return worst.atMost(Doubt)
	}

	// List even the routes that are only suspect, because an operator who overrules the alarm accepts them too.
	others := slices.DeleteFunc(suspects, func(r *route) bool { return r == worstRoute })
	worst.Text += " on one route"
	return worst.withKeys(keys).withRoute(worstRoute).withOthers(others)
}

// judgeChange returns the worst finding about the rejections, the content and the latency of r.
func (j *Judge) judgeChange(r *route) Finding {
	rejections := j.labelRoute(j.judgeRejections(r), finding.Rejections, r)
	content := j.labelRoute(j.judgeContent(r), finding.Content, r)
	latency := j.labelRoute(r.latency.finding(j.now), finding.Latency, r)
	return rejections.Worse(content).Worse(latency)
}

// mayStillFail reports whether some route has only failed since the restart, and is still being tried.
func (j *Judge) mayStillFail() bool {
	for _, r := range j.routes {
		streak := &r.successes
		stillTried := j.now-streak.last < limits.RareExpiry
		if streak.failing() && stillTried && j.judgeRoute(r, "").Verdict == Doubt {
			return true
		}
	}
	return false
}

// judgeRejections judges a route r on which requests are only rejected. It reports Degraded once that has lasted so
// long that the previous binary would have served the route several times. Less evidence is at most a Doubt.
func (j *Judge) judgeRejections(r *route) Finding {
	streak := &r.successes // the requests since the last successful response
	if !streak.rejecting() || r.old.alreadyFailing() {
		return Finding{}
	}

	missedSeconds := j.missedServiceSeconds(r)
	neededSeconds := streak.missedSecondsForAlarm()

	asFailures := j.judgeRoute(r, "") // the finding of the general rule for consecutive failures
	if asFailures.Verdict >= Degraded && missedSeconds >= neededSeconds {
		return Finding{Verdict: Degraded, Text: "rejects all requests"}
	}
	if j.rejectionsJustifyDoubt(r, neededSeconds) {
		return asFailures.atMost(Doubt)
	}
	return Finding{}
}

// missedServiceSeconds estimates in how many seconds since the last success on r the previous binary would have served
// that route. The estimate uses time rather than a count of rejections, so that a client cannot speed it up.
func (j *Judge) missedServiceSeconds(r *route) float64 {
	streak := &r.successes
	return r.pace * float64(streak.last-max(streak.lastGood, j.firstRequest))
}

// missedSecondsForAlarm returns how many seconds of missed service raise the alarm. If the route has worked with this
// binary, the gap must be too long for chance.
func (s *failureStreak) missedSecondsForAlarm() float64 {
	if s.lastGood > 0 {
		return -math.Log(limits.MaxChance)
	}
	return float64(limits.MinFailedSeconds)
}

// rejectionsJustifyDoubt reports whether the rejections on r, which are too few for a verdict, are worth a longer
// trial. needed is the number of seconds of service that the route must miss for a verdict.
func (j *Judge) rejectionsJustifyDoubt(r *route, needed float64) bool {
	streak := &r.successes

	// A single second of rejections is ordinary if the route has worked, or is minor and has failed before.
	hasWorked := streak.lastGood > 0
	minorAndUnreliable := r.share < limits.BusyShare && r.old.FailedSeconds > 0
	if streak.failedSeconds == 1 && (hasWorked || minorAndUnreliable) {
		return false
	}
	if j.now-streak.last >= limits.DoubtSeconds {
		return false // the rejections were long ago
	}
	if r.pace*limits.MaxTrial.Seconds() < needed {
		return false // the route is too rare for a verdict even in the longest trial
	}
	return true
}

// A latencyCheck scores the latency of one route. It uses the windows of all routes, because shorter ones would take a
// cold start or a briefly overloaded machine for a regression.
type latencyCheck struct {
	window traffic.Counts
	scored int // the second in which a window was last scored
	score  score
}

// scoreWindow scores the route's successes in the window that ends in the second now.
func (l *latencyCheck) scoreWindow(now int, old Profile) {
	if l.window.Good == 0 || !old.established() {
		return
	}

	mean := traffic.Exp(l.window.LogLatency / float64(l.window.Good))
	l.window = traffic.Counts{}
	l.scored = now

	// A slowdown must be large both as a factor and in absolute terms, and beyond the route's usual spread.
	oldMean, oldHigh := old.latency()
	slow := mean > max(limits.LatencyFactor*oldMean, oldMean+limits.MinSlowdown, oldHigh)
	l.score.add(slow)
	if slow {
		l.score.cause.Text = fmt.Sprintf("takes %v instead of %v",
			mean.Round(time.Millisecond), oldMean.Round(time.Millisecond))
	}
}

// finding returns the finding of the score, without doubts that are too weak or too old.
func (l *latencyCheck) finding(now int) Finding {
	found := l.score.finding()
	if found.Verdict != Doubt {
		return found
	}

	oneWindow := l.score.points < 2 // it may be one request
	stale := now-l.scored >= limits.DoubtSeconds
	if oneWindow || stale {
		return Finding{}
	}
	return found
}
