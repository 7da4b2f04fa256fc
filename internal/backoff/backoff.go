// Package backoff computes exponentially growing delays. It reads no clock, so pure packages can use it.
package backoff

import "time"

// Delay returns the delay after the given attempt, counted from 0. It starts at first and doubles with each attempt,
// up to limit. It never overflows.
func Delay(attempt int, first, limit time.Duration) time.Duration {
	attempt = max(attempt, 0)
	if first > limit>>attempt {
		return limit
	}
	return first << attempt
}
