package rule

import (
	"maps"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

const (
	// A Profile describes about the last 600 seconds in which its route had requests.
	decay = 1 - 1.0/600

	minGoodSeconds = 5 // before a route is judged on its own
	dryAtEnd       = 2 // barren seconds in a row from which a route counts as already failing

	// A route is dropped after so many seconds without a request, or sooner if it was hardly used.
	idleRoute, idleRareRoute = 3600, 600

	maxWarmUp = 100 // seconds; later failures are not part of a start
)

// A Profile summarizes one route. A second is barren if it has requests, but no successful response.
type Profile struct {
	Seconds    float32       `json:"seconds"` // with requests
	Barren     float32       `json:"barren,omitempty"`
	Ended      float32       `json:"ended,omitempty"`
	Good       float32       `json:"good,omitempty"`
	Failed     float32       `json:"failed,omitempty"`
	LogLatency float32       `json:"log_latency,omitempty"`
	Slowest    time.Duration `json:"slowest,omitempty"`
	Dry        int           `json:"dry,omitempty"`  // barren seconds since the last success
	Idle       int           `json:"idle,omitempty"` // seconds since the last request
}

func (p *Profile) add(c traffic.Counts) {
	if c == (traffic.Counts{}) {
		p.Idle++
		return
	}
	p.Seconds, p.Barren, p.Idle = p.Seconds*decay+1, p.Barren*decay, 0
	p.Ended, p.Good = p.Ended*decay+float32(c.Ended()), p.Good*decay+float32(c.Good)
	p.Failed, p.LogLatency = p.Failed*decay+float32(c.Failed), p.LogLatency*decay+float32(c.LogLatency)
	p.Slowest = max(time.Duration(float64(p.Slowest)*decay), c.Slowest)
	if c.Good > 0 {
		p.Dry = 0
	} else {
		p.Barren, p.Dry = p.Barren+1, p.Dry+1
	}
}

// usable reports whether the route has mostly succeeded. Other routes count for nothing.
func (p Profile) usable() bool { return p.Good > 0 && p.Barren < p.Seconds/2 }

// established reports whether the route has also succeeded often enough to be judged on its own.
func (p Profile) established() bool { return p.usable() && p.Seconds-p.Barren >= minGoodSeconds }

// A Baseline is what a binary passes to the next one. It is stored in the journal, so fields are only added.
type Baseline struct {
	Routes map[string]Profile `json:"routes,omitempty"`
	Total  Profile            `json:"total"` // of all usable routes

	// Two pseudo-routes notice clients that never reach a handler. Any request is a success on both.
	TLS  Profile `json:"tls"`  // a failed handshake is a request
	Port Profile `json:"port"` // every second is a request, and Slowest is the longest silence

	Entries Profile `json:"entries,omitzero"` // of the replicated log; an error from Apply is a failure

	WarmUp int `json:"warm_up,omitempty"` // seconds of failures between readiness and the first success

	Led bool `json:"led,omitempty"` // the member has just led its cluster, and that time is left out

	Peak    Resources `json:"peak"`
	Samples int       `json:"samples,omitempty"` // of which Peak is the maximum
}

// HasTraffic reports whether the binary served enough requests, recently, to judge the next one by them.
func (b Baseline) HasTraffic() bool { return b.Total.established() && b.Total.Idle < idleRoute }

// Fails reports whether some route has been without a success for a while.
func (b Baseline) Fails() bool {
	for _, p := range b.Routes {
		if p.Dry >= minBarren {
			return true
		}
	}
	return false
}

// FailsSince reports whether a route that worked in the earlier baseline has begun to fail.
func (b Baseline) FailsSince(earlier Baseline) bool {
	for name, was := range earlier.Routes {
		if was.usable() && was.Dry < dryAtEnd && b.Routes[name].Dry >= dryAtEnd {
			return true
		}
	}
	return earlier.Total.Dry < dryAtEnd && b.Total.Dry >= dryAtEnd
}

// A History collects the Baseline of the running binary. The zero value is empty.
type History struct {
	b      Baseline
	age    int  // seconds since the binary became ready
	warmed bool // it has had a success
}

// Resume returns a History that continues b. A binary that was restored by a rollback starts with it, so that the next
// attempt is judged even if it follows at once.
func Resume(b Baseline) History {
	b.Routes, b.Led = maps.Clone(b.Routes), false
	return History{b: b, warmed: true}
}

// Baseline returns a copy of what was collected.
func (h *History) Baseline() Baseline {
	b := h.b
	b.Routes = maps.Clone(b.Routes)
	return b
}

// Add takes the next second. It returns the sum of the usable routes, and the routes that it has dropped.
func (h *History) Add(s traffic.Sample) (total traffic.Counts, dropped []string) {
	b := &h.b
	if h.age++; b.Routes == nil {
		b.Routes = map[string]Profile{}
	}
	for name := range s.Routes {
		if _, known := b.Routes[name]; !known {
			b.Routes[name] = Profile{}
		}
	}
	succeeded := false
	for name, p := range b.Routes {
		c, usable := s.Routes[name], p.usable()
		if p.add(c); usable || p.usable() {
			total.Add(c)
		}
		if !h.warmed && c.Failed > 0 && h.age <= maxWarmUp {
			b.WarmUp = h.age
		}
		succeeded = succeeded || c.Good > 0
		if b.Routes[name] = p; p.Idle >= idleRoute || p.Idle >= idleRareRoute && !p.established() {
			delete(b.Routes, name)
			dropped = append(dropped, name)
		}
	}
	b.Total.add(total)
	h.warmed = h.warmed || succeeded

	b.TLS.add(attempt(s.FailedHandshakes, s.Reached))
	if s.Reached || b.Port.Good > 0 {
		c := attempt(true, s.Reached)
		c.Slowest = time.Duration(b.Port.Dry) * time.Second
		b.Port.add(c)
	}
	return total, dropped
}

// attempt is one second of a pseudo-route.
func attempt(tried, reached bool) (c traffic.Counts) {
	if reached {
		c.Begun, c.Good = 1, 1
	} else if tried {
		c.Begun = 1
	}
	return c
}

// AddResources takes the next sample of the process.
func (h *History) AddResources(r Resources) {
	h.b.Peak, h.b.Samples = h.b.Peak.peak(r), h.b.Samples+1
}
