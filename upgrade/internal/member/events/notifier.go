package events

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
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

// A Config holds the hooks that a Notifier calls, and the record that it uses.
type Config struct {
	Ended  func(context.Context, tracking.Ending) error // the application's hook; may be nil
	Notify func(context.Context, api.Notice) error      // likewise

	NotifyCalls *cutoff.Hook // shared with Notices; nil if there are none

	Store  tracking.Store
	Record *record.Record
	Log    Logger
}

// A Logger logs a message with alternating keys and values.
type Logger = record.Logger

// A Notifier delivers the notifications about runs to the application's hooks. It uses its own goroutine, so that a
// hanging hook delays nothing else.
type Notifier struct {
	c          Config
	endedCalls cutoff.Hook
	outbox     outbox
	wakeup     chan struct{} // the outbox or the role of this member may have changed

	seen    atomic.Pointer[observation] // written by the loop
	pending atomic.Bool                 // the outbox was not empty when it was read last

	delivered []string // runs whose result was delivered, but perhaps not acknowledged; only Run uses it
}

// An observation is the part of the control loop's view that the Notifier needs.
type observation struct {
	run, notified string
	status        tracking.Status
	leads         bool
	poll          time.Duration
}

// New returns a Notifier that has read nothing yet.
func New(c Config) *Notifier {
	c.NotifyCalls = cmp.Or(c.NotifyCalls, new(cutoff.Hook))
	return &Notifier{c: c, outbox: outbox{store: c.Store, log: c.Log}, wakeup: make(chan struct{}, 1)}
}

// Observe queues the notifications about v.Run in the outbox, if this member is the coordinator. It returns how soon
// the loop has to observe again; 0 if it need not.
func (n *Notifier) Observe(ctx context.Context, v *decide.View) (due time.Duration) {
	current := observation{
		run:      v.Run.ID,
		notified: v.Run.Told,
		status:   v.Run.Status,
		leads:    v.Leads(),
		poll:     pollPerMember * time.Duration(max(10, len(v.Members))),
	}
	previous := n.seen.Swap(&current)
	changed := previous == nil || *previous != current

	// Wake the goroutine that delivers if anything has changed. While a run can be started, the coordinator also wakes
	// it every time: any member may refuse a start, which adds a message to the outbox but leaves the run unchanged.
	startable := current.status == tracking.Staged || current.status == tracking.Failed
	mustLookForRefusals := current.leads && startable
	if changed || mustLookForRefusals {
		n.wake()
	}

	messages, due := messagesOf(&v.Run, v.Now)
	if current.leads {
		n.enqueue(ctx, messages...)
	}
	if n.c.Notify == nil {
		due = 0 // only notices become due later, and no hook receives them
	}

	// While a message is undelivered, poll whether this member has become the coordinator.
	resultUndelivered := n.c.Ended != nil && slices.ContainsFunc(messages, func(m message) bool { return m.End != nil })
	if n.pending.Load() || resultUndelivered {
		due = decide.Soonest(due, current.poll)
	}
	return due
}

// Keep adds the notifications for r to the outbox, so that they outlive r. Call it before r is replaced or removed.
func (n *Notifier) Keep(ctx context.Context, r *tracking.Run) {
	all, _ := messagesOf(r, time.Now())
	n.enqueue(ctx, all...)
}

// Refused is called with the error that kept the run r from starting. It queues a notification if the new binary has
// failed its probe.
func (n *Notifier) Refused(ctx context.Context, r *tracking.Run, err error) {
	if no := new(api.Refusal); errors.As(err, &no) {
		if m, found := refusedMessage(r, no.Checks, time.Now().UTC()); found {
			n.enqueue(ctx, m)
		}
	}
}

// enqueue queues messages for delivery, and wakes the goroutine that delivers them. It skips messages that were queued
// before, or for which the application has set no hook.
func (n *Notifier) enqueue(ctx context.Context, all ...message) {
	added := false
	for _, m := range all {
		if n.hasHook(m) && n.outbox.add(m) {
			added = true
		}
	}
	if added {
		_, _ = n.outbox.sync(ctx) // Run tries again, and logs the error
		n.wake()
	}
}

// hasHook reports whether the application has set the hook that receives m.
func (n *Notifier) hasHook(m message) bool {
	if m.End != nil && n.c.Ended != nil {
		return true
	}
	return m.Notice != nil && n.c.Notify != nil
}

// wake makes Run check for undelivered notifications.
func (n *Notifier) wake() { wait.Signal(n.wakeup) }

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
		// The run records that its result was already delivered, perhaps by an older library version.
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
func (n *Notifier) deliverAll(ctx context.Context, pending []message) (err error) {
	for _, m := range pending {
		if !n.seen.Load().leads || ctx.Err() != nil {
			break
		}

		deliverErr := n.deliver(ctx, m)
		if retryAfter(deliverErr) > 0 {
			return deliverErr
		}
		if deliverErr != nil {
			err = errors.Join(err, deliverErr)
			continue
		}

		n.outbox.remove(m.ID)
		_, syncErr := n.sync(ctx)
		err = errors.Join(err, syncErr)
	}
	return err
}

// sync writes this process's changes to the shared queue of undelivered notifications, and returns the pending messages
// for which this process has a hook.
func (n *Notifier) sync(ctx context.Context) ([]message, error) {
	pending, err := n.outbox.sync(ctx)
	if err != nil && ctx.Err() == nil {
		n.c.Log.Warn("cannot keep notifications in the record, retrying", "error", err)
	}
	pending = slices.DeleteFunc(pending, func(m message) bool { return !n.hasHook(m) })
	if was := n.pending.Swap(len(pending) > 0); !was && len(pending) > 0 {
		n.c.Record.Wake() // the loop has to poll from now on
	}
	return pending, err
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

	// A result is delivered, and then acknowledged in its run. If only the second step has failed, a retry must not
	// call the hook again.
	if !slices.Contains(n.delivered, m.ID) {
		err := n.endedCalls.Call(ctx, cutoff.Ended, func(ctx context.Context) error {
			return n.c.Ended(ctx, *m.End)
		})
		if err := n.logDelivery(ctx, "upgrade."+m.End.Result, m.ID, err); err != nil {
			return err
		}
		n.delivered = lastN(append(n.delivered, m.ID), maxPending)
	}

	err := n.acknowledge(ctx, m.ID)
	if err != nil {
		n.c.Log.Warn("cannot record that the end of a run was notified, retrying", "run", m.ID, "error", err)
	}
	return err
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
	return n.c.Record.Update(ctx, n.c.Record.ReadRun, func(v decide.View) (*tracking.Run, error) {
		if v.Run.ID != run || v.Run.Status == tracking.None || v.Run.Told == run {
			return nil, nil
		}
		r := v.Draft()
		r.Told = run
		return &r, nil
	})
}
