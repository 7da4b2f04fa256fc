package events

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Notices sends notifications directly to the Notify hook, with backoff. The caller must track which ones were
// delivered. It is safe for concurrent use.
type Notices struct {
	Product string
	Hook    func(context.Context, api.Notice) error // the application's hook; may be nil
	Log     Logger
	Calls   cutoff.Hook // of Hook; shared with the Notifier

	mu      sync.Mutex
	pending map[string]attempt // by ID
}

// An attempt is the retry state of an undelivered notice.
type attempt struct {
	first, next time.Time
	failures    int
}

// NoticeID hashes parts into a notification ID, which is the same on every member.
func NoticeID(parts ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	return fmt.Sprintf("%x", sum[:10])
}

// Send logs n the first time, and calls the hook unless the backoff from an earlier failure is still running. It
// reports whether n needs no further attempt, because it was delivered or abandoned.
func (s *Notices) Send(ctx context.Context, n api.Notice) bool {
	s.mu.Lock()
	last, again := s.pending[n.ID]
	s.mu.Unlock()
	if time.Now().Before(last.next) {
		return false
	}
	if !again {
		last.first = time.Now().UTC()
		log := s.Log.Warn
		if n.Reason == "" {
			log = s.Log.Info
		}
		log(n.Type, "version", n.Version, "reason", n.Reason, "text", n.Text)
	}
	var err error
	if s.Hook != nil {
		n.Product = s.Product
		n.At = last.first
		err = s.Calls.Call(ctx, cutoff.NotifyDirectly, func(ctx context.Context) error { return s.Hook(ctx, n) })
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.Log.Warn("notification failed", "type", n.Type, "retrying", !errors.Is(err, ErrGivenUp), "error", err)
	}
	if err == nil || errors.Is(err, ErrGivenUp) {
		delete(s.pending, n.ID)
		return true
	}
	if s.pending == nil {
		s.pending = map[string]attempt{}
	}
	last.next = time.Now().Add(max(backoff.Delay(last.failures, minBackoff, maxBackoff), retryAfter(err)))
	last.failures++
	s.pending[n.ID] = last
	return false
}

// Deliver repeats Send until n is delivered or abandoned, or ctx is done.
func (s *Notices) Deliver(ctx context.Context, n api.Notice) {
	for !s.Send(ctx, n) && wait.For(ctx, minBackoff) == nil {
	}
}

// WatchLocal notifies the application if this member is blocked for a reason that it cannot write to the shared record,
// and that the coordinator therefore cannot report. It polls current for that reason until ctx is done, and sends one
// notification once the wait has lasted stuckAfter.
func (s *Notices) WatchLocal(ctx context.Context, current func() (tracking.Run, *tracking.Waiting)) {
	for sent := (time.Time{}); s.Hook != nil && wait.For(ctx, stuckAfter/4) == nil; {
		r, w := current()
		if w != nil && w.Since != sent && time.Since(w.Since) >= stuckAfter {
			if s.Send(ctx, *stuckMessage(&r, w.Member, w).Notice) {
				sent = w.Since
			}
		}
	}
}

// WatchDamage polls this member's alarms until ctx is done, and notifies the application once if its replica is
// damaged. The other alarms are notified where they are stored.
func (s *Notices) WatchDamage(ctx context.Context, alarms func() []api.Alarm) {
	for sent := ""; s.Hook != nil && wait.For(ctx, stuckAfter/4) == nil; {
		for _, a := range alarms() {
			n := api.Notice{ID: NoticeID(a.Member, a.Text), Type: "replica.damaged", Version: a.Version,
				Text: a.Member + " has a damaged replica: " + a.Text + ". Next: run status for the repair."}
			if a.Source == situation.AlarmDamage && n.ID != sent {
				if s.Send(ctx, n) {
					sent = n.ID
				}
			}
		}
	}
}
