package bake

import (
	"slices"
	"time"
)

// A unreadyWindow adds up the time for which a binary was not ready within a sliding window.
type unreadyWindow struct {
	window  time.Duration
	samples []sample // oldest first
	cause   error    // of the last one
}

type sample struct {
	at     time.Time
	length time.Duration
}

// add notes the result of a probe that stands for the time passed, and returns the total within the window.
func (t *unreadyWindow) add(cause error, elapsed time.Duration) (total time.Duration) {
	now := time.Now()
	if cause != nil {
		t.samples, t.cause = append(t.samples, sample{now, elapsed}), cause
	}
	t.samples = slices.DeleteFunc(t.samples, func(s sample) bool { return now.Sub(s.at) >= t.window })
	for _, s := range t.samples {
		total += s.length
	}
	return total
}
