package steady

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSince(t *testing.T) {
	const day = 24 * time.Hour
	// The clock steps by before, then shows a timestamp of some age for the first time, and then steps by after.
	for name, c := range map[string]struct{ before, age, after, want time.Duration }{
		"no step":                  {0, day, 0, day},
		"forward":                  {0, day, 10 * day, day},
		"back":                     {0, day, -10 * day, day},
		"forward before the stamp": {10 * day, 11 * day, 0, day},
		"stamped after a step":     {10 * day, 0, 0, 0},
		"behind for a while":       {-10 * day, 0, 10 * day, 0},
		"in the future":            {0, -100 * day, 0, 0},
		"decades forward":          {0, day, 20000 * day, day},
	} {
		synctest.Test(t, func(t *testing.T) {
			var skew time.Duration
			clock := New(func() time.Duration { return skew })
			skew += c.before
			stamp := clock.Now().Add(-c.age)
			clock.Correct(stamp)
			skew += c.after
			if clock.Implausible(stamp) != (c.age < 0) {
				t.Errorf("%s: only a timestamp that was first seen in the future is implausible", name)
			}
			time.Sleep(time.Hour)
			for _, at := range []time.Time{stamp, clock.Correct(stamp)} {
				if got := clock.Since(at); got != c.want+time.Hour {
					t.Errorf("%s: the age of %v is %v, want %v", name, at, got, c.want+time.Hour)
				}
			}
		})
	}
}

// Outside a synctest bubble, times have a monotonic reading and a zone.
func TestNoStepChangesNothing(t *testing.T) {
	clock := New(nil)
	for _, stamp := range []time.Time{{}, time.Now(), time.Now().Add(-time.Hour).In(time.FixedZone("", 3600))} {
		if got := clock.Correct(stamp); !got.Equal(stamp) {
			t.Errorf("%v is corrected to %v", stamp, got)
		}
	}
}
