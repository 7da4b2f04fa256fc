package turn

import (
	"context"
	"errors"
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
	overdue   string    // describes the requests that the drain has aborted, or has left to the restart

	unanswered      int       // consecutive requests that got no answer in time
	unansweredNonce string    // nonce of the last unanswered request
	retryAt         time.Time // earliest time to repeat an unanswered request
}

// observeRequest copies the state of this member's request for permission to restart into local, from which the control
// loop decides its next step. own is this member's turn, or nil. The caller holds t.mu.
func (t *Turn) observeRequest(local *decide.Local, own *tracking.Turn) {
	request := &t.request
	if own == nil { // the next turn starts without a backoff
		request.unanswered = 0
		request.unansweredNonce = ""
		request.retryAt = time.Time{}
	}

	lease := t.departure.Lease()
	local.Drained = request.drained
	local.Nonce = lease.Nonce
	local.RequestAge = lease.Age()
	local.LeaseExpired = lease.Expired()
	local.UnansweredRequests = request.unanswered
	local.UnansweredNonce = request.unansweredNonce
	local.RequestRetryIn = max(0, time.Until(request.retryAt))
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

// RequestRestart drains this member's clients, and asks the coordinator for permission to restart.
func (t *Turn) RequestRestart(ctx context.Context, v decide.View) error {
	if !v.Local.Drained {
		if ok, err := t.checkAndDrain(ctx, &v); !ok {
			return err
		}
	}

	if v.InWaves() { // other members have probably changed the run meanwhile
		var err error
		v, err = t.Record.Reread(ctx, v)
		if err != nil {
			return err
		}
	}

	// The lease counts from before the request.
	lease := departure.NewLease(t.c.RestartLease)
	next := v.Draft()
	own := next.Turn(t.Self)
	own.Asked = lease.Nonce
	own.Answer = ""
	own.Waiting = nil
	if rules := t.journal().Guard; rules != nil {
		// Record the time limit of the trial now, because nobody can ask this member for it during the restart.
		own.Confirm = rules.Confirm
	}
	if err := t.Record.Swap(ctx, v, next); err != nil {
		return err
	}

	t.departure.Hold(lease)
	return nil
}

// checkAndDrain checks that the server could start again, and then drains its clients. If ok is false, the turn cannot
// go on, and err is the result of the step.
func (t *Turn) checkAndDrain(ctx context.Context, v *decide.View) (ok bool, err error) {
	// The checks of the run may be hours old, and nothing is stopped yet.
	if refusal, ok := errors.AsType[*api.Refusal](t.c.Checker.restartable(ctx, &v.Run)); ok {
		return false, t.fail(ctx, v, refusal.Reason, "was not restarted: "+refusal.Message)
	}
	t.editRequest(func(r *restartRequest) { r.checkedAt = time.Now() })

	// A standalone server grants its own permission, so it drains as late as possible, in Restart.
	if v.Standalone() {
		t.editRequest(func(r *restartRequest) { r.drained = true })
		return true, nil
	}
	return t.drain(ctx, v)
}

// drain lets open requests finish. If that fails, ok is false, and drain records the failure in the turn. The drain of
// a rollback does not fail.
func (t *Turn) drain(ctx context.Context, v *decide.View) (ok bool, err error) {
	cut, err := t.departure.Drain(t.markHang(ctx), kindOf(ctx))
	t.editRequest(func(r *restartRequest) { r.overdue = cut })
	if err == nil && ctx.Err() == nil {
		t.editRequest(func(r *restartRequest) { r.drained = true })
		return true, nil
	}

	t.Undrain()
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}

	t.announceCut(ctx, v)
	if !errors.Is(err, socketcontrol.ErrWaitFirst) {
		return false, t.fail(ctx, v, reasons.DrainFailed, err.Error())
	}

	const text = "keeps serving until a long request has finished"
	return false, t.applyAfterWork(ctx, *v, func(v decide.View) decide.Step {
		return v.TurnStep(t.Self, tracking.Prepared, text, decide.WithdrawRequest)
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
	t.editRequest(func(r *restartRequest) { r.drained = false })
}

// Postpone records that the restart request got no answer, and delays the next request by backoff. Call it before
// Undrain.
func (t *Turn) Postpone(backoff time.Duration) {
	t.editRequest(func(r *restartRequest) {
		r.unanswered++
		r.unansweredNonce = t.departure.Lease().Nonce
		r.retryAt = time.Now().Add(backoff)
	})

	t.Log.Warn("restart request got no answer, accepting clients again",
		"asks_again", "once a member answers, and not before "+backoff.String(),
		"do", "make sure that there is a leader, and that it can reach the record")
}
