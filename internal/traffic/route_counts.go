package traffic

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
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

// A route has the counters of one route. Requests change them without a lock.
type route struct {
	// These fill the first cache line. Most requests need no other.
	begun, rejected, unauthorized, failed, slowest atomic.Int64

	good     successes              // complete responses
	pattern  atomic.Pointer[string] // the router's pattern; nil if derived from paths
	variable bool                   // it matches more than one path

	streams           successes // streams that have begun
	finished, aborted atomic.Int64
	newest            atomic.Pointer[cohort] // the cohort that the next stream joins
	missed            atomic.Bool            // Counts.Missed

	inspectAfter atomic.Int64 // successes in this second before the one to inspect; -1 once that has begun
	inspected    atomic.Pointer[inspection]

	firstBegan atomic.Int64 // pending.began of the first request since the last take

	checksLeft atomic.Int32 // how many more responses get a codingCheck, because one has failed it

	// Only the reader of the Meter uses these.
	cohorts     []*cohort
	distrust    int // seconds until the last abort is forgotten
	withheld    int64
	withheldLog float64 // LogLatency of the withheld streams

	_ [8]byte // padding to a multiple of the cache line size
}

// A cohort counts the open streams that began in one second.
type cohort struct {
	open atomic.Int64
	held atomic.Int64 // those of the open streams whose whole body waits for a flush

	// Only the reader of the Meter uses these.
	age         int
	heldSeconds int // for how long held has been above 0
}

// takeStalled returns how many of the streams have waited too long for a flush. Call it once a second.
func (c *cohort) takeStalled() int64 {
	held := c.held.Load()
	if held == 0 {
		c.heldSeconds = 0
		return 0
	}

	c.heldSeconds++
	if c.heldSeconds <= maxHeldSeconds {
		return 0
	}
	return held
}

func newRoute() *route {
	r := new(route)
	r.newest.Store(new(cohort))
	return r
}

// successes packs a request count and the sum of the latencies into one word, so that take reads both atomically. It
// holds at least 16 million requests, and wraps around if take is never called.
type successes struct{ packed atomic.Uint64 }

const (
	sumBits  = 38   // the low bits: the sum of Log(latency) - Log(0)
	sumScale = 1024 // fixed-point scale of that sum
)

func (s *successes) count() int64 { return int64(s.packed.Load() >> sumBits) }

// take returns and resets the number of requests and the sum of their logarithmic latencies.
func (s *successes) take() (n int64, logLatency float64) {
	packed := s.packed.Swap(0)
	n = int64(packed >> sumBits)
	return n, float64(packed&(1<<sumBits-1))/sumScale + float64(n)*Log(0)
}

// addSuccess adds one request and its logarithmic latency to the counter to, and updates the route's maximum latency.
func (r *route) addSuccess(to *successes, latency time.Duration) {
	for old := r.slowest.Load(); int64(latency) > old; old = r.slowest.Load() {
		if r.slowest.CompareAndSwap(old, int64(latency)) {
			break
		}
	}
	to.packed.Add(1<<sumBits + uint64(math.Log(1+float64(latency)/float64(latencyOffset))*sumScale+0.5))
}

// setBits atomically sets bits in word. It skips the write if they are already set, so that the cache line stays
// shared.
func setBits(word *atomic.Uint32, bits uint32) {
	if word.Load()&bits != bits {
		word.Or(bits)
	}
}

// note counts a failed or rejected request. The caller counts successes itself.
func (r *route) note(res result) {
	switch res {
	case rejected:
		r.rejected.Add(1)
	case unauthorized:
		r.unauthorized.Add(1)
	case failed:
		r.failed.Add(1)
	}
}

// end counts a finished request and, if it succeeded, its latency.
func (r *route) end(res result, latency time.Duration) {
	r.note(res)
	if res.succeeded() {
		r.addSuccess(&r.good, latency)
	}
}

// beginStream counts a streaming response that has just begun. It returns the counter of the open streams that began in
// this second, which the caller passes to endStream.
func (r *route) beginStream(latency time.Duration) *cohort {
	c := r.newest.Load()
	c.open.Add(1)
	r.addSuccess(&r.streams, latency)
	return c
}

