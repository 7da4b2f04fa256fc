package sched

import (
	"io"
	"time"
)

const (
	// TimeSlice is the minimum time for which a loop runs before it yields to the application.
	TimeSlice = time.Millisecond

	// A time slice is also at least a multiple of the duration of the last Yield. minBackoff is the smallest multiple.
	// It is small so that loops that yield to each other do not keep lengthening their slices.
	minBackoff = 0.25
	// MaxBackoff is the largest multiple.
	MaxBackoff = 16

	// preempted is how long a goroutine runs before the runtime interrupts it.
	preempted = 10 * time.Millisecond
)

// Yielding wraps r so that a long read loop does not starve other goroutines. Each Read first calls [Yield] if the
// loop's time slice is over.
//
// If the application's goroutines run until they are preempted, yielding helps no client and only makes the loop miss
// its deadlines. The slices therefore double as long as each Yield takes that long.
func Yielding(r io.Reader) io.Reader { return newReader(r, Yield) }

type reader struct {
	r       io.Reader
	yield   func()
	backoff float64
	until   time.Time // end of the time slice
}

func newReader(r io.Reader, yield func()) *reader {
	return &reader{r: r, yield: yield, backoff: minBackoff, until: time.Now().Add(TimeSlice)}
}

// Read reads from the underlying reader, but first yields to other goroutines if its time slice is over. A slow yield
// lengthens the next slice, so that the reader still makes progress on a busy server.
func (r *reader) Read(p []byte) (int, error) {
	if begun := time.Now(); !begun.Before(r.until) {
		r.yield()
		took := time.Since(begun)
		if took < preempted {
			r.backoff = minBackoff
		} else {
			r.backoff = min(2*r.backoff, MaxBackoff)
		}
		r.until = time.Now().Add(max(TimeSlice, time.Duration(r.backoff*float64(took))))
	}
	return r.r.Read(p)
}
