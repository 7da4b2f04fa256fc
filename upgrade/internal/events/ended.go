package events

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/record"
)

// ErrGivenUp is upgrade.ErrGivenUp.
var ErrGivenUp = errors.New("given up")

const (
	hookTimeout = 30 * time.Second
	minBackoff  = 5 * time.Second // before the second call; it doubles after each
	maxBackoff  = 10 * time.Minute

	// pollPerMember times the size of the cluster, ten at least, is how often a member polls
	// whether it has come to coordinate while an end is not acknowledged.
	pollPerMember = time.Second
)

// A Config says whom a Notifier notifies.
type Config struct {
	Ended  func(context.Context, tracking.Ending) error // of the application; may be nil
	Record *record.Record
	Log    Logger
}

// A Logger takes a message, and keys and values in turn.
type Logger interface {
	Info(msg string, args ...any)
	Warn(msg string, args ...any)
}

// A Notifier calls the hook Ended in a goroutine of its own, so that a hook which hangs delays
// nothing else.
type Notifier struct {
	c     Config
	added chan struct{} // there is a new notice in the queue

	mu           sync.Mutex
	queue        []*notice
	acknowledged string // ID of the last run whose end the record shows as acknowledged
}

type notice struct {
	tracking.Ending
	delivered bool // the hook has taken it, and the record does not say so yet
}

// New returns a Notifier with an empty queue.
func New(c Config) *Notifier { return &Notifier{c: c, added: make(chan struct{}, 1)} }

// Observe queues the end of the run of v, if this member coordinates and the record does not show
// it as acknowledged. It returns how soon the loop has to observe again; 0 if it need not.
func (n *Notifier) Observe(v decide.View) time.Duration {
	e, ended := v.Run.Ending()
	if n.c.Ended == nil || !ended || v.Run.Status == tracking.None {
		return 0
	}
	switch {
	case v.Run.Told == e.ID:
		n.remove(e.ID, true)
		return 0
	case v.Leads():
		n.add(e)
	default:
		n.remove(e.ID, false)
	}
	return pollPerMember * time.Duration(max(10, len(v.Members)))
}

func (n *Notifier) add(e tracking.Ending) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if e.ID == n.acknowledged || slices.ContainsFunc(n.queue, func(q *notice) bool { return q.ID == e.ID }) {
		return
	}
	n.queue = append(n.queue, &notice{Ending: e})
	select {
	case n.added <- struct{}{}:
	default:
	}
}

// remove takes the end of run out of the queue: it is acknowledged, or another member's to deliver.
func (n *Notifier) remove(run string, acknowledged bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.queue = slices.DeleteFunc(slices.Clone(n.queue), func(q *notice) bool { return q.ID == run })
	if acknowledged {
		n.acknowledged = run
	}
}

// Run delivers what is queued, with retries, until ctx is done.
func (n *Notifier) Run(ctx context.Context) {
	backoff := time.Duration(0)
	for n.c.Ended != nil {
		n.mu.Lock()
		queue := n.queue
		n.mu.Unlock()
		failed := false
		for _, q := range queue {
			failed = n.deliver(ctx, q) != nil || failed
		}
		var retry <-chan time.Time
		if failed {
			backoff = min(max(2*backoff, minBackoff), maxBackoff)
			retry = time.After(backoff)
		}
		select {
		case <-n.added:
			backoff = 0
		case <-retry:
		case <-ctx.Done():
			return
		}
	}
}

func (n *Notifier) deliver(ctx context.Context, q *notice) error {
	if !q.delivered {
		call, cancel := wait.Within(ctx, hookTimeout)
		defer cancel()
		switch err := n.c.Ended(call, q.Ending); {
		case ctx.Err() != nil && err != nil:
			return err // the next process goes on
		case errors.Is(err, ErrGivenUp):
			n.c.Log.Warn("notification of the end of a run failed, giving up", "run", q.ID, "error", err)
		case err != nil:
			n.c.Log.Warn("notification of the end of a run failed, retrying", "run", q.ID, "error", err)
			return err
		default:
			n.c.Log.Info("notified the application of the end of a run", "run", q.ID, "result", q.Result)
		}
		q.delivered = true
	}
	if err := n.acknowledge(ctx, q.ID); err != nil {
		n.c.Log.Warn("cannot record that the end of a run was notified, retrying", "run", q.ID, "error", err)
		return err
	}
	n.remove(q.ID, true)
	return nil
}

// acknowledge writes down that the end of run was delivered, unless that run has been removed.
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
