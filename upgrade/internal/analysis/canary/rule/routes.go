package rule

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// alarmShare is the share of the previous binary's successes that makes routes busy. If they only reject, or send only
// empty bodies, the binary is degraded.
const alarmShare = 1.0 / 5

const minSubscribers = 3 // of a route on which it counts that they give up

// A route is a usable route of the baseline in the new binary.
type route struct {
	name  string
	old   Profile
	share float64 // of the previous binary's successes, or of its open streams if that is more

	successes, bodies failureStreak
	lockedOut         bool // its subscribers have tried to return, and have given up

	extraFailures, extraLatency float64 // beyond the baseline, since that score was last zero
}

func (r *route) add(now int, c traffic.Counts) {
	expiry := rareExpiry
	if r.old.established() {
		expiry = streakExpiry
	}
	r.successes.add(now, c, expiry)
	r.bodies.add(now, pseudoCounts(c.Empty, c.Content), expiry)
}

// warmingUp reports whether the route may still be warming up, as it did in the previous binary.
func (j *Judge) warmingUp(r *route) bool {
	return r.successes.lastGood == 0 && j.now <= warmUpFactor*r.old.WarmUp
}

// worst returns the route with the greatest harm, or nil if none has any.
func (j *Judge) worst(harm func(*route) float64) (worst *route) {
	most := 0.0
	for _, r := range j.routes {
		if h := harm(r); h > most {
			worst, most = r, h
		}
	}
	return worst
}

// judgeRoute judges one of the droughts of r.
func (j *Judge) judgeRoute(r *route, streak *failureStreak, old Profile, what string) Finding {
	if r.name == traffic.Other { // any client can add failures there
		return Finding{}
	}
	if streak.failedSeconds >= minFailedSeconds && streak.last <= j.firstSuccess && !streak.hangs() { // it has had no request since others recovered
		return Finding{Verdict: Doubt}
	}
	f := streak.judge(j.now, j.onsetEnd(), old, what)
	if j.warmingUp(r) {
		return f.atMost(Doubt)
	}
	return f
}

// judgeRoutes looks for routes on which successful responses have stopped.
func (j *Judge) judgeRoutes() (f Finding) {
	failing := 0
	for _, r := range j.routes {
		if r.successes.failedSeconds > 0 && !r.successes.refused() {
			failing++
		}
	}
	if failing > 0 {
		what := "has not served a request successfully on one route"
		if failing > 1 {
			what = fmt.Sprintf("has not served a request successfully on %d routes", failing)
		}
		for _, r := range j.routes {
			if !r.successes.refused() {
				f = f.Worse(j.judgeRoute(r, &r.successes, r.old, what).withRoute(r))
			}
		}
	}
	f = j.judgeTotal().Worse(f)
	if end := j.onsetEnd(); j.total.failedSeconds > 0 && j.total.lastGood > end && j.total.lastGood < j.now-onset {
		f = f.atMost(Degraded) // a later outage has hit a route that had no requests before
	}
	return f.Worse(j.judgeRejections()).Worse(j.judgeBodies()).Worse(j.judgeSubscribers())
}

// judgeTotal finds a binary that serves no request at all. Rejections alone prove that only on two routes, because
// one may have been removed. One of them must have no variable, because a scanner tries values that do not exist.
func (j *Judge) judgeTotal() Finding {
	if !j.base.HasTraffic() || j.total.failedSeconds == 0 {
		return Finding{}
	}
	refusing, fixed := 0, false
	for _, r := range j.routes {
		if streak := &r.successes; streak.failedSeconds > 0 && streak.refused() && !streak.unauthorized() {
			refusing, fixed = refusing+1, fixed || j.isFixed(r)
		}
	}
	if j.total.refused() && (!fixed || refusing < min(2, len(j.routes))) {
		return Finding{}
	}
	return j.total.judge(j.now, j.onsetEnd(), j.base.Total, "has not served any request successfully").
		withRoute(j.worst(func(r *route) float64 { return float64(r.successes.counts.Begun) }))
}

