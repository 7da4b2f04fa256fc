package canary

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
)

// A rolling restart or a reboot installs no release, so there is no baseline in the journal. Its new process is judged
// only by the routes that the old one has listed in the record.

// maxServedRoutes keeps that list small.
const maxServedRoutes = 32

// ServedRoutes returns the routes that the next process is expected to serve as a follower. They include those that
// were expected of this process and have not worked, so that a second restart does not excuse a fault.
func (a *Analyzer) ServedRoutes() []runstate.ServedRoute {
	a.mu.Lock()
	defer a.mu.Unlock()

	routes := a.expected.open()
	if !a.primary() {
		routes = append(routes, servedIn(a.history.Baseline())...)
	}
	return routes[:min(len(routes), maxServedRoutes)]
}

// servedIn returns the routes that work in base, with names that have no text from clients.
func servedIn(base rule.Baseline) (routes []runstate.ServedRoute) {
	for _, name := range base.Working() {
		profile := base.Routes[name]
		if !profile.Pattern {
			name = traffic.Mask(name)
		}
		routes = append(routes, runstate.ServedRoute{Name: name, Slowest: profile.Slowest})
	}
	return routes
}

// Expect sets the routes that this process has to serve after its restart. It keeps what it has seen so far if they are
// the same as in the last call.
func (a *Analyzer) Expect(routes []runstate.ServedRoute) {
	names := make([]string, len(routes))
	for i, route := range routes {
		names[i] = route.Name
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if !slices.Equal(names, a.expectedNames) {
		a.expectedNames = names
		a.expected = expect(routes)
		a.c.Meter.Watch(traffic.PreviousProcess, names)
	}
}

// OnlyFailing returns the expected routes on which this process has only failed or hung so far.
func (a *Analyzer) OnlyFailing() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.expected.onlyFailing()
}

// checkExpected adds one second of traffic to the evidence about the expected routes. The caller holds a.mu.
func (a *Analyzer) checkExpected(s traffic.Sample, ready bool) {
	// The second in which the process became ready may have failures from before.
	starting := !ready || !a.wasReady
	a.wasReady = ready

	excused := starting || a.primary() || time.Now().Before(a.excused)
	a.expected.add(s.In(traffic.PreviousProcess), excused)
}
