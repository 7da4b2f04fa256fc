package rule

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// alarmShare is the part of the previous binary's successes whose routes may not only reject, or send only empty bodies.
const alarmShare = 1.0 / 5

// A route is a usable route of the baseline in the new binary.
type route struct {
	name  string
	old   Profile
	share float64 // of the previous binary's successes, or of its open streams if that is more

	successes, bodies drought

	extraFailures, extraLatency float64 // beyond the baseline, since that score was last zero
}

func (r *route) add(now int, c traffic.Counts) {
	expiry := rareExpiry
	if r.old.established() {
		expiry = droughtExpiry
	}
	r.successes.add(now, c, expiry)
	r.bodies.add(now, attempt(c.Empty, c.Content), expiry)
}

// cold reports whether the route may still be warming up, as it did in the previous binary.
func (j *Judge) cold(r *route) bool {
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
func (j *Judge) judgeRoute(r *route, d *drought, old Profile, what string) Finding {
	if r.name == traffic.Other { // any client can add failures there
		return Finding{}
	}
	if d.barren >= minBarren && d.last <= j.firstSuccess && !d.hangs() { // it has had no request since others recovered
		return Finding{Verdict: Doubt}
	}
	f := d.judge(j.now, j.onsetEnd(), old, what)
	if j.cold(r) {
		return f.atMost(Doubt)
	}
	return f
}

// judgeRoutes looks for routes on which successful responses have stopped.
func (j *Judge) judgeRoutes() (f Finding) {
	failing := 0
	for _, r := range j.routes {
		if r.successes.barren > 0 && !r.successes.refused() {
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
				f = f.Worse(j.judgeRoute(r, &r.successes, r.old, what).naming(r))
			}
		}
	}
	f = j.judgeTotal().Worse(f)
	if end := j.onsetEnd(); j.total.barren > 0 && j.total.lastGood > end && j.total.lastGood < j.now-onset {
		f = f.atMost(Degraded) // a later outage has hit a route that had no requests before
	}
	return f.Worse(j.judgeRejections()).Worse(j.judgeBodies())
}

// judgeTotal finds a binary that serves no request at all. Rejections alone prove that only on two routes, because
// one may have been removed. One of them must have no variable, because a scanner tries values that do not exist.
func (j *Judge) judgeTotal() Finding {
	if !j.base.HasTraffic() || j.total.barren == 0 {
		return Finding{}
	}
	refusing, fixed := 0, false
	for _, r := range j.routes {
		if d := &r.successes; d.barren > 0 && d.refused() && !d.unauthorized() {
			refusing, fixed = refusing+1, fixed || r.name != traffic.Other && !traffic.HasVariable(r.name)
		}
	}
	if j.total.refused() && (!fixed || refusing < min(2, len(j.routes))) {
		return Finding{}
	}
	return j.total.judge(j.now, j.onsetEnd(), j.base.Total, "has not served any request successfully").
		naming(j.worst(func(r *route) float64 { return float64(r.successes.counts.Begun) }))
}

// A loss sums up the routes that have one kind of drought.
type loss struct {
	routes         int     // on which it is conclusive
	share, doubted float64 // of the previous binary's successes: on those, and on the routes where it is developing
	worst          *route
}

// lossOf adds up the droughts that of returns. That returns nil for a route that does not count.
func (j *Judge) lossOf(of func(*route) (*drought, Profile)) (l loss) {
	for _, r := range j.routes {
		d, old := of(r)
		if d == nil || d.barren == 0 {
			continue
		}
		switch v := j.judgeRoute(r, d, old, "").Verdict; {
		case v > Doubt:
			if l.routes, l.share = l.routes+1, min(1, l.share+r.share); l.worst == nil || r.share > l.worst.share {
				l.worst = r
			}
		case v == Doubt && d.barren > 1 && j.now-d.last < patience:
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
			what, humanize.Count(l.routes, "route", "routes"), 100*l.share)}.naming(l.worst)
	case l.share+l.doubted >= alarmShare:
		return Finding{Verdict: Doubt}
	}
	return Finding{}
}

func (j *Judge) judgeRejections() Finding {
	inUse := 0
	l := j.lossOf(func(r *route) (*drought, Profile) {
		if r.old.established() && r.old.Idle < maxIdle && r.name != traffic.Other {
			inUse++
		}
		if !r.successes.refused() || r.old.Dry >= dryAtEnd {
			return nil, r.old
		}
		return &r.successes, r.old
	})
	f := l.finding("rejects all requests")
	if 2*l.routes > inUse && inUse > 1 {
		f = f.Worse(Finding{Verdict: Degraded, Text: "rejects all requests on most of its routes"}.naming(l.worst))
	}
	return f
}

func (j *Judge) judgeBodies() Finding {
	return j.lossOf(func(r *route) (*drought, Profile) {
		if !r.old.bodies().usable() {
			return nil, r.old
		}
		return &r.bodies, r.old.bodies()
	}).finding("sends only empty bodies")
}
