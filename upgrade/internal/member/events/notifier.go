package events

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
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

	// The outbox may need attention after any change. A refused start adds a message even without a change.
	if changed || current.mustLookForRefusals() {
		n.wake()
	}

	messages, due := messagesOf(&v.Run, v.Now)
	if current.leads {
		n.enqueue(ctx, messages...)
	}
	if n.c.Notify == nil {
		due = 0 // due is the wait for the next notice, which only a Notify hook would receive
	}

	// While a message is undelivered, poll whether this member has become the coordinator.
	resultUndelivered := n.c.Ended != nil && slices.ContainsFunc(messages, func(m message) bool { return m.End != nil })
	if n.pending.Load() || resultUndelivered {
		due = decide.Soonest(due, current.poll)
	}
	return due
}

// mustLookForRefusals reports whether the outbox may have new messages for this member to deliver, although the run is
// unchanged. While a run can be started, any member may refuse a start, which adds such a message.
func (o observation) mustLookForRefusals() bool {
	startable := o.status == tracking.Staged || o.status == tracking.Failed
	return o.leads && startable
}

// Keep adds the notifications for r to the outbox, so that they outlive r. Call it before r is replaced or removed.
func (n *Notifier) Keep(ctx context.Context, r *runstate.Run) {
	all, _ := messagesOf(r, time.Now())
	n.enqueue(ctx, all...)
}

// Refused is called with the error that kept the run r from starting. It queues a notification if the new binary has
// failed its probe.
func (n *Notifier) Refused(ctx context.Context, r *runstate.Run, err error) {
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
