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
	"github.com/leaderlast/leaderlast/internal/runstate"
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
	retry, triedBefore := s.pending[n.ID]
	s.mu.Unlock()
	if time.Now().Before(retry.next) {
		return false
	}

	if !triedBefore {
		retry.first = time.Now().UTC()
		log := s.Log.Warn
		if n.Reason == "" { // a notice without a reason is plain news, such as an available release
			log = s.Log.Info
		}
		log(n.Type, "version", n.Version, "reason", n.Reason, "text", n.Text)
	}

	var err error
	if s.Hook != nil {
		n.Product = s.Product
		n.At = retry.first
		err = s.Calls.Call(ctx, cutoff.NotifyDirectly, func(ctx context.Context) error { return s.Hook(ctx, n) })
	}
	return s.recordAttempt(n, retry, err)
}

// recordAttempt updates the retry state of n after an attempt that returned err. It reports whether n needs no further
// attempt.
func (s *Notices) recordAttempt(n api.Notice, retry attempt, err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	givenUp := errors.Is(err, ErrGivenUp)
	if err != nil {
		s.Log.Warn("notification failed", "type", n.Type, "retrying", !givenUp, "error", err)
	}
	if err == nil || givenUp {
		delete(s.pending, n.ID)
		return true
	}

	// The receiver may ask for a longer delay than our own backoff.
	delay := max(backoff.Delay(retry.failures, minBackoff, maxBackoff), retryAfter(err))
	retry.next = time.Now().Add(delay)
	retry.failures++
	if s.pending == nil {
		s.pending = map[string]attempt{}
	}
	s.pending[n.ID] = retry
	return false
}

// Deliver repeats Send until n is delivered or abandoned, or ctx is done.
func (s *Notices) Deliver(ctx context.Context, n api.Notice) {
	for !s.Send(ctx, n) {
		if wait.For(ctx, minBackoff) != nil {
			return
		}
	}
}

// WatchLocal notifies the application if this member is blocked for a reason that it cannot write to the shared record,
// and that the coordinator therefore cannot report. It polls current for that reason until ctx is done, and sends one
// notification once the wait has lasted stuckAfter.
func (s *Notices) WatchLocal(ctx context.Context, current func() (runstate.Run, *tracking.Waiting)) {
	if s.Hook == nil {
		return
	}

	var notifiedSince time.Time // identifies the last wait that was notified
	for wait.For(ctx, stuckAfter/4) == nil {
		run, waiting := current()
		stuck := waiting != nil && time.Since(waiting.Since) >= stuckAfter
		if !stuck || waiting.Since == notifiedSince {
			continue
		}
		if s.Send(ctx, *stuckMessage(&run, waiting.Member, waiting).Notice) {
			notifiedSince = waiting.Since
		}
	}
}

// WatchDamage polls this member's alarms until ctx is done, and notifies the application once if its replica is
// damaged. The other alarms are notified where they are stored.
func (s *Notices) WatchDamage(ctx context.Context, alarms func() []api.Alarm) {
	if s.Hook == nil {
		return
	}

	lastSent := ""
	for wait.For(ctx, stuckAfter/4) == nil {
		for _, alarm := range alarms() {
			id := NoticeID(alarm.Member, alarm.Text)
			if alarm.Source != situation.AlarmDamage || id == lastSent {
				continue
			}

			notice := api.Notice{
				ID:      id,
				Type:    "replica.damaged",
				Version: alarm.Version,
				Text:    alarm.Member + " has a damaged replica: " + alarm.Text + ". Next: run status for the repair.",
			}
			if s.Send(ctx, notice) {
				lastSent = id
			}
		}
	}
}
