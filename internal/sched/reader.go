package sched

import (
	"io"
	"time"
)

const (
	// TimeSlice is how long a loop works at least before it is the host's turn.
	TimeSlice = time.Millisecond

	// A slice is also a multiple of the time that the last Yield took. The least multiple is
	// small, or loops that yield to each other would lengthen their slices turn by turn.
	minBackoff = 0.25
	// MaxBackoff is the largest multiple.
	MaxBackoff = 16

	// preempted is how long a goroutine runs before the runtime interrupts it.
	preempted = 10 * time.Millisecond
)

// Yielding returns r for a loop that may run long: a Read first calls Yield if the time
// slice is over.
//
// If the host's own goroutines run until they are preempted, yielding helps no client and
// only makes the loop miss its deadlines. So slices double while each Yield takes that long.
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
