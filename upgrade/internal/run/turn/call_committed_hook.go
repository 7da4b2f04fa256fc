package turn

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// The pause after a failure of the Committed hook doubles between these limits.
const (
	minCommitPause = 50 * time.Millisecond
	maxCommitPause = 5 * time.Second
)

// callCommitted calls the Committed hook once for the commit key, and wakes the loop whenever that may take a step.
func (t *Turn) callCommitted(ctx context.Context, key string) {
	defer t.Record.Wake()

	err := t.commit.calls.Call(ctx, cutoff.Committed, t.c.Committed)
	if err == nil {
		t.noteInJournal(func(j *journal.Journal) { j.CommitPending = false })
	}
	failures := t.commit.end(err)
	if err == nil {
		t.commit.markApplied(key)
		return
	}
	if ctx.Err() != nil {
		return // the next process calls it again
	}

	// An upgrade or restart may begin in the pause, and may be the fix.
	t.Record.Wake()
	pause := backoff.Delay(failures-1, minCommitPause, maxCommitPause)
	t.Log.Warn("the Committed hook failed, retrying", "after", pause, "error", err)
	wait.For(ctx, pause)
	t.commit.allowRetry()
}

// CommittingSince returns when the running call of the Committed hook began, or nil if there is none. It is safe for
// concurrent use.
func (t *Turn) CommittingSince() *time.Time {
	t.commit.mu.Lock()
	defer t.commit.mu.Unlock()

	since := t.commit.since
	if since.IsZero() {
		return nil
	}
	return &since
}

// AwaitCommitted waits at shutdown for a running call of the Committed hook, since the application is about to close
// its data. It gives up after StopTimeout.
func (t *Turn) AwaitCommitted() {
	t.commit.mu.Lock()
	running := !t.commit.since.IsZero()
	returned := t.commit.returned
	t.commit.mu.Unlock()
	if !running {
		return
	}

	t.Log.Info("waiting for the Committed hook before shutting down", "limit", t.c.App.StopTimeout)
	select {
	case <-returned:
	case <-time.After(t.c.App.StopTimeout):
		t.Log.Warn("shutting down while the Committed hook is still running", "waited", t.c.App.StopTimeout)
	}
}
