package backoff

import (
	"math"
	"testing"
	"time"
)

func TestDelay(t *testing.T) {
	for _, limit := range []time.Duration{1, 3, 4, 6, 7, time.Minute, math.MaxInt64 / 2} {
		want := min(3, limit)
		if got := Delay(-1, 3, limit); got != want {
			t.Errorf("a negative attempt: got %d, want %d", got, want)
		}
		for attempt := range 200 {
			if got := Delay(attempt, 3, limit); got != want {
				t.Fatalf("attempt %d, limit %d: got %d, want %d", attempt, limit, got, want)
			}
			want = min(2*want, limit)
		}
	}
}
