package rule

import (
	"math"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// decay is the weight that a Profile keeps in each second in which its route has requests or open streams.
const decay = 1 - 1.0/limits.BaselineSeconds

// A Profile summarizes the traffic of one route. A second has failed if it has requests, but no successful response and
// no open stream.
type Profile struct {
	Seconds       float32       `json:"seconds"` // seconds with requests or open streams
	FailedSeconds float32       `json:"barren,omitempty"`
	Ended         float32       `json:"ended,omitempty"`
	Good          float32       `json:"good,omitempty"`
	Failed        float32       `json:"failed,omitempty"`
	LogLatency    float32       `json:"log_latency,omitempty"`
	LogSquares    float32       `json:"log_squares,omitempty"` // like LogLatency, with the square of each second's mean
	Slowest       time.Duration `json:"slowest,omitempty"`
	Streak        int           `json:"dry,omitempty"`  // failed seconds since the last success
	Idle          int           `json:"idle,omitempty"` // seconds since the last request

	// The successes, and the open streams of each second, over about the last 600 seconds, idle ones included.
	Recent float32 `json:"recent,omitempty"`
	Open   float32 `json:"open,omitempty"`

	Streams int64 `json:"streams,omitempty"` // streams that are open now

	Habits Habits `json:"habits,omitzero"`

	WarmUp  int  `json:"warm_up,omitempty"` // seconds from readiness to its first success, if it failed before
	Pattern bool `json:"pattern,omitempty"` // as in traffic.Counts
	Added   bool `json:"added,omitempty"`   // the target of a rollback is not known to have the route
}

// add adds one second of counts to the profile's exponentially decaying sums.
func (p *Profile) add(c traffic.Counts) {
	// These follow the clock, so they change in idle seconds too.
	p.Recent = p.Recent*decay + float32(c.Good)
	p.Open = p.Open*decay + float32(c.Open)
	p.Streams = c.Open

	if c.Begun+c.Ended()+c.Open == 0 {
		p.Idle++
		return
	}
	p.Idle = 0
	p.Pattern = p.Pattern || c.Pattern

	p.Seconds = p.Seconds*decay + 1
	p.FailedSeconds *= decay

	// A second with only open streams does not decay the rates.
	if c.Ended() > 0 {
		p.addEndedRequests(c)
	}
	p.Slowest = max(time.Duration(float64(p.Slowest)*decay), c.Slowest)

	if c.Outline != nil {
		p.Habits = p.Habits.with(c.Outline)
	}

	if c.Works() {
		p.Streak = 0
	} else {
		p.FailedSeconds++
		p.Streak++
	}
}

// addEndedRequests decays the sums about the results and latency of requests, and adds those that have ended in c.
func (p *Profile) addEndedRequests(c traffic.Counts) {
	p.Ended = p.Ended*decay + float32(c.Ended())
	p.Good = p.Good*decay + float32(c.Good)
	p.Failed = p.Failed*decay + float32(c.Failed)
	p.LogLatency = p.LogLatency*decay + float32(c.LogLatency)
	p.LogSquares = p.LogSquares*decay + float32(c.LogLatency*c.LogLatency)/float32(max(1, c.Good))
}

// merged returns the combined profile of two routes. seconds is the active time of all routes. The habits are learned
// anew.
func (p Profile) merged(q Profile, seconds float32) Profile {
	if p.Seconds == 0 {
		return q
	}

	// The active seconds of the two routes may overlap, so their sum is capped at that of all routes.
	scale := min(1, max(seconds, p.Seconds, q.Seconds)/(p.Seconds+q.Seconds))
	return Profile{
		Seconds:       (p.Seconds + q.Seconds) * scale,
		FailedSeconds: (p.FailedSeconds + q.FailedSeconds) * scale,

		Ended:      p.Ended + q.Ended,
		Good:       p.Good + q.Good,
		Failed:     p.Failed + q.Failed,
		Recent:     p.Recent + q.Recent,
		Open:       p.Open + q.Open,
		Streams:    p.Streams + q.Streams,
		LogLatency: p.LogLatency + q.LogLatency,
		LogSquares: p.LogSquares + q.LogSquares,

		Slowest: max(p.Slowest, q.Slowest),
		Streak:  min(p.Streak, q.Streak),
		Idle:    min(p.Idle, q.Idle),
		WarmUp:  max(p.WarmUp, q.WarmUp),
	}
}

// withoutHabits returns p without anything by which the content of responses is judged.
func (p Profile) withoutHabits() Profile {
	p.Habits = Habits{}
	return p
}

// usable reports whether the route has succeeded in most of its active seconds. Only such routes are judged.
func (p Profile) usable() bool { return p.Good > 0 && p.FailedSeconds < p.Seconds/2 }

// established reports whether the route has enough history to be a reliable baseline: it has succeeded in most of its
// active seconds, and in at least limits.MinGoodSeconds.
func (p Profile) established() bool {
	return p.usable() && p.Seconds-p.FailedSeconds >= limits.MinGoodSeconds
}

// alreadyFailing reports whether the profile ends in an outage, for which the next binary is not to blame.
func (p Profile) alreadyFailing() bool { return p.Streak >= limits.AlreadyFailing }

// failureChance estimates the probability that a second with requests has no success. It is used to test whether a new
// binary's consecutive failures could be chance.
func (p Profile) failureChance() float64 {
	chance := (p.FailedSeconds + 1) / (p.Seconds + 2)
	if p.Streams > 0 {
		// Open streams hide unsuccessful requests, which are all that remains after a restart until the subscribers
		// return.
		unsuccessful := 1 - p.Good/p.Ended
		chance = max(chance, unsuccessful)
	}
	return float64(chance)
}

// latency returns the geometric mean of the route's latency, and a high one that was still usual. The latter matters if
// responses are either quick or slow, as with a cache or a long poll.
func (p Profile) latency() (mean, high time.Duration) {
	meanLog := float64(p.LogLatency / p.Good)
	deviation := math.Sqrt(max(0, float64(p.LogSquares/p.Good)-meanLog*meanLog))
	return traffic.Exp(meanLog), traffic.Exp(meanLog + limits.LatencyDeviations*deviation)
}
