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
}

// Resume returns a History that continues b. A binary that was restored by a rollback starts with it, so that the next
// attempt is judged even if it follows at once.
func Resume(b Baseline) History {
	b.Routes = maps.Clone(b.Routes)
	b.Led = false
	return History{b: b, warmed: true}
}

// Baseline returns a copy of the running binary's traffic and resource statistics, by which the next binary is judged.
func (h *History) Baseline() Baseline {
	b := h.b
	b.Routes = maps.Clone(b.Routes)
	return b
}

// Add adds one second of traffic to the history. Until the binary is ready, only routes with successes count. Add
// returns the sum over the routes that mostly succeed, and the routes that it has merged or removed, in the form that
// traffic.Meter.Merge takes.
func (h *History) Add(s traffic.Sample, ready bool) (total traffic.Counts, merged map[string]string) {
	b := &h.b
	b.Revision = asDelivered
	if b.Routes == nil {
		b.Routes = map[string]Profile{}
	}
	if ready {
		h.age++
		h.addConnections(s)
	}
	grown := false
	for name, c := range s.Routes {
		if _, known := b.Routes[name]; !known && (ready || c.Works()) {
			b.Routes[name] = Profile{}
			grown = true
		}
	}
	var open int64
	succeeded := false
	for name, p := range b.Routes {
		c := s.Routes[name]
		usable := p.usable()
		if !ready && !c.Works() {
			continue
		}
		h.recordWarmUp(&p, c)
		p.add(c)
		if usable || p.usable() {
			total.Add(contributionToTotal(c))
			open += c.Open
		}
		b.Routes[name], succeeded = p, succeeded || c.Good > 0
	}
	if ready {
		h.warmed = h.warmed || succeeded
		h.addTotal(total, open)
	}
	if grown || s.Full {
		merged = b.makeSpace(s.Full)
	}
	return total, merged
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
	if total.Begun == 0 && b.Total.Streak < limits.AlreadyFailing {
		total.Open = openStreams // their clients return after a restart
	}
	idle := b.Total.Idle
	b.Total.add(total)
	if b.Total.Idle == 0 && b.Total.Seconds > 1 {
		b.Silence = max(b.Silence*decay, float32(idle))
	}
}

// recordWarmUp records for how long after becoming ready the binary, and the route p, still failed. The next binary
// gets a multiple of that time to warm up. Call it with each second c before that is added to p.
func (h *History) recordWarmUp(p *Profile, c traffic.Counts) {
	if h.age > limits.MaxWarmUpSeconds {
		return
	}
	if !h.warmed && c.Failed > 0 && c.Good == 0 {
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
	b.Dropped.add(pseudoCounts(b.dropped(s), s.Reached))
	if s.Reached || b.Port.Good > 0 {
		c := pseudoCounts(true, s.Reached)
		c.Slowest = time.Duration(b.Port.Streak) * time.Second
		b.Port.add(c)
	}
}

// pseudoCounts expresses a yes-or-no observation as one second of a route: one successful request, one unsuccessful
// request, or none. The statistics for failing routes can then also judge other signals, such as dropped connections.
func pseudoCounts(tried, succeeded bool) (c traffic.Counts) {
	if succeeded {
		c.Begun = 1
		c.Good = 1
	} else if tried {
		c.Begun = 1
	}
	return c
}

// AddResources adds a sample of the process's resource use to the baseline's peak values.
func (h *History) AddResources(r Resources) {
	h.b.Peak = h.b.Peak.peak(r)
	h.b.Samples = h.b.Samples + 1
}
