package rule

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

const (
	// A Profile describes about the last 600 seconds in which its route had requests or open streams.
	decay = 1 - 1.0/600

	minGoodSeconds = 5 // of a route that is established
	alreadyFailing = 2 // barren seconds in a row from which a route counts as already failing
)

// A Profile summarizes one route. A second is barren if it has requests, but no successful response and no open stream.
type Profile struct {
	Seconds       float32       `json:"seconds"` // with requests or open streams
	FailedSeconds float32       `json:"barren,omitempty"`
	Ended         float32       `json:"ended,omitempty"`
	Good          float32       `json:"good,omitempty"`
	Failed        float32       `json:"failed,omitempty"`
	LogLatency    float32       `json:"log_latency,omitempty"`
	Slowest       time.Duration `json:"slowest,omitempty"`
	Streak        int           `json:"dry,omitempty"`  // barren seconds since the last success
	Idle          int           `json:"idle,omitempty"` // seconds since the last request

	// The successes, and the open streams of each second, over about the last 600 seconds, idle ones included.
	Recent float32 `json:"recent,omitempty"`
	Open   float32 `json:"open,omitempty"`

	Streams int64 `json:"streams,omitempty"` // that are open now

	// Seconds in which a successful response had a body, and seconds in which all were empty.
	Content float32 `json:"content,omitempty"`
	Empty   float32 `json:"empty,omitempty"`

	WarmUp  int  `json:"warm_up,omitempty"` // seconds from readiness to its first success, if it failed before
	Pattern bool `json:"pattern,omitempty"` // as in traffic.Counts
}

func (p *Profile) add(c traffic.Counts) {
	p.Recent, p.Open, p.Streams = p.Recent*decay+float32(c.Good), p.Open*decay+float32(c.Open), c.Open
	if c.Begun+c.Ended()+c.Open == 0 {
		p.Idle++
		return
	}
	p.Seconds, p.FailedSeconds, p.Idle, p.Pattern = p.Seconds*decay+1, p.FailedSeconds*decay, 0, p.Pattern || c.Pattern
	if c.Ended() > 0 { // an open stream does not wear out the rates
		p.Ended, p.Good = p.Ended*decay+float32(c.Ended()), p.Good*decay+float32(c.Good)
		p.Failed, p.LogLatency = p.Failed*decay+float32(c.Failed), p.LogLatency*decay+float32(c.LogLatency)
	}
	p.Slowest = max(time.Duration(float64(p.Slowest)*decay), c.Slowest)
	if c.Content {
		p.Content, p.Empty = p.Content*decay+1, p.Empty*decay
	} else if c.Empty {
		p.Content, p.Empty = p.Content*decay, p.Empty*decay+1
	}
	if c.Works() {
		p.Streak = 0
	} else {
		p.FailedSeconds, p.Streak = p.FailedSeconds+1, p.Streak+1
	}
}

// merged returns the profile of two routes as one. Their seconds may overlap, so it counts at most that many.
func (p Profile) merged(q Profile, seconds float32) Profile {
	if p.Seconds == 0 {
		return q
	}
	scale := min(1, max(seconds, p.Seconds, q.Seconds)/(p.Seconds+q.Seconds))
	return Profile{
		Seconds: (p.Seconds + q.Seconds) * scale, FailedSeconds: (p.FailedSeconds + q.FailedSeconds) * scale,
		Content: (p.Content + q.Content) * scale, Empty: (p.Empty + q.Empty) * scale,
		Ended: p.Ended + q.Ended, Good: p.Good + q.Good, Failed: p.Failed + q.Failed,
		Recent: p.Recent + q.Recent, Open: p.Open + q.Open, Streams: p.Streams + q.Streams,
		LogLatency: p.LogLatency + q.LogLatency, Slowest: max(p.Slowest, q.Slowest),
		Streak: min(p.Streak, q.Streak), Idle: min(p.Idle, q.Idle), WarmUp: max(p.WarmUp, q.WarmUp),
	}
}

// usable reports whether the route has mostly succeeded. Other routes count for nothing.
func (p Profile) usable() bool { return p.Good > 0 && p.FailedSeconds < p.Seconds/2 }

// established reports whether the route has also succeeded more than a few times.
func (p Profile) established() bool { return p.usable() && p.Seconds-p.FailedSeconds >= minGoodSeconds }

// failureChance estimates how likely a second with requests is barren. Open streams hide the failures of other clients,
// which are all that remains after a restart until the subscribers return.
func (p Profile) failureChance() float64 {
	chance := (p.FailedSeconds + 1) / (p.Seconds + 2)
	if p.Streams > 0 {
		chance = max(chance, 1-p.Good/p.Ended)
	}
	return float64(chance)
}

// bodies returns the profile of a pseudo-route on which only a response with a body is a success.
func (p Profile) bodies() Profile {
	return Profile{Seconds: p.Content + p.Empty, FailedSeconds: p.Empty, Good: p.Content}
}
