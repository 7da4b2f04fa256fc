package record

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// All turns of a wave write to one value, and members that got their turns together reach each step together. These
// constants spread their writes and reads over time.
const (
	minSwapTime = 2 * time.Millisecond
	swapsApart  = 6 // backoff per contending member, in durations of a swap
	maxBackoff  = 3 * time.Second
	readShare   = 3 * time.Millisecond // delay between a member's reads, per active turn
)

// backoff returns how long this member waits after a conflicting write of the run. took is the duration of that write.
// The delays spread the members that are at the same step over enough time for each to read and write without a
// conflict. The leader never waits, because the others depend on its writes.
func backoff(v *decide.View, took time.Duration) time.Duration {
	own := v.Run.Turn(v.Self)
	if own == nil || len(v.Run.Turns) < 2 || v.Leads() {
		return 0
	}
	contenders := 1 // the leader
	for _, t := range v.Run.Turns {
		if t.State == own.State {
			contenders++
		}
	}
	spread := min(time.Duration(contenders)*swapsApart*max(took, minSwapTime), maxBackoff)
	// Not random, so that a simulation can be repeated.
	// The slot is a hash in [0, 1024).
	slot := crc32.ChecksumIEEE(fmt.Append(nil, v.Run.Rev, " ", v.Self)) * 2654435761 >> 22
	return spread * time.Duration(slot) >> 10
}

// waitAfterConflict sleeps for the backoff after a conflicting write of the run, or until ctx is done.
func waitAfterConflict(ctx context.Context, v *decide.View, took time.Duration) {
	if pause := backoff(v, took); pause > 0 {
		wait.For(ctx, pause)
	}
}

// Reread returns v with the current run, for use after a slow step of this member's turn. The error wraps
// tracking.ErrConflict if the turn has changed, so that the step must be decided again.
func (r *Record) Reread(ctx context.Context, v decide.View) (decide.View, error) {
	now, err := r.ReadRun(ctx)
	if err != nil {
		return v, err
	}
	if now.Rewound || !v.SameTurn(&now.Run) {
		return v, fmt.Errorf("upgrade: the turn of %s has changed meanwhile: %w", v.Self, tracking.ErrConflict)
	}

	v.Run = now.Run
	v.Rev = now.Rev
	v.Codec = now.Codec
	v.Now = time.Now().UTC()
	return v, nil
}

// maxEditRetries is how often an Update tries with the same reports.
const maxEditRetries = 10

// retryEdit retries an Update after a conflict during a wave. It returns tracking.ErrConflict if the Update has to
// start over with a full view.
//
// It rereads only the run. Reading all reports can take longer than the interval between a wave's writes, so every
// retry would conflict again.
func (r *Record) retryEdit(ctx context.Context, v decide.View, edit func(decide.View) (*runstate.Run, error)) error {
	for range maxEditRetries {
		fresh, err := r.ReadRun(ctx)
		if err != nil {
			return err
		}
		if fresh.Rewound || fresh.Run.ID != v.Run.ID || fresh.Run.Status != tracking.Working {
			break // more than the wave's progress has changed, so Update needs a full view
		}

		v.Run = fresh.Run
		v.Rev = fresh.Rev
		v.Codec = fresh.Codec
		next, err := edit(v)
		if err != nil || next == nil {
			// The edit may have declined only because the reports in v are stale, so Update needs a full view.
			break
		}

		err = r.Swap(ctx, v, *next)
		if !errors.Is(err, tracking.ErrConflict) {
			return err
		}
	}
	return tracking.ErrConflict // makes Update start over
}
