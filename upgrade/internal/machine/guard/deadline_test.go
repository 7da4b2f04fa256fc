package guard

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

func TestReplayExtendsTheDeadlineWithinALimit(t *testing.T) {
	o := replica.New(nil, true)
	o.Replays(1)
	o.Applied(1, nil)
	now := replica.LastAdvance()
	g := journal.Guard{Confirm: time.Minute, Longest: 10 * time.Minute}
	for age, want := range map[time.Duration]time.Duration{
		5 * time.Minute:   time.Minute,
		570 * time.Second: 30 * time.Second,
		time.Hour:         -50 * time.Minute,
	} {
		tr := &trial{booted: now.Add(-age)}
		if got := tr.deadline(g, tr.booted, now).Sub(now); got != want || tr.progressing(g, now) != (want > 0) {
			t.Errorf("after a replay of %v, %v are left, want %v; progressing: %t", age, got, want, tr.progressing(g, now))
		}
	}
}
