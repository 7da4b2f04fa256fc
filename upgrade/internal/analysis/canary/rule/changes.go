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

// judgeChanges returns the worst finding about changed routes. It describes the busiest one. It also lists the others,
// even those that are only suspect, because an operator who overrules the alarm accepts them too.
func (j *Judge) judgeChanges() (f Finding) {
	var worst *route
	var suspects []*route
	var keys []string
	for _, r := range j.routes {
		found := j.labelRoute(j.judgeRejections(r), finding.Rejections, r)
		found = found.Worse(j.labelRoute(j.judgeContent(r), finding.Content, r))
		found = found.Worse(j.labelRoute(r.latency.finding(j.now), finding.Latency, r))
		if found.Verdict == Fine || r.name == traffic.Other { // any client decides what is requested there
			continue
		}
		suspects = append(suspects, r)
		keys = append(keys, found.Keys)
		busier := worst != nil && !f.worseThan(found) && r.share > worst.share
		if found.worseThan(f) || busier {
			f = found
			worst = r
		}
	}
	if f.Verdict < Degraded || j.mayStillFail() { // an alarm would end the trial before its rollback is due
		return f.atMost(Doubt)
	}
	f.Text += " on one route"
	f = f.withKeys(keys)
	return f.withRoute(worst).withOthers(slices.DeleteFunc(suspects, func(r *route) bool { return r == worst }))
}

// mayStillFail reports whether some route has only failed since the restart, and is still being tried.
func (j *Judge) mayStillFail() bool {
	for _, r := range j.routes {
		s := &r.successes
		failing := s.failedSeconds > 0 && !s.refused() && j.now-s.last < limits.RareExpiry
		if failing && j.judgeRoute(r, "").Verdict == Doubt {
			return true
		}
	}
	return false
}

// judgeRejections reports Degraded if r only rejects, for so long that the previous binary would have served it several
// times. A client that adds rejections cannot shorten that time.
func (j *Judge) judgeRejections(r *route) Finding {
	s := &r.successes
	if s.failedSeconds == 0 || !s.refused() || r.old.Streak >= limits.AlreadyFailing {
		return Finding{}
	}
	needed := float64(limits.MinFailedSeconds)
	if s.lastGood > 0 { // the route has worked, so the gap must be too long for chance
		needed = -math.Log(limits.MaxChance)
	}
	f := j.judgeRoute(r, "")
	missed := r.pace * float64(s.last-max(s.lastGood, j.firstRequest))
	ordinary := s.failedSeconds == 1 && (s.lastGood > 0 || r.old.FailedSeconds > 0 && r.share < limits.BusyShare)
	stale, tooRare := j.now-s.last >= limits.DoubtSeconds, r.pace*limits.MaxTrial.Seconds() < needed
	switch {
	case f.Verdict >= Degraded && missed >= needed:
		return Finding{Verdict: Degraded, Text: "rejects all requests"}
	case ordinary, stale, tooRare: // not worth a longer trial
		return Finding{}
	}
	return f.atMost(Doubt)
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
	is := traffic.Exp(l.window.LogLatency / float64(l.window.Good))
	was, high := old.latency()
	l.window = traffic.Counts{}
	l.scored = now
	slow := is > max(limits.LatencyFactor*was, was+limits.MinSlowdown, high)
	l.score.add(slow)
	if slow {
		l.score.cause.Text = fmt.Sprintf("takes %v instead of %v", is.Round(time.Millisecond), was.Round(time.Millisecond))
	}
}

// finding returns the finding of the score. One slow window is no reason for doubt, because it may be one request.
func (l *latencyCheck) finding(now int) Finding {
	f := l.score.finding()
	if f.Verdict == Doubt && (l.score.points < 2 || now-l.scored >= limits.DoubtSeconds) {
		return Finding{}
	}
	return f
}
