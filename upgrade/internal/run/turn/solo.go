package turn

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A Solo is a run of this member alone, which is on no record: how a member of a fleet catches up.
type Solo struct {
	Run     tracking.Run     // that works
	Release archive.Verified // zero for a rollback to a kept binary
	// Permitted is asked before the restart, also after the drain. An error calls the restart off.
	Permitted func(context.Context) error
}

// Solo does all that a server does which is alone, up to the restart. The next process finds no turn,
// and so finishes its trial by itself. Solo returns nil only if the server is ending or busy; otherwise it
// returns why this process still serves. Only the loop calls it, with the view that it has decided from.
func (t *Turn) Solo(ctx context.Context, shared decide.View, s Solo) error {
	parts, c := t.Parts, t.c
	parts.Record, parts.Release = t.Record.Private(), func() archive.Verified { return s.Release }
	c.Checker, c.permitted = NewChecker(parts, c.Checker.c), s.Permitted
	solo := New(parts, c)
	defer func() {
		solo.Undrain()
		t.traceRemoved = false
		t.setRestarting(solo.Restarting())
	}()
	err := parts.Record.Swap(ctx, decide.View{}, s.Run)
	for ctx.Err() == nil && (err == nil || errors.Is(err, tracking.ErrConflict)) {
		var v decide.View
		if v, err = parts.Record.ReadAll(ctx); err != nil {
			break
		}
		switch v.Run.Status {
		case tracking.Failed:
			return errors.New(v.Run.LastState)
		case tracking.Finished:
			return fmt.Errorf("its binary is already that of %s, but reports version %s", s.Run.Archive.Version, shared.Local.Version)
		}
		v.Now, v.Local.Program, v.Local.Holds = time.Now().UTC(), shared.Local.Program, s.Run.Archive.Sums
		solo.Observe(&v)
		if step := decide.Next(v); step.Do == decide.ActAsk && !v.Local.Drained && t.AskBusy(ctx, &shared) {
			return nil
		} else if step.Do != decide.ActNothing {
			err = solo.Do(ctx, v, step)
		} else if v.Local.Grace > 0 {
			_ = wait.For(ctx, v.Local.Grace)
		} else {
			err = errors.New("its turn is making no progress") // nobody else could move it
		}
	}
	if ctx.Err() != nil && !errors.As(err, new(*FatalError)) {
		return nil
	}
	return err
}

// ConfirmTimeout returns that of the binary on trial, or else that of the next one.
func (t *Turn) ConfirmTimeout() time.Duration {
	if rules := t.journal().Guard; rules != nil && t.Started.OnTrial() {
		return rules.Confirm
	}
	return t.c.Trial.c.Limits.confirmTimeout(t.Health.StartTook())
}

// Restarting reports whether this process is being replaced, so that its end is not that of the server.
func (t *Turn) Restarting() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.restarting || t.c.Shutdown.requested()
}

// permitted returns an error if the restart of a Solo is called off.
func (t *Turn) permitted(ctx context.Context) error {
	if t.c.permitted == nil {
		return nil
	}
	return t.c.permitted(ctx)
}
