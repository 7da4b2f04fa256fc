package traffic

import (
	"math"
	"slices"
	"sync/atomic"
	"time"
)

// A result is how a request has ended. The successes come first.
type result uint8

const (
	good result = iota // whether it had content is unknown, or does not apply
	withContent
	empty
	rejected
	unauthorized
	failed
)

func (r result) succeeded() bool { return r < rejected }

// lastingSeconds is the age from which an open stream is evidence although others are aborted, and how long an abort
// is remembered.
const lastingSeconds = 10

// A route has the counters of one route. Requests change them without a lock.
type route struct {
	// These fill the first cache line. Most requests need no other.
	begun, rejected, unauthorized, failed, slowest atomic.Int64

	good     successes              // that were sent whole
	pattern  atomic.Pointer[string] // of the router; nil if the route was learned
	seen     atomic.Uint32          // a bit for each kind of success
	byStatus bool                   // it is a prefix of 9f6fcb3c, and counts results as that release does

	streams           successes // that have begun
	finished, aborted atomic.Int64
	newest            atomic.Pointer[cohort] // which the next stream joins
	missed            atomic.Bool            // Counts.Missed

	// Only the reader of the Meter uses these.
	cohorts     []*cohort
	distrust    int // seconds until the last abort is forgotten
	withheld    int64
	withheldLog float64 // their LogLatency

	_ [40]byte // to a multiple of a cache line
}

// A cohort counts the open streams that began in one second.
type cohort struct {
	open atomic.Int64
	age  int
}

func newRoute() *route {
	r := new(route)
	r.newest.Store(new(cohort))
	return r
}

// successes has a number of requests and the sum of their latencies in one word, so that take never separates them. It
// holds at least 16 million requests, and wraps around if nobody calls take.
type successes struct{ packed atomic.Uint64 }

const (
	sumBits  = 38   // the low bits: the sum of Log(latency) - Log(0)
	sumScale = 1024 // units of that sum in 1
)

func (s *successes) take() (n int64, logLatency float64) {
	packed := s.packed.Swap(0)
	n = int64(packed >> sumBits)
	return n, float64(packed&(1<<sumBits-1))/sumScale + float64(n)*Log(0)
}

func (r *route) addSuccess(to *successes, latency time.Duration) {
	for old := r.slowest.Load(); int64(latency) > old && !r.slowest.CompareAndSwap(old, int64(latency)); {
		old = r.slowest.Load()
	}
	to.packed.Add(1<<sumBits + uint64(math.Log(1+float64(latency)/float64(latencyOffset))*sumScale+0.5))
}

// setBits writes only if that changes something, so that the cache line stays shared.
func setBits(word *atomic.Uint32, bits uint32) {
	if word.Load()&bits != bits {
		word.Or(bits)
	}
}

// note counts all about a result but the number of successes.
func (r *route) note(res result) {
	switch res {
	case rejected:
		r.rejected.Add(1)
	case unauthorized:
		r.unauthorized.Add(1)
	case failed:
		r.failed.Add(1)
	default:
		setBits(&r.seen, 1<<res)
	}
}

func (r *route) end(res result, latency time.Duration) {
	if r.note(res); res.succeeded() {
		r.addSuccess(&r.good, latency)
	}
}

func (r *route) beginStream(latency time.Duration) *cohort {
	c := r.newest.Load()
	c.open.Add(1)
	r.addSuccess(&r.streams, latency)
	return c
}

func (r *route) endStream(c *cohort, res result) {
	if c.open.Add(-1); r.byStatus {
		res = good
	}
	if r.note(res); res.succeeded() {
		r.finished.Add(1)
	} else {
		r.aborted.Add(1)
	}
}

// take reads the results before begun, so that no request ends in an earlier Sample than it begins.
func (r *route) take() Counts {
	n := Counts{Unauthorized: r.unauthorized.Swap(0), Failed: r.failed.Swap(0), Missed: r.missed.Swap(false)}
	n.Rejected = n.Unauthorized + r.rejected.Swap(0)
	n.Good, n.LogLatency = r.good.take()
	if r.takeStreams(&n); n.Good > 0 {
		n.Slowest = time.Duration(r.slowest.Swap(0))
	}
	seen := r.seen.Swap(0)
	n.Content, n.Empty = seen&(1<<withContent) != 0, seen&(1<<empty) != 0
	// begun is negative if a request was withdrawn after a Sample had reported it. Later requests make up for that.
	n.Begun = max(0, r.begun.Load())
	r.begun.Add(-n.Begun)
	return n
}

// takeStreams adds the streams to n. A stream succeeds when it begins, but a release that aborts each one soon after
// would then succeed in every second. After an abort, new streams are therefore withheld until some response on the
// route is complete or has lasted.
func (r *route) takeStreams(n *Counts) {
	aborted, finished := r.aborted.Swap(0), r.finished.Swap(0)
	begun, logLatency := r.streams.take()
	r.distrust = max(0, r.distrust-1)
	if aborted > 0 {
		r.distrust = lastingSeconds
	}
	if begun += r.withheld; begun > 0 {
		r.withheld = max(0, begun-aborted)
		r.withheldLog = (r.withheldLog + logLatency) * float64(r.withheld) / float64(begun)
	}
	if r.newest.Load().open.Load() > 0 {
		r.cohorts = append(r.cohorts, r.newest.Swap(new(cohort)))
	}
	var open int64
	lasting := false
	r.cohorts = slices.DeleteFunc(r.cohorts, func(c *cohort) bool {
		left := c.open.Load()
		c.age++
		open, lasting = open+left, lasting || left > 0 && c.age > lastingSeconds
		return left == 0
	})
	if r.distrust == 0 || lasting || finished+n.Good > 0 {
		n.Good, n.LogLatency, n.Open = n.Good+r.withheld, n.LogLatency+r.withheldLog, open
		r.withheld, r.withheldLog = 0, 0
	}
}