// endStream counts a streaming response as finished or aborted, and subtracts it from c, the open streams that began in
// the same second.
func (r *route) endStream(c *cohort, res result) {
	c.open.Add(-1)
	r.note(res)
	if res.succeeded() {
		r.finished.Add(1)
	} else {
		r.aborted.Add(1)
	}
}

// take returns and resets the route's counts. It reads the results before begun, so that no request ends in an earlier
// Sample than it begins.
func (r *route) take() Counts {
	n := Counts{Unauthorized: r.unauthorized.Swap(0), Failed: r.failed.Swap(0), Missed: r.missed.Swap(false)}
	n.Rejected = n.Unauthorized + r.rejected.Swap(0)
	n.Good, n.LogLatency = r.good.take()
	r.takeStreams(&n)
	if n.Good > 0 {
		n.Slowest = time.Duration(r.slowest.Swap(0))
	}
	n.Outline = r.takeOutline(n.Good)
	// begun is negative if a request was withdrawn after a Sample had reported it. Later requests make up for that.
	n.Begun = max(0, r.begun.Load())
	r.begun.Add(-n.Begun)
	return n
}

// takeStreams adds the route's streaming responses of the last second to counts. A stream counts as a success when it
// begins, but a release that aborts each one soon after would then succeed in every second. After an abort, new streams
// are therefore withheld from counts until the route proves to work, or the abort is forgotten.
func (r *route) takeStreams(counts *Counts) {
	aborted := r.aborted.Swap(0)
	finished := r.finished.Swap(0)
	begun, logLatency := r.streams.take()

	r.updateDistrust(aborted)
	r.withholdStreams(begun, aborted, logLatency)

	// A lasting stream or a completed response proves that the route works.
	open, hasLastingStream := r.ageCohorts()
	hasCompletedResponse := finished+counts.Good > 0
	if r.distrust == 0 || hasLastingStream || hasCompletedResponse {
		r.releaseWithheld(counts)
		counts.Open = open
	}
}

// updateDistrust counts down r.distrust, the seconds until the last abort is forgotten. It restarts the countdown if
// streams were aborted in the last second.
func (r *route) updateDistrust(aborted int64) {
	r.distrust = max(0, r.distrust-1)
	if aborted > 0 {
		r.distrust = limits.LastingSeconds
	}
}

// withholdStreams adds the streams that have begun to the withheld ones, and subtracts the aborted ones. logLatency is
// the sum of the logarithms of the new streams' latencies. The same sum for the withheld ones shrinks in proportion.
func (r *route) withholdStreams(begun, aborted int64, logLatency float64) {
	if total := r.withheld + begun; total > 0 {
		r.withheld = max(0, total-aborted)
		r.withheldLog = (r.withheldLog + logLatency) * float64(r.withheld) / float64(total)
	}
}

// releaseWithheld moves the withheld streams to counts, as successes.
func (r *route) releaseWithheld(counts *Counts) {
	counts.Good += r.withheld
	counts.LogLatency += r.withheldLog
	r.withheld = 0
	r.withheldLog = 0
}

// ageCohorts makes the route's open streams a second older. They are counted in cohorts, one for each second in which
// streams began. It returns how many streams are open and working, and whether one of those is older than
// limits.LastingSeconds.
func (r *route) ageCohorts() (open int64, lasting bool) {
	// New streams join r.newest. If that has open streams, move it to the list and start an empty cohort.
	if r.newest.Load().open.Load() > 0 {
		r.cohorts = append(r.cohorts, r.newest.Swap(new(cohort)))
	}

	// Age and count each cohort, and drop it if all its streams have ended.
	r.cohorts = slices.DeleteFunc(r.cohorts, func(c *cohort) bool {
		stillOpen := c.open.Load()
		c.age++

		working := r.discountStalled(c, stillOpen)
		open += working
		if working > 0 && c.age > limits.LastingSeconds {
			lasting = true
		}
		return stillOpen == 0
	})
	return open, lasting
}

// discountStalled returns how many of the open streams in c are working. A stalled stream, which sends nothing of what
// it has written, is not. Its client may never leave, so a stall makes the route withhold new streams, like an abort.
func (r *route) discountStalled(c *cohort, open int64) int64 {
	stalled := c.takeStalled()
	if stalled <= 0 {
		return open
	}
	r.distrust = limits.LastingSeconds
	return max(0, open-stalled)
}
