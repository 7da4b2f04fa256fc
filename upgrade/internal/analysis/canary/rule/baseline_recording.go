package rule

import (
	"maps"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// A History collects the Baseline of the running binary. The zero value is empty.
//
// It keeps a route for as long as there is space, because clients send some requests only after a restart.
type History struct {
	b      Baseline
	age    int  // seconds since the binary became ready
	warmed bool // it has had a success since

	failing FailingRoutes
}

// Resume returns a History that continues b. A binary that was restored by a rollback starts with it, so that the next
// attempt is judged even if it follows at once.
func Resume(b Baseline) History {
	b.Routes = maps.Clone(b.Routes)
	b.Health = maps.Clone(b.Health)
	b.Led = false
	b.outdated = false
	return History{b: b, warmed: true}
}

// Baseline returns a copy of the running binary's traffic and resource statistics, by which the next binary is judged.
func (h *History) Baseline() Baseline {
	b := h.b
	b.Routes = maps.Clone(b.Routes)
	b.Health = maps.Clone(b.Health)
	b.Failing = h.failing.Keys()
	return b
}

// Add adds one second of traffic to the history. ready means that the binary is ready. total is the traffic on the
// usable routes, which are those that mostly succeed. merged lists the routes that Add has merged or removed, for
// traffic.Meter.Merge.
func (h *History) Add(s traffic.Sample, ready bool) (total traffic.Counts, merged map[string]string) {
	h.b.Revision = revision
	if ready {
		h.age++
		h.addConnections(s)
		h.addHealthChecks(s.Health)
		h.failing.Add(s)
	}
	hasNewRoutes := h.addNewRoutes(s, ready)

	var openStreams int64
	succeeded := false
	for name, profile := range h.b.Routes {
		counts := s.Routes[name]
		if !ready && !counts.Works() {
			continue // until the binary is ready, only routes with successes count
		}

		wasUsable := profile.usable()
		h.recordWarmUp(&profile, counts)
		profile.add(counts)
		h.b.Routes[name] = profile

		// A route counts toward the total if it was usable before this second, or is now.
		if wasUsable || profile.usable() {
			total.Add(contributionToTotal(counts))
			openStreams += counts.Open
		}
		if counts.Good > 0 {
			succeeded = true
		}
	}

	if ready {
		h.warmed = h.warmed || succeeded
		h.addTotal(total, openStreams)
	}

	// Keep the route table small, if it has grown or the meter can hold no more routes.
	if hasNewRoutes || s.Full {
		merged = h.b.makeSpace(s.Full)
	}
	return total, merged
}

// addNewRoutes creates an empty profile for each route in s that has none, and reports whether there was one. Until
// the binary is ready, it skips routes without a success.
func (h *History) addNewRoutes(s traffic.Sample, ready bool) (grown bool) {
	if h.b.Routes == nil {
		h.b.Routes = map[string]Profile{}
	}

	for name, counts := range s.Routes {
		if _, known := h.b.Routes[name]; known {
			continue
		}
		if ready || counts.Works() {
			h.b.Routes[name] = Profile{}
			grown = true
		}
	}
	return grown
}

// contributionToTotal returns the part of a route's counts that goes into the sum of all routes. Open streams are left
// out, because they prove nothing about other routes. A route with open streams and no new success contributes nothing,
// since it still works.
func contributionToTotal(c traffic.Counts) traffic.Counts {
	if c.Open > 0 && c.Good == 0 {
		return traffic.Counts{}
	}
	c.Open = 0
	return c
}

// addTotal adds one second to the profile of all routes, and updates the longest gap between requests.
// Open streams count as traffic in a second without requests.
func (h *History) addTotal(total traffic.Counts, openStreams int64) {
	b := &h.b
	if total.Begun == 0 && !b.Total.alreadyFailing() {
		total.Open = openStreams // their clients return after a restart
	}

	gap := b.Total.Idle
	b.Total.add(total)

	// The time before the very first request is no gap.
	gapHasEnded := b.Total.Idle == 0 && b.Total.Seconds > 1
	if gapHasEnded {
		b.Silence = max(b.Silence*decay, float32(gap))
	}
}

// recordWarmUp records for how long after becoming ready the binary, and the route p, still failed. The next binary
// gets a multiple of that time to warm up. Call it with each second c before that is added to p.
func (h *History) recordWarmUp(p *Profile, c traffic.Counts) {
	if h.age > limits.MaxWarmUpSeconds {
		return
	}

	onlyFailed := c.Failed > 0 && c.Good == 0
	if onlyFailed && !h.warmed {
		h.b.WarmUp = h.age
	}

	// Missed means that the route has just had its first success, after earlier failures.
	if c.Missed {
		p.WarmUp = max(0, h.age-1)
	}
}

// addConnections records, for one second, whether connections failed before their first request, and whether any
// request arrived. Knowing how common both are lets the analysis detect a next binary that clients cannot reach.
func (h *History) addConnections(s traffic.Sample) {
	b := &h.b
	b.Served |= s.Served

	// Any request is a success on both pseudo-routes. Without one, every second is a failure of the port.
	dropped := failureIf(b.dropped(s))
	port := pseudoFailure
	if s.Reached {
		dropped = pseudoSuccess
		port = pseudoSuccess
	}
	b.Dropped.add(dropped)

	// The profile of the port begins with the first request.
	if s.Reached || b.Port.Good > 0 {
		port.Slowest = time.Duration(b.Port.Streak) * time.Second
		b.Port.add(port)
	}
}

// These counts express a yes-or-no observation as one second of a route, with one request. The statistics for failing
// routes can then also judge other signals, such as dropped connections.
var (
	pseudoSuccess = traffic.Counts{Begun: 1, Good: 1}
	pseudoFailure = traffic.Counts{Begun: 1}
)

// failureIf returns one second of a pseudo-route: an unsuccessful request if failed is set, and otherwise none.
func failureIf(failed bool) traffic.Counts {
	if failed {
		return pseudoFailure
	}
	return traffic.Counts{}
}

// AddResources adds a sample of the process's resource use to the baseline's peak values.
func (h *History) AddResources(r Resources) {
	h.b.Peak = h.b.Peak.peak(r)
	h.b.Samples++
}
