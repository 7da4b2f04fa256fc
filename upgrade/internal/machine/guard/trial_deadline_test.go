package guard

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// Progress in replaying the log restarts the countdown, but the deadline is never later than Longest after Boot.
func TestReplayExtendsTheDeadlineWithinALimit(t *testing.T) {
	guard := journal.Guard{Confirm: time.Minute, Longest: 10 * time.Minute}

	// The replay has advanced just now.
	observer := replica.New(nil, true)
	observer.Replays(1)
	observer.Applied(1, nil)
	now := replica.LastAdvance()

	tests := map[string]struct {
		sinceBoot       time.Duration
		wantLeft        time.Duration
		wantProgressing bool
	}{
		"far from the limit": {sinceBoot: 5 * time.Minute, wantLeft: time.Minute, wantProgressing: true},
		"near the limit":     {sinceBoot: 570 * time.Second, wantLeft: 30 * time.Second, wantProgressing: true},
		"past the limit":     {sinceBoot: time.Hour, wantLeft: -50 * time.Minute, wantProgressing: false},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			booted := now.Add(-tt.sinceBoot)
			replaying := &trial{booted: booted}

			if left := replaying.deadline(guard, booted, now).Sub(now); left != tt.wantLeft {
				t.Errorf("time until the deadline = %v, want %v", left, tt.wantLeft)
			}
			if got := replaying.progressing(guard, now); got != tt.wantProgressing {
				t.Errorf("progressing = %v, want %v", got, tt.wantProgressing)
			}
		})
	}
}