// isFixed reports whether r has no variable. The prefix "/" of 9f6fcb3c has all paths that begin with an ID.
func (j *Judge) isFixed(r *route) bool {
	return r.name != traffic.Other && !traffic.HasVariable(r.name) && !(j.base.prefixes && strings.HasSuffix(r.name, " /"))
}

// A loss sums up the routes that have one kind of drought.
type loss struct {
	routes         []*route // on which it is conclusive
	share, doubted float64  // of the previous binary's successes: on those, and on the routes where it is developing
	worst          *route
}

// lossOf adds up the droughts that of returns. That returns nil for a route that does not count.
func (j *Judge) lossOf(streakOf func(*route) (*failureStreak, Profile)) (l loss) {
	for _, r := range j.routes {
		streak, old := streakOf(r)
		if streak == nil || streak.failedSeconds == 0 {
			continue
		}
		switch v := j.judgeRoute(r, streak, old, "").Verdict; {
		case v > Doubt:
			if l.routes, l.share = append(l.routes, r), min(1, l.share+r.share); l.worst == nil || r.share > l.worst.share {
				l.worst = r
			}
		case v == Doubt && (streak.failedSeconds > 1 || streak.lastGood == 0) && j.now-streak.last < minStreakLength:
			l.doubted += r.share
		}
	}
	return l
}

// finding never fails a binary, because a release may restrict or empty an endpoint on purpose.
func (l loss) finding(what string) Finding {
	switch {
	case l.share >= alarmShare:
		return Finding{Verdict: Degraded, Text: fmt.Sprintf("%s on %s that had %.0f%% of the successes",
			what, humanize.Count(len(l.routes), "route", "routes"), 100*l.share)}.withRoute(l.worst)
	case l.share+l.doubted >= alarmShare:
		return Finding{Verdict: Doubt}
	}
	return Finding{}
}

func (j *Judge) judgeRejections() Finding {
	l := j.lossOf(func(r *route) (*failureStreak, Profile) {
		if !r.successes.refused() || r.old.Streak >= alreadyFailing {
			return nil, r.old
		}
		return &r.successes, r.old
	})
	inUse, refusing := 0, 0
	for _, r := range j.routes {
		if r.old.established() && r.old.Idle < maxIdle && r.name != traffic.Other {
			if inUse++; slices.Contains(l.routes, r) {
				refusing++
			}
		}
	}
	f := l.finding("rejects all requests")
	if 2*refusing > inUse {
		f = f.Worse(Finding{Verdict: Degraded, Text: "rejects all requests on most of its routes"}.withRoute(l.worst))
	}
	return f
}

func (j *Judge) judgeBodies() Finding {
	return j.lossOf(func(r *route) (*failureStreak, Profile) {
		if !r.old.bodies().usable() {
			return nil, r.old
		}
		return &r.bodies, r.old.bodies()
	}).finding("sends only empty bodies")
}

// judgeSubscribers finds a route whose subscribers were turned away and do not try again, as EventSource does after
// any error response. Their requests span too few seconds for a drought.
func (j *Judge) judgeSubscribers() (f Finding) {
	for _, r := range j.routes {
		streak := &r.successes
		rejected := r.old.Streams >= minSubscribers && 2*streak.counts.Ended() >= r.old.Streams && r.old.Streak < alreadyFailing
		if streak.lastGood > 0 || r.share < alarmShare || r.name == traffic.Other || !rejected && !r.lockedOut {
			continue
		}
		found := Finding{Verdict: Doubt}
		if r.lockedOut = r.lockedOut || j.now-streak.last >= 2*minStreakLength; r.lockedOut {
			found = Finding{Verdict: Degraded, Text: fmt.Sprintf("has let none of %d streams reconnect", r.old.Streams)}
		}
		f = f.Worse(found.withRoute(r))
	}
	return f
}
