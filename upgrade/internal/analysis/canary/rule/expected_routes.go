package rule

import (
	"cmp"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// ServedRoutes returns the routes that worked up to the last requests in b, the busiest first. Their names have no text
// from clients.
func (b Baseline) ServedRoutes() (served []runstate.ServedRoute) {
	names := b.Watched()
	slices.SortStableFunc(names, func(x, y string) int { return cmp.Compare(b.Routes[y].Recent, b.Routes[x].Recent) })

	for _, name := range names {
		p := b.Routes[name]
		recent := p.Idle < b.Total.Idle+limits.BaselineSeconds
		if name == traffic.Other || !recent || !p.usable() || p.alreadyFailing() {
			continue
		}

		if !p.Pattern {
			name = traffic.Mask(name)
		}
		served = append(served, runstate.ServedRoute{Name: name, Slowest: p.Slowest})
	}
	return served
}

// Expected tracks the routes that the previous process served, until each has had a success. The zero value has none.
type Expected struct {
	unserved []*expectedRoute
	served   bool // some route has had a success
}

// An expectedRoute has had no success since the restart.
type expectedRoute struct {
	runstate.ServedRoute
	failures     int64
	sinceFailure time.Duration
	waiting      int64         // requests without a response
	waited       time.Duration // for how long there have been any
}

// Expect returns an Expected for routes.
func Expect(routes []runstate.ServedRoute) (e Expected) {
	for _, route := range routes {
		e.unserved = append(e.unserved, &expectedRoute{ServedRoute: route})
	}
	return e
}

// Add adds one second of traffic, which must be counted by the expected routes. If excused, only successes count.
func (e *Expected) Add(s traffic.Sample, excused bool) {
	before := len(e.unserved)
	e.unserved = slices.DeleteFunc(e.unserved, func(r *expectedRoute) bool { return s.Routes[r.Name].Works() })
	e.served = e.served || len(e.unserved) < before

	for _, r := range e.unserved {
		counts := s.Routes[r.Name]
		r.sinceFailure += time.Second
		if counts.Failed > 0 && !excused {
			r.failures += counts.Failed
			r.sinceFailure = 0
		}

		r.waiting = max(0, r.waiting+counts.Begun-counts.Ended())
		r.waited += time.Second
		if r.waiting == 0 || excused {
			r.waited = 0
		}
	}
}

// Unserved returns the routes that have had no success.
func (e *Expected) Unserved() (routes []runstate.ServedRoute) {
	for _, r := range e.unserved {
		routes = append(routes, r.ServedRoute)
	}
	return routes
}

// OnlyFailing returns the names of the routes whose requests have only failed or hung, and that are still being tried.
// Rejections, such as 4xx, do not count.
func (e *Expected) OnlyFailing() (names []string) {
	for _, r := range e.unserved {
		byChance := r.failures == 1 && e.served
		fails := r.failures > 0 && !byChance && r.sinceFailure <= limits.MaxTrafficWait
		hangs := r.waited > limits.WindowSeconds*time.Second+limits.HangFactor*r.Slowest
		if fails || hangs {
			names = append(names, r.Name)
		}
	}
	return names
}
