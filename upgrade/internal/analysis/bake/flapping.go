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
func (t *unreadyWindow) add(cause error, elapsed time.Duration) (total time.Duration) {
	now := time.Now()
	if cause != nil {
		t.samples = append(t.samples, sample{now, elapsed})
		t.cause = cause
	}
	t.samples = slices.DeleteFunc(t.samples, func(s sample) bool { return now.Sub(s.at) >= t.window })
	for _, s := range t.samples {
		total += s.length
	}
	return total
}
