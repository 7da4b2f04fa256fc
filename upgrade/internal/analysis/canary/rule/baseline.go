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
	// These two keys must differ from those of the older library version 9f6fcb3c, which would read the route names as
	// path prefixes, and wait for their traffic.
	Routes map[string]Profile `json:"endpoints,omitempty"`
	Total  Profile            `json:"all"` // the sum of all usable routes

	// Two pseudo-routes detect clients that never reach a handler. Any request is a success on both.
	Dropped Profile `json:"tls"`  // a connection that fails before its first request is a request
	Port    Profile `json:"port"` // every second is a request, and Slowest is the longest time without one

	Entries Profile `json:"entries,omitzero"` // replicated log entries; an error from Apply is a failure

	Served  traffic.Protocol `json:"served,omitempty"`
	Silence float32          `json:"silence,omitempty"` // the longest time between two requests of Total, in seconds
	WarmUp  int              `json:"warm_up,omitempty"` // seconds of failures between readiness and the first success

	Led bool `json:"led,omitempty"` // the member has just led its cluster, and that time is left out

	// Revision says by which rules the responses were counted. The next binary must allow for those, or it would take a
	// change of the rules for a regression.
	Revision int `json:"revision,omitempty"`

	Peak    Resources `json:"peak"`
	Samples int       `json:"samples,omitempty"` // the number of samples behind Peak

	prefixes bool // as in traffic.Routes
}

// asDelivered is the Revision from which a body that is never sent or does not decode is a failure, and no habit comes
// from a guess at a cut. The older library versions up to 43dd3320 have revision 0.
const asDelivered = 1

// Decode parses a Baseline from JSON, and reports whether data held one. It also accepts the format of the older
// library version 9f6fcb3c, whose routes are path prefixes.
func Decode(data []byte) (_ Baseline, found bool) {
	var stored struct {
		Baseline
		Prefixes    map[string]Profile `json:"routes"`
		PrefixTotal Profile            `json:"total"`
	}
	if err := json.Unmarshal(data, &stored); err != nil {
		return Baseline{}, false
	}
	if stored.Prefixes == nil {
		return stored.Baseline, true
	}

	// Convert the older format, and estimate the fields that it lacks.
	b := stored.Baseline
	b.prefixes = true
	b.Routes = stored.Prefixes
	b.Total = stored.PrefixTotal
	b.Silence = float32(b.Port.Slowest.Seconds())
	for name, p := range b.Routes {
		p.Recent = p.Good
		b.Routes[name] = p
	}
	return b, true
}

// Encode returns b as JSON of at most limit bytes, which must suffice for a Baseline without routes. As far as needed,
// it omits habits, then profiles, and then names, each time beginning with the least used route. A route that has only
// its name is not judged, but its requests are not mistaken for those of another.
func (b Baseline) Encode(limit int) []byte {
	b.Routes = maps.Clone(b.Routes)

	use := func(name string) float32 { return b.Routes[name].Recent + b.Routes[name].Open }
	leastUsedFirst := b.Watched().Names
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

// Watched returns the routes by which traffic must be counted for a comparison with b.
func (b Baseline) Watched() traffic.Routes {
	watched := traffic.Routes{
		Names:          slices.Sorted(maps.Keys(b.Routes)),
		Prefixes:       b.prefixes,
		IgnoreDelivery: b.Revision < asDelivered,
	}

	for _, name := range watched.Names {
		profile := b.Routes[name]

		// Requests have waited for over 100 ms, after or before the header.
		waitedAfterHeader := profile.Open > profile.Recent/10
		waitedBeforeHeader := profile.Slowest > time.Second/10
		waited := waitedAfterHeader || waitedBeforeHeader
		if waited && profile.fromOlderLibrary() {
			watched.MayExpire = append(watched.MayExpire, name)
		}
	}
	return watched
}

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
