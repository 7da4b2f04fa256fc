package sqlcluster

import (
	"testing"
	"time"
)

func TestBatchAdaptsToTheLink(t *testing.T) {
	for _, tc := range []struct {
		name                string
		roundTrip, perChunk time.Duration
		from, want          int64
	}{
		{"local", 0, 0, 1, maxBatch},
		{"distant", 150 * time.Millisecond, 2 * time.Millisecond, 1, maxBatch},
		{"narrow", time.Millisecond, 100 * time.Millisecond, 1, 4},
		{"congested", time.Millisecond, 900 * time.Millisecond, maxBatch, 1},
	} {
		batch := tc.from
		for range 4 {
			batch = nextBatch(batch, tc.roundTrip+time.Duration(batch)*tc.perChunk)
		}
		if batch != tc.want {
			t.Errorf("%s link: the batch has %d chunks, want %d", tc.name, batch, tc.want)
		}
	}
}
