package sched

import (
	"io"
	"time"
)

// TimeSlice is how long the user of a Yielding reader works before it is the host's turn.
const TimeSlice = time.Millisecond

// Yielding returns r for a loop that may run long: a Read first calls Yield if the time
// slice is over. After a Yield that took longer, the next slice is as long as that Yield.
// So the loop keeps half of the time on a host that never rests, and meets its deadlines.
func Yielding(r io.Reader) io.Reader { return newReader(r, Yield) }

type reader struct {
	r     io.Reader
	yield func()
	until time.Time // end of the time slice
}

func newReader(r io.Reader, yield func()) *reader {
	return &reader{r: r, yield: yield, until: time.Now().Add(TimeSlice)}
}

func (r *reader) Read(p []byte) (int, error) {
	if begun := time.Now(); !begun.Before(r.until) {
		r.yield()
		r.until = time.Now().Add(max(TimeSlice, time.Since(begun)))
	}
	return r.r.Read(p)
}
