package rule

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// This file invents traffic for the simulation. docs/canary.md describes the model.

var routeShares = [...]struct {
	name  string
	share float64
}{{"a", 0.4}, {"b", 0.3}, {"c", 0.19}, {"d", 0.1}, {"e", 0.01}}

const (
	everyRoute = -1
	day        = 86400.0
)

// An incident fails a share of the requests of one route or of all, and slows the others down.
type incident struct {
	from, to  float64 // seconds
	failures  float64
	slowdown  float64
	routeOnly int
}

// A world is one application in the usual climate.
type world struct {
	*rand.Rand
	rate, errorRate  float64
	coldFor, failFor float64 // seconds after a start
	outages          []incident
}

func newWorld(r *rand.Rand, rate float64) *world {
	w := &world{Rand: r, rate: rate, errorRate: 0.0001 * math.Pow(200, r.Float64()), coldFor: 30 * r.Float64()}
	if r.Float64() < 0.1 {
		w.failFor = 10 * r.Float64()
	}
	w.outages = w.incidents(-3000, 1, w.outageLength)
	return w
}

func (w *world) burstLength() float64  { return 3 * w.ExpFloat64() }
func (w *world) outageLength() float64 { return 30 * math.Exp(1.3*w.NormFloat64()) }

// incidents draws those of the 7,500 seconds after from. About half of them fail every request of their routes.
func (w *world) incidents(from, perDay float64, length func() float64) (all []incident) {
	for at := from + w.ExpFloat64()*day/perDay; at < from+7500; at += w.ExpFloat64() * day / perDay {
		all = append(all, incident{
			from: at, to: at + length(), failures: min(1, 0.05+1.9*w.Float64()), slowdown: 1 + 4*w.Float64(),
			routeOnly: max(everyRoute, w.IntN(10)-5),
		})
	}
	return all
}

// arrivals draws from a Poisson distribution, and approximates it for a large mean.
func (w *world) arrivals(mean float64) (n int64) {
	if mean > 20 {
		return max(0, int64(math.Round(mean+w.NormFloat64()*math.Sqrt(mean))))
	}
	for product, least := w.Float64(), math.Exp(-mean); product > least; product *= w.Float64() {
		n++
	}
	return n
}

// hits draws how many of n requests are affected, each with the probability p.
func (w *world) hits(n int64, p float64) (k int64) {
	switch {
	case n <= 20:
		for range n {
			if w.Float64() < p {
				k++
			}
		}
		return k
	case p > 0.5:
		return n - w.hits(n, 1-p)
	}
	return min(n, w.arrivals(float64(n)*p))
}

// A server is one member of a world.
type server struct {
	*world
	now              float64
	incidents        []incident
	load, errorDrift float64 // logarithms of factors that wander
	sample           traffic.Sample
	judge            *Judge
}

// restartAt returns a server that has run the previous binary for that many seconds until at, and then the new one.
func (w *world) restartAt(at float64, served int, faults ...incident) *server {
	s := &server{world: w, now: at - float64(served), sample: traffic.Sample{Routes: map[string]traffic.Counts{}}}
	s.incidents = slices.Concat(w.outages, w.incidents(at-3000, 48, w.burstLength), w.incidents(at-3000, 1.0/7, w.outageLength))
	s.incidents = slices.DeleteFunc(s.incidents, func(i incident) bool { return i.to < s.now || i.from > at+700 })
	var h History
	for range served {
		h.Add(s.second())
	}
	s.judge = New(h.Baseline())
	s.incidents = append(s.incidents, faults...)
	s.incidents = append(s.incidents, incident{at, at + w.coldFor, 0, 6, everyRoute}, incident{at, at + w.failFor, 1, 1, everyRoute})
	return s
}

func (s *server) second() traffic.Sample {
	s.now++
	s.load, s.errorDrift = 0.97*s.load+0.1*s.NormFloat64(), 0.97*s.errorDrift+0.12*s.NormFloat64()
	rate, errorRate := s.rate*math.Exp(s.load), s.errorRate*math.Exp(s.errorDrift)
	s.sample.Reached = false
	for n, route := range routeShares {
		failures, slowdown := 0.0, 1.0
		for _, i := range s.incidents {
			if i.from < s.now && s.now <= i.to && (i.routeOnly == everyRoute || i.routeOnly == n) {
				failures, slowdown = max(failures, i.failures), max(slowdown, i.slowdown)
			}
		}
		c := traffic.Counts{Begun: s.arrivals(rate * route.share)}
		c.Failed = s.hits(c.Begun, min(1, errorRate+failures))
		if c.Good = c.Begun - c.Failed; c.Good > 0 {
			typical, good := time.Duration(slowdown*float64(20*time.Millisecond)), float64(c.Good)
			c.LogLatency, c.Slowest = good*(traffic.Log(typical)+s.load/2)+0.7*math.Sqrt(good)*s.NormFloat64(), 5*typical
		}
		s.sample.Routes[route.name], s.sample.Reached = c, s.sample.Reached || c.Begun > 0
	}
	return s.sample
}

// A trialKind says how long a trial lasts at least.
type trialKind int

const (
	plainTrial trialKind = iota
	manualCanary
	automaticCanary
)

// trial runs a trial with the default MinHealthy, and returns its verdict and length.
func (s *server) trial(kind trialKind) (v Verdict, seconds int) {
	for seconds < int(MaxTrial/time.Second) {
		seconds++
		f, _ := s.judge.Add(s.second(), false)
		enough := seconds >= 10 && (kind == plainTrial || kind == manualCanary && s.judge.Enough())
		if v = f.Verdict; v >= Degraded || v == Fine && enough {
			break
		}
	}
	return v, seconds
}
