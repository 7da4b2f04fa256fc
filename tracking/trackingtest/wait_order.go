package trackingtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// raceAttempts is how often nothingOvertaken races two swaps, each time with another delay.
const raceAttempts = 20

// nothingOvertaken checks that Wait misses no change when a fast, small swap overtakes a slow, large one. It detects
// stores whose swaps become visible out of revision order, such as a table with a sequence and per-key locks. There,
// waiting from the newest visible revision misses a lower one that is committed later.
func nothingOvertaken(ctx context.Context, p pair) error {
	large := make([]byte, tracking.MaxValue/2)
	rand.NewChaCha8([32]byte{}).Read(large) // incompressible
	return p.both(func(s, other tracking.Store) error {
		began := time.Now()
		if _, err := overwrite(ctx, other, "large", large); err != nil {
			return err
		}
		took := time.Since(began)
		for part := range time.Duration(raceAttempts) {
			again, err := p.raceSwaps(ctx, s, other, large, took*part/raceAttempts)
			if err != nil {
				return err
			}
			took = min(took, again)
		}
		return nil
	})
}

// raceSwaps writes large through other and, after the delay later, a small value to another key through s. It fails if
// Wait on s reports the small write but never the large one. It returns the duration of the large write.
func (p pair) raceSwaps(ctx context.Context, s, other tracking.Store, large []byte, later time.Duration) (took time.Duration, err error) {
	before, err := overwrite(ctx, other, "large", nil)
	if err != nil {
		return 0, err
	}
	since, err := p.position(ctx, s)
	if err != nil {
		return 0, err
	}
	type outcome struct {
		took time.Duration
		err  error
	}
	swapped := make(chan outcome, 1)
	go func() {
		began := time.Now()
		_, err := other.Swap(ctx, "large", before, large)
		swapped <- outcome{time.Since(began), err}
	}()
	time.Sleep(later)
	if _, err := overwrite(ctx, s, "small", []byte("value")); err != nil {
		return 0, err
	}
	err = p.bounded(ctx, func(ctx context.Context) (err error) {
		_, since, err = s.Wait(ctx, since)
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("Wait after a change of \"small\": %w", err)
	}
	_, rev, err := s.Load(ctx, "large")
	first := <-swapped
	if first.err != nil {
		return 0, fmt.Errorf("Swap(\"large\"): %w", first.err)
	}
	if err != nil || rev != before {
		return first.took, err // it was not overtaken
	}
	if err := p.awaitKeys(ctx, s, since, "large"); err != nil {
		return 0, fmt.Errorf("a swap of \"large\" was overtaken by one of \"small\", and who has seen that never hears of it: %w", err)
	}
	return first.took, nil
}

// overwrite swaps value into key, whatever its revision is.
func overwrite(ctx context.Context, s tracking.Store, key string, value []byte) (tracking.Revision, error) {
	_, old, err := s.Load(ctx, key)
	if err != nil {
		return "", err
	}
	return swap(ctx, s, key, old, string(value))
}
