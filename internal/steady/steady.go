// Package steady measures the age of wall-clock timestamps so that a step of the clock adds no age.
//
// A timestamp that is stored, or comes from another machine, has no monotonic reading. A Clock estimates its age once,
// when it first sees it, and uses the monotonic clock from then on. The estimate leaves out forward steps since the
// Clock was made, and is zero for a timestamp in the future. Time in which the machine is suspended counts as a step.
package steady

import (
	"sync"
	"time"
)

// A Clock measures the age of timestamps. It remembers each one, so use it only for rare events. It is safe for
// concurrent use.
type Clock struct {
	start, wallStart time.Time
	skew             func() time.Duration

	mu      sync.Mutex
	origins map[time.Time]time.Time     // the monotonic time of each timestamp
	ahead   map[time.Time]time.Duration // how far each was in the future when it was first seen
}

// New returns a Clock that ignores all later jumps of the wall clock when it measures the age of timestamps. skew is
// added to the wall clock, so that tests can make it jump; it may be nil.
func New(skew func() time.Duration) *Clock {
	c := &Clock{start: time.Now(), skew: skew, origins: map[time.Time]time.Time{}, ahead: map[time.Time]time.Duration{}}
	c.wallStart = c.wall(c.start)
	return c
}

// Now returns the wall-clock time, in UTC.
func (c *Clock) Now() time.Time { return c.wall(time.Now()) }

// wall returns now without its monotonic reading.
func (c *Clock) wall(now time.Time) time.Time {
	if c.skew != nil {
		return now.UTC().Add(c.skew())
	}
	return now.UTC()
}

// Stepped returns how far the wall clock has jumped in total since [New], relative to the monotonic clock.
func (c *Clock) Stepped() time.Duration { return c.stepped(time.Now()) }

// stepped returns how far the wall clock has jumped between New and now, relative to the monotonic clock.
func (c *Clock) stepped(now time.Time) time.Duration {
	return c.wall(now).Sub(c.wallStart) - now.Sub(c.start)
}

// Correct shifts stamp to compensate for jumps of the wall clock, so that its distance from [Clock.Now] is its real
// age, to within a second. It returns stamp unchanged if stamp is zero or c is nil.
func (c *Clock) Correct(stamp time.Time) time.Time {
	if c == nil || stamp.IsZero() {
		return stamp
	}
	stamp = stamp.UTC()
	now := time.Now()

	c.mu.Lock()
	defer c.mu.Unlock()
	origin := c.originOf(stamp, now) // the same moment as stamp, on the monotonic clock

	// The wall clock gives the apparent age, and the monotonic clock the real one. They differ by the jumps.
	apparentAge := c.wall(now).Sub(stamp)
	realAge := now.Sub(origin)
	corrected := stamp.Add((apparentAge - realAge).Truncate(time.Second))

	// The caller may later pass the corrected stamp to Correct. Record that it stands for the same moment as stamp.
	if _, known := c.origins[corrected]; !known {
		c.origins[corrected] = origin
	}
	return corrected
}

// originOf returns the moment of stamp on the monotonic clock. It estimates that only once, at first sight, and then
// remembers it. The caller holds c.mu.
func (c *Clock) originOf(stamp, now time.Time) time.Time {
	if origin, known := c.origins[stamp]; known {
		return origin
	}

	// Forward jumps of the wall clock do not add to the age, and a timestamp in the future has the age zero.
	unsteppedNow := c.wall(now).Add(-max(0, c.stepped(now)))
	age := max(0, unsteppedNow.Sub(stamp))
	origin := now.Add(-age)

	c.origins[stamp] = origin
	c.ahead[stamp] = stamp.Sub(c.wall(now)) // for Implausible
	return origin
}

// Since returns the age of stamp, not counting jumps of the wall clock.
func (c *Clock) Since(stamp time.Time) time.Duration { return c.Now().Sub(c.Correct(stamp)) }

// Implausible reports whether stamp was more than a day in the future when the Clock first saw it. Such a timestamp was
// written by a wrong clock. Treating it as the present would restart any wait that counts from it in every new process.
func (c *Clock) Implausible(stamp time.Time) bool {
	if c == nil {
		return false
	}
	c.Correct(stamp)
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ahead[stamp.UTC()] > 24*time.Hour
}
