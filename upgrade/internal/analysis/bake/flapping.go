package bake

import (
	"slices"
	"time"
)

// An unreadyWindow adds up the time for which a binary was not ready, within a sliding window.
type unreadyWindow struct {
	window  time.Duration
	samples []sample // oldest first
	cause   error    // the error of the last sample
}

type sample struct {
	at     time.Time
	length time.Duration
}

// add records the result of a readiness check, which covers the elapsed time, and returns the total unready time in the
// window.
func (w *unreadyWindow) add(cause error, elapsed time.Duration) (total time.Duration) {
	now := time.Now()
	if cause != nil {
		w.samples = append(w.samples, sample{at: now, length: elapsed})
		w.cause = cause
	}

	expired := func(s sample) bool { return now.Sub(s.at) >= w.window }
	w.samples = slices.DeleteFunc(w.samples, expired)

	for _, s := range w.samples {
		total += s.length
	}
	return total
}
