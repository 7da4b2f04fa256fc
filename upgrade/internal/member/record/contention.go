package record

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// All turns of a wave swap one value, and members that were granted together get to each step together.
const (
	minSwapTime = 2 * time.Millisecond
	swapsApart  = 6 // times the length of a swap, for each member that contends
	maxBackoff  = 3 * time.Second
	readShare   = 3 * time.Millisecond // for each turn in flight, between two reads of a member
)

// backoff is how long the local member pauses after it has lost a swap from v, which took so long. The pauses
// of the members that are at the same step spread them over a time in which each can read and swap alone.
// The leader does not pause: the others wait for its swaps.
func backoff(v decide.View, took time.Duration) time.Duration {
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
	slot := crc32.ChecksumIEEE(fmt.Append(nil, v.Run.Rev, " ", v.Self)) * 2654435761 >> 22
	return spread * time.Duration(slot) >> 10
}

// waitAfterConflict waits out the backoff.
func waitAfterConflict(ctx context.Context, v decide.View, took time.Duration) {
	if pause := backoff(v, took); pause > 0 {
		wait.For(ctx, pause)
	}
}

// Reread returns v with the run as it is now, for a step of the local member's turn that has taken a while.
// The error wraps tracking.ErrConflict if that step has to be decided anew.
func (r *Record) Reread(ctx context.Context, v decide.View) (decide.View, error) {
	now, err := r.ReadRun(ctx)
	if err != nil {
		return v, err
	}
	if now.Rewound || !v.SameTurn(now.Run) {
		return v, fmt.Errorf("upgrade: the turn of %s has changed meanwhile: %w", v.Self, tracking.ErrConflict)
	}
	v.Run, v.Rev, v.Codec, v.Now = now.Run, now.Rev, now.Codec, time.Now().UTC()
	return v, nil
}

// maxEditRetries is how often an Update tries with the same reports.
const maxEditRetries = 10

// retryEdit repeats an Update that has lost its swap, with the run read anew and the rest of v as it is. To read all
// reports may take longer than the time between two swaps of a wave, and a pause would never get through. Unless the
// swap succeeds, the error wraps tracking.ErrConflict or is that of the store: nothing is refused for old reports.
func (r *Record) retryEdit(ctx context.Context, v decide.View, edit func(decide.View) (*tracking.Run, error)) error {
	for range maxEditRetries {
		now, err := r.ReadRun(ctx)
		if err != nil {
			return err
		}
		if now.Rewound || now.Run.ID != v.Run.ID || now.Run.Status != tracking.Working {
			break
		}
		v.Run, v.Rev, v.Codec = now.Run, now.Rev, now.Codec
		next, err := edit(v)
		if err != nil || next == nil {
			break
		}
		if err = r.Swap(ctx, v, *next); !errors.Is(err, tracking.ErrConflict) {
			return err
		}
	}
	return tracking.ErrConflict
}
