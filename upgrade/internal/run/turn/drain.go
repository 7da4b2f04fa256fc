package turn

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// restartRequest is the state of this member's restartRequest for its restart.
type restartRequest struct {
	checkedAt time.Time // when it was last checked that the server can start again
	drained   bool      // clients have left; on a server that is alone, they will in Restart
	undrain   func()    // nil until clients have left
	overdue   string    // what the drain of a rollback has left in flight

	nonce  string    // of the request in flight; "" if there is none
	sentAt time.Time // taken before the request; its lease counts from here

	unanswered      int       // requests in a row that got no answer in time
	unansweredNonce string    // of the last of those
	retryAt         time.Time // of the next request after one of those

	graceFor string // the run and attempt that graceEnd is for
	graceEnd time.Time
}

// expired reports whether the lease of the request is over, by the monotonic or the wall clock. The
// first stands still while the machine sleeps, and the second jumps when it is set.
func (q *restartRequest) expired(lease time.Duration) bool {
	if q.nonce == "" {
		return false
	}
	monotonic, wall := time.Since(q.sentAt), time.Since(q.sentAt.Round(0))
	return max(monotonic, wall) >= lease || wall < 0
}

// observeRequest is the part of Observe that is about the request. The caller holds t.mu.
func (t *Turn) observeRequest(l *decide.Local, run string, own *tracking.Turn) {
	q, app := &t.request, &t.c.App
	if own == nil {
		q.unanswered, q.unansweredNonce, q.retryAt = 0, "", time.Time{}
	}
	l.Drained, l.Nonce, l.Stale = q.drained, q.nonce, q.expired(t.c.RestartLease)
	l.Silences, l.Unheard, l.Silent = q.unanswered, q.unansweredNonce, max(0, time.Until(q.retryAt))
	if q.nonce != "" {
		l.Asked = time.Since(q.sentAt)
	}
	if own != nil && own.State == tracking.Prepared && app.Drain == nil && !app.Restart.Overlaps {
		if key := fmt.Sprint(run, own.Attempt); q.graceFor != key {
			q.graceFor, q.graceEnd = key, time.Now().Add(t.c.GraceTime)
		}
		l.Grace = time.Until(q.graceEnd)
	}
}

// currentRequest returns a copy of the request.
func (t *Turn) currentRequest() restartRequest {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.request
}

func (t *Turn) editRequest(edit func(*restartRequest)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	edit(&t.request)
}

func (t *Turn) leaseExpired() bool {
	q := t.currentRequest()
	return q.expired(t.c.RestartLease)
}

// Ask drains this member, and asks the coordinator for its restart. A server that is alone grants
// that itself, so it drains later, in Restart, when all else is done.
func (t *Turn) Ask(ctx context.Context, v decide.View) error {
	if !v.Local.Drained {
		// The checks of the run may be hours old, and nothing is stopped yet.
		var no *api.Refusal
		if errors.As(t.c.Checker.restartable(ctx, v.Run), &no) {
			return t.fail(ctx, v, no.Reason, "was not restarted: "+no.Message)
		}
		t.editRequest(func(q *restartRequest) { q.checkedAt = time.Now() })
		if v.Alone() {
			t.editRequest(func(q *restartRequest) { q.drained = true })
		} else if ok, err := t.drain(ctx, v); !ok {
			return err
		}
	}
	if v.InWaves() { // others have swapped the run meanwhile
		var err error
		if v, err = t.Record.Reread(ctx, v); err != nil {
			return err
		}
	}
	nonce, sentAt := guard.NewID(8), time.Now()
	r := v.Draft()
	own := r.Turn(t.Self)
	own.Asked, own.Answer, own.Waiting = nonce, "", nil
	if rules := t.journal().Guard; rules != nil {
		own.Confirm = rules.Confirm
	}
	if err := t.Record.Swap(ctx, v, r); err != nil {
		return err
	}
	t.editRequest(func(q *restartRequest) { q.nonce, q.sentAt = nonce, sentAt })
	return nil
}

// drain makes the clients leave. If they do not, ok is false, and the turn tries again or has failed.
func (t *Turn) drain(ctx context.Context, v decide.View) (ok bool, err error) {
	var undo func()
	var overdue string
	switch app := &t.c.App; {
	case app.Drain == nil || app.Restart.Overlaps:
	case cutoff.InRollback(ctx):
		if undo, overdue = app.forceDrain(ctx, t.Log); ctx.Err() != nil {
			undo()
			return false, context.Cause(ctx)
		}
	default:
		undo, err = app.DrainInTime(ctx)
	}
	if err == nil {
		if undo == nil {
			undo = func() {}
		}
		t.editRequest(func(q *restartRequest) { q.drained, q.undrain, q.overdue = true, undo, overdue })
		return true, nil
	}
	if ctx.Err() != nil {
		return false, err
	}
	t.Undrain()
	if v.Run.Turn(t.Self).Attempt >= decide.MaxAttempts {
		return false, t.fail(ctx, v, reasons.DrainFailed, "could not drain its clients: "+err.Error())
	}
	text := "clients did not finish, retrying: " + err.Error()
	return false, t.applyAfterWork(ctx, v, func(v decide.View) decide.Step {
		return v.TurnStep(t.Self, tracking.Prepared, text, func(own *tracking.Turn) {
			own.Attempt++
			own.Asked, own.Answer = "", ""
		})
	})
}

// DrainInTime calls Drain, which must be set, with the limit DrainTimeout.
func (a *App) DrainInTime(ctx context.Context) (undo func(), err error) {
	late := fmt.Errorf("requests did not finish within %v", a.DrainTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, a.DrainTimeout, late)
	defer cancel()
	return a.Drain(ctx)
}

// Undrain lets clients in again, and withdraws the request for the restart.
func (t *Turn) Undrain() {
	if undo := t.currentRequest().undrain; undo != nil {
		undo()
	}
	t.editRequest(func(q *restartRequest) { q.undrain, q.drained, q.nonce = nil, false, "" })
}

// Postpone notes that the request for the restart got no answer. The next one waits for backoff.
// Call it before Undrain.
func (t *Turn) Postpone(backoff time.Duration) {
	t.editRequest(func(q *restartRequest) {
		q.unanswered, q.unansweredNonce, q.retryAt = q.unanswered+1, q.nonce, time.Now().Add(backoff)
	})
	t.Log.Warn("restart request got no answer, accepting clients again",
		"asks_again", "once a member answers, and not before "+backoff.String(),
		"do", "make sure that there is a leader, and that it can reach the record")
}
