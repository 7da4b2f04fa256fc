package sched

import (
	"bytes"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

func TestYieldingKeepsTheBytes(t *testing.T) {
	content := bytes.Repeat([]byte("leader last "), 100)
	if err := iotest.TestReader(Yielding(bytes.NewReader(content)), content); err != nil {
		t.Error(err)
	}
}

// The host has a turn after each slice, and a busy one at most doubles the time of the loop.
func TestYieldingSharesTheTime(t *testing.T) {
	const step = TimeSlice / 10
	for name, c := range map[string]struct {
		work, turn time.Duration
		yields     int
	}{
		"short loop": {TimeSlice, 0, 0},
		"idle host":  {1000 * TimeSlice, step, 999},
		"busy host":  {1000 * TimeSlice, 100 * TimeSlice, 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			yields := 0
			r := newReader(bytes.NewReader(nil), func() {
				yields++
				time.Sleep(c.turn)
			})
			for range c.work / step {
				r.Read(nil)
				time.Sleep(step)
			}
			if yields != c.yields {
				t.Errorf("%s: %d yields, want %d", name, yields, c.yields)
			}
		})
	}
}
