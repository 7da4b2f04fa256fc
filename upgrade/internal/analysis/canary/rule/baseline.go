package rule

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// maxIdle is for how many seconds after its last request a binary counts as having traffic.
const maxIdle = 3600

// A Baseline is what a binary passes to the next one. It is stored in the journal, so fields are only added.
type Baseline struct {
	// 9f6fcb3c must not find these two keys. It would read the names as its prefixes, and wait for their traffic.
	Routes map[string]Profile `json:"endpoints,omitempty"`
	Total  Profile            `json:"all"` // of all usable routes

	// Two pseudo-routes notice clients that never reach a handler. Any request is a success on both.
	Dropped Profile `json:"tls"`  // a connection that fails before its first request is a request
	Port    Profile `json:"port"` // every second is a request, and Slowest is the longest time without one

	Entries Profile `json:"entries,omitzero"` // of the replicated log; an error from Apply is a failure

	Served  traffic.Protocol `json:"served,omitempty"`
	Silence float32          `json:"silence,omitempty"` // the longest time between two requests of Total, in seconds
	WarmUp  int              `json:"warm_up,omitempty"` // seconds of failures between readiness and the first success

	Led bool `json:"led,omitempty"` // the member has just led its cluster, and that time is left out

	Peak    Resources `json:"peak"`
	Samples int       `json:"samples,omitempty"` // of which Peak is the maximum

	prefixes bool // as in traffic.Routes
}

// Decode reads a Baseline from JSON, also one of 9f6fcb3c, and reports whether there is one.
func Decode(data []byte) (_ Baseline, found bool) {
	var stored struct {
		Baseline
		Prefixes    map[string]Profile `json:"routes"`
		PrefixTotal Profile            `json:"total"`
	}
	if json.Unmarshal(data, &stored) != nil {
		return Baseline{}, false
	}
	b := stored.Baseline
	if stored.Prefixes != nil {
		b.Routes, b.Total, b.prefixes = stored.Prefixes, stored.PrefixTotal, true
		b.Silence = float32(b.Port.Slowest.Seconds())
		for name, p := range b.Routes {
			p.Recent = p.Good
			b.Routes[name] = p
		}
	}
	return b, true
}

// Watched returns the routes by which a Judge of b needs its samples.
func (b Baseline) Watched() traffic.Routes {
	return traffic.Routes{Names: slices.Sorted(maps.Keys(b.Routes)), Prefixes: b.prefixes}
}

// WithoutStart returns b without what concerns the start of a process.
func (b Baseline) WithoutStart() Baseline {
	b.Dropped, b.Port, b.WarmUp, b.Routes = Profile{}, Profile{}, 0, maps.Clone(b.Routes)
	for name, p := range b.Routes {
		p.WarmUp = 0
		b.Routes[name] = p
	}
	return b
}

// HasTraffic reports whether the binary served enough requests, recently, to judge the next one by them.
func (b Baseline) HasTraffic() bool { return b.Total.established() && b.Total.Idle < maxIdle }

// longestSilence includes a silence that has not ended.
func (b Baseline) longestSilence() int { return max(int(b.Silence), b.Total.Idle) }

// dropped reports whether s has a failed connection that could be a client's: one in a protocol that b has served.
func (b Baseline) dropped(s traffic.Sample) bool {
	return s.Dropped&b.Served != 0 || s.Dropped != 0 && b.Served == 0
}

// Fails reports whether some route has been without a success for a while.
func (b Baseline) Fails() bool {
	for _, p := range b.Routes {
		if p.Streak >= minFailedSeconds {
			return true
		}
	}
	return false
}

// FailsSince reports whether a route that worked in the earlier baseline has begun to fail.
func (b Baseline) FailsSince(earlier Baseline) bool {
	for name, was := range earlier.Routes {
		if was.usable() && was.Streak < alreadyFailing && b.Routes[name].Streak >= alreadyFailing {
			return true
		}
	}
	return earlier.Total.Streak < alreadyFailing && b.Total.Streak >= alreadyFailing
}
