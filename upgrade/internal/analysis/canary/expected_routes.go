package canary

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// An expectation tracks the routes that the previous process served, until each has had a success. The zero value has none.
type expectation struct {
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

// expect returns the expectation that routes are served.
func expect(routes []runstate.ServedRoute) (e expectation) {
	for _, route := range routes {
		e.unserved = append(e.unserved, &expectedRoute{ServedRoute: route})
	}
	return e
}

// add adds one second of traffic, which must be counted by the expected routes. If excused, only successes count.
func (e *expectation) add(s traffic.Sample, excused bool) {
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

// open returns the routes that have had no success.
func (e *expectation) open() (routes []runstate.ServedRoute) {
	for _, r := range e.unserved {
		routes = append(routes, r.ServedRoute)
	}
	return routes
}

// onlyFailing returns the names of the routes whose requests have only failed or hung, and that are still being tried.
// Rejections, such as 4xx, do not count.
func (e *expectation) onlyFailing() (names []string) {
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
