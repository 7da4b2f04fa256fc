package rule

import (
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// A Baseline describes the traffic and resource use of a binary, with which the next one is compared. It is stored in
// the journal, so fields may only be added.
type Baseline struct {
	Routes map[string]Profile `json:"endpoints,omitempty"`
	Total  Profile            `json:"all"` // the sum of all usable routes

	// Two pseudo-routes detect clients that never reach a handler. Any request is a success on both.
	Dropped Profile `json:"tls"`  // a connection that fails before its first request is a request
	Port    Profile `json:"port"` // every second is a request, and Slowest is the longest time without one

	Health  map[string]HealthPath `json:"health,omitempty"`  // by path
	Failing []string              `json:"failing,omitempty"` // see FailingRoutes.Keys

	Entries Profile `json:"entries,omitzero"` // replicated log entries; an error from Apply is a failure

	Served  traffic.Protocol `json:"served,omitempty"`
	Silence float32          `json:"silence,omitempty"` // the longest time between two requests of Total, in seconds
	WarmUp  int              `json:"warm_up,omitempty"` // seconds of failures between readiness and the first success

	Led bool `json:"led,omitempty"` // the member has just led its cluster, and that time is left out

	// Revision says by which rules the responses were counted. It is 0 if none were. Library version 0.7.0 would count
	// by more lenient rules without it.
	Revision int `json:"revision,omitempty"`

	Peak    Resources `json:"peak"`
	Samples int       `json:"samples,omitempty"` // the number of samples behind Peak

	outdated bool // see Outdated
}

// revision is the current value of Baseline.Revision.
const revision = 1

// Decode parses a Baseline from JSON, and reports whether data held one. If its responses were counted by an earlier
// revision of the rules, the result is empty and [Baseline.Outdated].
func Decode(data []byte) (_ Baseline, found bool) {
	var stored struct {
		Baseline
		Prefixes map[string]Profile `json:"routes"` // the routes, as library version 0.4.0 stored them
	}
	if err := json.Unmarshal(data, &stored); err != nil {
		return Baseline{}, false
	}

	hasResponses := len(stored.Routes) > 0 || len(stored.Prefixes) > 0
	if hasResponses && stored.Revision < revision {
		return Baseline{outdated: true}, true
	}
	return stored.Baseline, true
}

// Outdated reports whether b stands for a stored baseline by which nothing can be judged, because a change of the rules
// would be taken for a regression.
func (b Baseline) Outdated() bool { return b.outdated }

// Encode returns b for the next leader, as JSON of at most limit bytes, which must suffice for a Baseline without
// routes. As far as needed, it omits habits, then profiles, and then names, each time beginning with the least used
// route. A route that has only its name is not judged, but its requests are not mistaken for those of another.
func (b Baseline) Encode(limit int) []byte {
	b.Routes = maps.Clone(b.Routes)
	b.Health = nil // a leader is not judged by these
	b.Failing = nil

	use := func(name string) float32 { return b.Routes[name].Recent + b.Routes[name].Open }
	leastUsedFirst := b.Watched()
	slices.SortStableFunc(leastUsedFirst, func(x, y string) int { return cmp.Compare(use(x), use(y)) })

	omitHabits := func(name string) { b.Routes[name] = b.Routes[name].withoutHabits() }
	omitProfile := func(name string) { b.Routes[name] = Profile{} }
	omitName := func(name string) { delete(b.Routes, name) }

	// Shorten an eighth of the routes at a time, until the result fits.
	batchSize := 1 + len(leastUsedFirst)/8
	data, _ := json.Marshal(b) // nil on error
	for _, omit := range []func(name string){omitHabits, omitProfile, omitName} {
		for batch := range slices.Chunk(leastUsedFirst, batchSize) {
			if len(data) <= limit {
				return data
			}
			for _, name := range batch {
				omit(name)
			}
			data, _ = json.Marshal(b)
		}
	}
	return data
}

// WithoutHabits returns b without anything by which the content of responses is judged.
func (b Baseline) WithoutHabits() Baseline {
	b.Routes = maps.Clone(b.Routes)
	for name, p := range b.Routes {
		b.Routes[name] = p.withoutHabits()
	}
	return b
}

// Watched returns the sorted names of the routes by which traffic must be counted for a comparison with b.
func (b Baseline) Watched() []string { return slices.Sorted(maps.Keys(b.Routes)) }

// WithoutStart returns b without the warm-up times and connection checks, which apply only to a newly started process.
// It is used to judge a newly elected leader, which is already running.
func (b Baseline) WithoutStart() Baseline {
	b.Dropped = Profile{}
	b.Port = Profile{Seconds: b.Port.Seconds} // pace needs Seconds
	b.WarmUp = 0

	b.Routes = maps.Clone(b.Routes)
	for name, p := range b.Routes {
		p.WarmUp = 0
		b.Routes[name] = p
	}
	return b
}

// HasTraffic reports whether the binary served enough requests, recently, to judge the next one by them.
func (b Baseline) HasTraffic() bool {
	return b.Total.established() && b.Total.Idle < limits.MaxIdleSeconds
}

// Patience returns how long a trial waits for requests.
func (b Baseline) Patience() time.Duration {
	// Requests are likely to come only if the binary had some in its last minute.
	idle := time.Duration(b.Total.Idle) * time.Second
	if !b.HasTraffic() || idle >= limits.MaxTrafficWait {
		return 0
	}

	// The more it had, the likelier: each success or open stream of about ten minutes adds two seconds.
	successes := min(b.Total.Recent+b.Total.Open, 1e3)
	rounded := time.Duration(successes + 0.5)
	return min(limits.WaitPerSuccess*rounded, limits.MaxTrafficWait)
}

// successRate estimates the successes per second of the usable route p, over the same time as pace.
func (b Baseline) successRate(p Profile) float64 {
	perServedSecond := p.Good / (p.Seconds - p.FailedSeconds)
	return b.pace(p) * float64(perServedSecond)
}

// pace estimates the share of all seconds in which the binary served the usable route p, up to its last request on any
// route.
func (b Baseline) pace(p Profile) float64 {
	// Recent counts successes, of which one second may have many.
	secondsPerSuccess := min(1, (p.Seconds-p.FailedSeconds)/p.Good)
	servedSeconds := p.Recent*secondsPerSuccess + p.Open
	allSeconds := max(b.Port.Seconds, b.Total.Seconds, 1)

	// Undo the decay of the idle time since the last request.
	idleSeconds := min(b.Total.Idle, limits.MaxIdleSeconds)
	faded := math.Pow(decay, float64(idleSeconds))
	return min(1, float64(servedSeconds/allSeconds)/faded)
}

// HadErrors reports whether some route failed requests, and had no success since.
func (b Baseline) HadErrors() bool {
	for _, p := range b.Routes {
		if p.Streak > 0 && p.Failed > 0 {
			return true
		}
	}
	return false
}

// longestSilence returns the longest recent gap between requests, in seconds, including a gap that has not ended.
func (b Baseline) longestSilence() int { return max(int(b.Silence), b.Total.Idle) }

// dropped reports whether a connection in s failed before its first request, in a protocol (TLS or plain) that the
// baseline's clients used. Other failures are not from real clients. If b has had no clients, any protocol counts.
func (b Baseline) dropped(s traffic.Sample) bool {
	if b.Served == 0 {
		return s.Dropped != 0
	}
	return s.Dropped&b.Served != 0
}

// Fails reports whether some route was failing when the baseline was taken: its last limits.MinFailedSeconds seconds with
// requests had no success.
func (b Baseline) Fails() bool {
	for _, p := range b.Routes {
		if p.Streak >= limits.MinFailedSeconds {
			return true
		}
	}
	return false
}

// FailsSince reports whether a route that worked in the earlier baseline has begun to fail.
func (b Baseline) FailsSince(earlier Baseline) bool {
	for name, was := range earlier.Routes {
		worked := was.usable() && !was.alreadyFailing()
		if worked && b.Routes[name].alreadyFailing() {
			return true
		}
	}
	return !earlier.Total.alreadyFailing() && b.Total.alreadyFailing()
}

// Working returns the names of the routes that worked up to the last requests in b, the busiest first.
func (b Baseline) Working() []string {
	names := slices.DeleteFunc(b.Watched(), func(name string) bool {
		p := b.Routes[name]
		recent := p.Idle < b.Total.Idle+limits.BaselineSeconds
		return name == traffic.Other || !recent || !p.usable() || p.alreadyFailing()
	})
	slices.SortStableFunc(names, func(x, y string) int { return cmp.Compare(b.Routes[y].Recent, b.Routes[x].Recent) })
	return names
}
