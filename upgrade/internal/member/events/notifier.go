package events

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// ErrGivenUp is upgrade.ErrGivenUp.
var ErrGivenUp = errors.New("given up")

const (
	hookTimeout   = 30 * time.Second
	minBackoff    = 5 * time.Second // before the second call; it doubles after each
	maxBackoff    = 10 * time.Minute
	maxRetryAfter = time.Hour

	// pollPerMember times the size of the cluster, ten at least, is how often a member polls
	// whether it has come to coordinate while a message is not delivered.
	pollPerMember = time.Second
)

// A Config says whom a Notifier notifies.
type Config struct {
	Ended  func(context.Context, tracking.Ending) error // of the application; may be nil
	Notify func(context.Context, api.Notice) error      // likewise
	Store  tracking.Store
	Record *record.Record
	Log    Logger
}

// A Logger takes a message, and keys and values in turn.
type Logger interface {
	Info(msg string, args ...any)
	Warn(msg string, args ...any)
}

// A Notifier calls the hooks for the messages of runs. It does so in a goroutine of its own, so that a hook which hangs delays
// nothing else.
type Notifier struct {
	c      Config
	outbox outbox
	wakeup chan struct{} // the outbox or the role of this member may have changed

	seen    atomic.Pointer[observation] // written by the loop
	pending atomic.Bool                 // the outbox was not empty when it was read last

	delivered []string // ends that the hook has taken, while the run does not say so yet; only Run uses it
}

// An observation is what matters here of the loop's view.
type observation struct {
	run, notified string
	status        tracking.Status
	leads         bool
	poll          time.Duration
}

// New returns a Notifier that has read nothing yet.
func New(c Config) *Notifier {
	return &Notifier{c: c, outbox: outbox{store: c.Store, log: c.Log}, wakeup: make(chan struct{}, 1)}
}

// Observe puts the messages of the run of v into the outbox, if this member coordinates. It returns how soon the loop has to
// observe again; 0 if it need not.
func (n *Notifier) Observe(ctx context.Context, v decide.View) (due time.Duration) {
	now := observation{v.Run.ID, v.Run.Told, v.Run.Status, v.Leads(), pollPerMember * time.Duration(max(10, len(v.Members)))}
	// A start that is refused adds a message on any member, and changes nothing in the run.
	startable := now.status == tracking.Staged || now.status == tracking.Failed
	if was := n.seen.Swap(&now); was == nil || *was != now || now.leads && startable {
		n.wake()
	}
	all, due := messagesOf(v.Run, v.Now)
	if now.leads {
		n.enqueue(ctx, all...)
	}
	if n.c.Notify == nil {
		due = 0
	}
	if n.pending.Load() || n.c.Ended != nil && slices.ContainsFunc(all, func(m message) bool { return m.End != nil }) {
		due = decide.Soonest(due, now.poll)
	}
	return due
}

// Keep puts the messages of r into the outbox. Call it before r is replaced or removed.
func (n *Notifier) Keep(ctx context.Context, r tracking.Run) {
	all, _ := messagesOf(r, time.Now())
	n.enqueue(ctx, all...)
}

// Refused takes the error for which the run r could not begin. If that is the fault of the release, it leaves a message.
func (n *Notifier) Refused(ctx context.Context, r tracking.Run, err error) {
	if no := new(api.Refusal); errors.As(err, &no) {
		if m, found := refusedMessage(r, no.Checks, time.Now().UTC()); found {
			n.enqueue(ctx, m)
		}
	}
}

func (n *Notifier) enqueue(ctx context.Context, all ...message) {
	added := false
	for _, m := range all {
		added = n.hasHook(m) && n.outbox.add(m) || added
	}
	if added {
		_, _ = n.outbox.sync(ctx) // Run tries again, and logs the error
		n.wake()
	}
}

func (n *Notifier) hasHook(m message) bool {
	return m.End != nil && n.c.Ended != nil || m.Notice != nil && n.c.Notify != nil
}

func (n *Notifier) wake() {
	select {
	case n.wakeup <- struct{}{}:
	default:
	}
}

// Run delivers what is in the outbox while this member coordinates, until ctx is done.
func (n *Notifier) Run(ctx context.Context) {
	var retry <-chan time.Time
	var failures int
	var refused string // ID of the newest message of a round that has failed; only a newer one ends the backoff early
	for n.c.Ended != nil || n.c.Notify != nil {
		select {
		case <-n.wakeup:
		case <-retry:
			refused = ""
		case <-ctx.Done():
			return
		}
		seen := n.seen.Load()
		if seen == nil { // the first observation wakes it again
			continue
		}
		if seen.notified != "" && seen.leads { // perhaps by an earlier version
			n.outbox.remove(seen.notified)
		}
		pending, err := n.sync(ctx)
		newest := ""
		if seen.leads && len(pending) > 0 {
			if newest = pending[len(pending)-1].ID; newest == refused {
				continue
			}
			err = errors.Join(err, n.deliverAll(ctx, pending))
		}
		switch {
		case err != nil:
			refused, retry = newest, time.After(backoff.Delay(failures, minBackoff, maxBackoff))
			failures++
			wait.For(ctx, retryAfter(err))
		case n.pending.Load(): // they are another member's to deliver
			refused, failures, retry = "", 0, time.After(seen.poll)
		default:
			refused, failures, retry = "", 0, nil
		}
	}
}

// deliverAll tries each message once. One that is refused holds up no other, unless the receiver asks for a pause.
func (n *Notifier) deliverAll(ctx context.Context, pending []message) (err error) {
	for _, m := range pending {
		if !n.seen.Load().leads || ctx.Err() != nil {
			break
		}
		failed := n.deliver(ctx, m)
		if retryAfter(failed) > 0 {
			return failed
		}
		if failed == nil {
			n.outbox.remove(m.ID)
			_, failed = n.sync(ctx)
		}
		err = errors.Join(err, failed)
	}
	return err
}

// sync returns the pending messages that this process has a hook for.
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

// deliver returns nil once m is done with.
func (n *Notifier) deliver(ctx context.Context, m message) error {
	if m.End == nil {
		return n.call(ctx, m.Notice.Type, m.Notice.Run, func(ctx context.Context) error { return n.c.Notify(ctx, *m.Notice) })
	}
	if !slices.Contains(n.delivered, m.ID) {
		err := n.call(ctx, "upgrade."+m.End.Result, m.ID, func(ctx context.Context) error { return n.c.Ended(ctx, *m.End) })
		if err != nil {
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

func (n *Notifier) call(ctx context.Context, kind, run string, hook func(context.Context) error) error {
	limited, cancel := wait.Within(ctx, hookTimeout)
	defer cancel()
	switch err := hook(limited); {
	case err == nil:
		n.c.Log.Info("notified the application", "type", kind, "run", run)
	case ctx.Err() != nil:
		return err // the next process goes on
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

// acknowledge writes into the run that its end was delivered, unless that run has been removed.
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
