package events

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// ErrGivenUp is returned by a hook to stop the retries of a notification. It is exported as upgrade.ErrGivenUp.
var ErrGivenUp = errors.New("given up")

const (
	minBackoff    = 5 * time.Second // delay before the first retry; doubles each time
	maxBackoff    = 10 * time.Minute
	maxRetryAfter = time.Hour

	// While a message is undelivered, each member polls whether it has become the coordinator. The interval is
	// pollPerMember times the number of members, counted as at least ten.
	pollPerMember = time.Second
)

// Run delivers the messages in the outbox whenever this member is the coordinator, until ctx is done.
func (n *Notifier) Run(ctx context.Context) {
	if n.c.Ended == nil && n.c.Notify == nil {
		return
	}

	var retry deliveryRetry
	for {
		select {
		case <-n.wakeup:
		case <-retry.due:
			retry.newestTried = "" // the backoff is over
		case <-ctx.Done():
			return
		}

		if seen := n.seen.Load(); seen != nil { // otherwise the first observation wakes this loop again
			n.deliveryRound(ctx, seen, &retry)
		}
	}
}

// A deliveryRetry is the schedule of the Notifier's next round, apart from wakeups.
type deliveryRetry struct {
	due         <-chan time.Time // nil if no round is scheduled
	failures    int              // consecutive rounds that have failed
	newestTried string           // during the backoff after a failed round, the ID of that round's newest message
}

// deliveryRound reads the outbox, delivers its messages if this member is the coordinator according to seen, and
// schedules the next round in retry.
func (n *Notifier) deliveryRound(ctx context.Context, seen *observation, retry *deliveryRetry) {
	if seen.leads && seen.notified != "" {
		// The run records that its result was already delivered, perhaps by another coordinator.
		n.outbox.remove(seen.notified)
	}

	pending, err := n.sync(ctx)
	if !seen.leads || len(pending) == 0 {
		n.scheduleRound(ctx, retry, seen.poll, "", err)
		return
	}

	newest := pending[len(pending)-1].ID
	if newest == retry.newestTried {
		return // a backoff is running, and only a newer message ends it early
	}
	err = errors.Join(err, n.deliverAll(ctx, pending))
	n.scheduleRound(ctx, retry, seen.poll, newest, err)
}

// scheduleRound updates retry after a round that has ended with err. newest is the ID of the newest message that the
// round had to deliver, or "". poll is the interval at which to check for a change of the coordinator.
func (n *Notifier) scheduleRound(ctx context.Context, retry *deliveryRetry, poll time.Duration, newest string,
	err error) {
	if err != nil {
		retry.newestTried = newest
		retry.due = time.After(backoff.Delay(retry.failures, minBackoff, maxBackoff))
		retry.failures++
		// Not even a newer message ends a delay that the receiver has asked for.
		wait.For(ctx, retryAfter(err))
		return
	}

	*retry = deliveryRetry{}
	if n.pending.Load() {
		// Another member delivers the rest, unless this one becomes the coordinator.
		retry.due = time.After(poll)
	}
}

// deliverAll tries once to deliver each pending message, and removes it from the outbox on success. A failure does not
// block later messages, unless the receiver requests a delay.
func (n *Notifier) deliverAll(ctx context.Context, pending []message) (failures error) {
	for _, m := range pending {
		// Only the coordinator delivers, and this member may lose that role between two messages.
		if !n.seen.Load().leads || ctx.Err() != nil {
			break
		}

		err := n.deliver(ctx, m)
		if retryAfter(err) > 0 { // the receiver requests a delay, so the later messages wait too
			return err
		}
		if err != nil { // m stays in the outbox for the next attempt
			failures = errors.Join(failures, err)
			continue
		}

		n.outbox.remove(m.ID)
		_, syncErr := n.sync(ctx)
		failures = errors.Join(failures, syncErr)
	}
	return failures
}

// deliver passes m to its hook: Notify for a notice, or Ended for the result of a run. It returns nil if m needs no
// retry.
func (n *Notifier) deliver(ctx context.Context, m message) error {
	if m.End == nil {
		err := n.c.NotifyCalls.Call(ctx, cutoff.NotifyFromOutbox, func(ctx context.Context) error {
			return n.c.Notify(ctx, *m.Notice)
		})
		return n.logDelivery(ctx, m.Notice.Type, m.Notice.Run, err)
	}

	if err := n.callEndedOnce(ctx, m); err != nil {
		return err
	}

	err := n.acknowledge(ctx, m.ID)
	if err != nil {
		n.c.Log.Warn("cannot record that the end of a run was notified, retrying", "run", m.ID, "error", err)
	}
	return err
}

// callEndedOnce passes the result in m to the Ended hook, unless the hook has already received it. That happens in a
// retry after only the acknowledgement in the run has failed.
func (n *Notifier) callEndedOnce(ctx context.Context, m message) error {
	if slices.Contains(n.delivered, m.ID) {
		return nil
	}

	err := n.endedCalls.Call(ctx, cutoff.Ended, func(ctx context.Context) error {
		return n.c.Ended(ctx, *m.End)
	})
	if err := n.logDelivery(ctx, "upgrade."+m.End.Result, m.ID, err); err != nil {
		return err
	}
	n.delivered = lastN(append(n.delivered, m.ID), maxPending)
	return nil
}

// logDelivery logs err, the result of a hook, and returns it only if the notification should be retried.
func (n *Notifier) logDelivery(ctx context.Context, kind, run string, err error) error {
	switch {
	case err == nil:
		n.c.Log.Info("notified the application", "type", kind, "run", run)
	case ctx.Err() != nil:
		return err // the next process retries
	case errors.Is(err, ErrGivenUp):
		n.c.Log.Warn("notification failed, giving up", "type", kind, "run", run, "error", err)
	default:
		n.c.Log.Warn("notification failed, retrying", "type", kind, "run", run, "error", err)
		return err
	}
	return nil
}

// retryAfter returns the pause that the error of a hook asks for; 0 if none.
func retryAfter(err error) time.Duration {
	var asks interface{ RetryAfter() time.Duration }
	if !errors.As(err, &asks) {
		return 0
	}
	return min(max(asks.RetryAfter(), 0), maxRetryAfter)
}

// acknowledge records in the run that the application was notified of its result, unless that run has been removed. A
// later coordinator then does not repeat the notification.
func (n *Notifier) acknowledge(ctx context.Context, run string) error {
	return n.c.Record.Update(ctx, n.c.Record.ReadRun, func(v decide.View) (*runstate.Run, error) {
		if v.Run.ID != run || v.Run.Status == tracking.None || v.Run.Told == run {
			return nil, nil
		}
		r := v.Draft()
		r.Told = run
		return &r, nil
	})
}
