package turn

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A restartRequest is the state of this member's request for permission to restart.
type restartRequest struct {
	checkedAt time.Time // time of the last check that the server can start again
	drained   bool      // clients are drained, or will be in Restart on a standalone server
	overdue   string    // describes the requests that outlasted the drain of a rollback

	unanswered      int       // consecutive requests that got no answer in time
	unansweredNonce string    // nonce of the last unanswered request
	retryAt         time.Time // earliest time to repeat an unanswered request

	graceFor string // the run and attempt that graceEnd is for
	graceEnd time.Time
}

// observeRequest copies the state of this member's request for permission to restart into l, from which the control
// loop decides its next step. For an application without a Drain hook, it also starts the grace time, a fixed wait in
// place of draining, once the binary is prepared. own is this member's turn, or nil. The caller holds t.mu.
func (t *Turn) observeRequest(l *decide.Local, run string, own *tracking.Turn) {
	q, lease := &t.request, t.departure.Lease()
	if own == nil {
		q.unanswered = 0
		q.unansweredNonce = ""
		q.retryAt = time.Time{}
	}
	l.Drained, l.Nonce, l.RequestAge, l.LeaseExpired = q.drained, lease.Nonce, lease.Age(), lease.Expired()
	l.UnansweredRequests, l.UnansweredNonce, l.RequestRetryIn = q.unanswered, q.unansweredNonce, max(0, time.Until(q.retryAt))
	if own != nil && own.State == tracking.Prepared && t.c.App.Grace() > 0 {
		if key := fmt.Sprint(run, own.Attempt); q.graceFor != key {
			q.graceFor, q.graceEnd = key, time.Now().Add(t.c.App.Grace())
		}
		l.GraceLeft = time.Until(q.graceEnd)
	}
}

// currentRequest returns a copy of the state of this member's request for permission to restart.
func (t *Turn) currentRequest() restartRequest {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.request
}

// editRequest applies edit to the state of the restart request, under the lock.
func (t *Turn) editRequest(edit func(*restartRequest)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	edit(&t.request)
}

// kindOf returns the kind of departure for a step, from the context that Do has given it.
func kindOf(ctx context.Context) departure.Kind {
	if cutoff.InRollback(ctx) {
		return departure.Rollback
	}
	return departure.Upgrade
}

// RequestRestart drains this member's clients, and asks the coordinator for permission to restart. A standalone server
// grants its own permission, so it drains as late as possible, in Restart.
func (t *Turn) RequestRestart(ctx context.Context, v decide.View) error {
	if !v.Local.Drained {
		// The checks of the run may be hours old, and nothing is stopped yet.
		var no *api.Refusal
		if errors.As(t.c.Checker.restartable(ctx, &v.Run), &no) {
			return t.fail(ctx, &v, no.Reason, "was not restarted: "+no.Message)
		}
		t.editRequest(func(q *restartRequest) { q.checkedAt = time.Now() })
		if v.Standalone() {
			t.editRequest(func(q *restartRequest) { q.drained = true })
		} else if ok, err := t.drain(ctx, &v); !ok {
			return err
		}
	}
	if v.InWaves() { // other members have probably changed the run meanwhile
		var err error
		if v, err = t.Record.Reread(ctx, v); err != nil {
			return err
		}
	}
	lease := departure.NewLease(t.c.RestartLease)
	r := v.Draft()
	own := r.Turn(t.Self)
	own.Asked = lease.Nonce
	own.Answer = ""
	own.Waiting = nil
	if rules := t.journal().Guard; rules != nil {
		own.Confirm = rules.Confirm
	}
	if err := t.Record.Swap(ctx, v, r); err != nil {
		return err
	}
	t.departure.Hold(lease)
	return nil
}

// drain calls the application's Drain hook to finish open requests. If the hook fails, ok is false, and drain records
// another attempt in the turn, or fails the turn after decide.MaxAttempts. In a rollback, a failure of the hook does
// not stop the turn.
func (t *Turn) drain(ctx context.Context, v *decide.View) (ok bool, err error) {
	overdue, err := t.departure.Drain(t.markHang(ctx), kindOf(ctx))
	if err == nil && ctx.Err() == nil {
		t.editRequest(func(q *restartRequest) { q.drained, q.overdue = true, overdue })
		return true, nil
	}
	t.Undrain()
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}

	waitsFirst := errors.Is(err, socketcontrol.ErrWaitFirst)
	if !waitsFirst && v.Run.Turn(t.Self).Attempt >= decide.MaxAttempts {
		return false, t.fail(ctx, v, reasons.DrainFailed, "could not drain its clients: "+err.Error())
	}

	text := "clients did not finish, retrying: " + err.Error()
	if waitsFirst {
		text = "keeps serving until a long request has finished"
	}
	return false, t.applyAfterWork(ctx, *v, func(v decide.View) decide.Step {
		return v.TurnStep(t.Self, tracking.Prepared, text, func(own *tracking.Turn) {
			if !waitsFirst {
				own.Attempt++
			}
			own.Asked = ""
			own.Answer = ""
		})
	})
}

// markHang returns the context for a drain, which is short in the rollback of a binary whose requests hang. The Stop
// hook keeps its time, because a requested rollback may have to restore the data.
func (t *Turn) markHang(ctx context.Context) context.Context {
	if cutoff.InRollback(ctx) && t.Canary.RequestsHang() {
		return cutoff.Hang(ctx)
	}
	return ctx
}

// Undrain lets clients in again, and withdraws the request for the restart.
func (t *Turn) Undrain() {
	t.departure.Undo()
	t.editRequest(func(q *restartRequest) { q.drained = false })
}

// Postpone records that the restart request got no answer, and delays the next request by backoff. Call it before
// Undrain.
func (t *Turn) Postpone(backoff time.Duration) {
	t.editRequest(func(q *restartRequest) {
		q.unanswered, q.unansweredNonce, q.retryAt = q.unanswered+1, t.departure.Lease().Nonce, time.Now().Add(backoff)
	})
	t.Log.Warn("restart request got no answer, accepting clients again",
		"asks_again", "once a member answers, and not before "+backoff.String(),
		"do", "make sure that there is a leader, and that it can reach the record")
}
