package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// In a cluster every read of the record is work for the leader, and a status also asks all
// members. This file keeps that work independent of the number of callers.

const (
	readGap = 100 * time.Millisecond // between the starts of two reads; see sharedRead

	// Limits on the checks and plans of read-only callers. Fewer run at once than an Orchestrator can queue, so
	// operators are never locked out.
	maxChecks     = 16 // running or waiting
	runningChecks = 2

	busyRetry = time.Second // Retry-After when a limit is exceeded
)

// readers holds the limits and shared reads of one group of callers: those with RightRun, or all others. The groups are
// separate so that neither delays the other.
type readers struct {
	mayRun  bool
	waiting slots // one slot per long poll

	status   sharedRead[api.Status]
	profiles sharedRead[[]runstate.Profile]
	history  sharedRead[[]tracking.Ending]

	lastLook atomic.Pointer[statusLook] // of a long poll of the status
}

// newReaders returns the limits on status and history requests for one group of callers. mayRun is set for callers who
// may run upgrades; only the others are rate-limited.
func newReaders(mayRun bool) *readers {
	group := &readers{mayRun: mayRun, waiting: make(slots, MaxWaiting)}
	group.status.paced = !mayRun
	group.profiles.paced = !mayRun
	group.history.paced = !mayRun
	return group
}

// readersOf returns the request limits of the caller's group: operators or read-only viewers. Each group has its own,
// so that viewers cannot delay operators.
func (h *Handler) readersOf(r *http.Request) *readers {
	if h.mayRun(r) {
		return h.operators
	}
	return h.viewers
}

// slots is a semaphore.
type slots chan struct{}

// take takes a slot if one is free.
func (s slots) take() bool {
	select {
	case s <- struct{}{}:
		return true
	default:
		return false
	}
}

func (s slots) release() { <-s }

// tooMany returns the 429 refusal for an exceeded concurrency limit. what names the requests that the limit counts.
func tooMany(limit int, what string) error {
	return &api.Refusal{Kind: api.Busy, Reason: ReasonTooManyWaiting, Until: time.Now().Add(busyRetry),
		Message: fmt.Sprintf("this server already holds %d %s, which is its limit", limit, what),
		Remedy:  "Ask again in a second, or ask another member."}
}

// runCheck calls check, which is Upgrader.Check or Upgrader.Plan, with the request's options. It limits the concurrency
// of read-only callers.
func runCheck[T any](h *Handler, c *call, check func(context.Context, api.CheckOptions) (T, error)) (report T, err error) {
	ctx := c.r.Context()
	readOnly := !h.mayRun(c.r)

	// Limit the requests that are admitted, before their bodies take up memory.
	if readOnly {
		if !h.checks.take() {
			return report, tooMany(maxChecks, "checks and plans of read-only callers")
		}
		defer h.checks.release()
	}

	options, err := h.checkOptions(c)
	if err != nil {
		return report, err
	}

	// Of the admitted requests, only a few run at a time. The others wait here.
	if readOnly {
		select {
		case h.checking <- struct{}{}:
			defer h.checking.release()
		case <-ctx.Done():
			return report, ctx.Err()
		}
	}
	return check(ctx, options)
}

// A sharedRead coalesces concurrent reads into one. A caller never gets the result of a read that began before its
// call, so it misses no change.
//
// A read starts readGap after the previous one started or, unless paced is set, as soon as the previous one ends. A
// hung read therefore does not block the next.
type sharedRead[T any] struct {
	paced bool

	mu   sync.Mutex
	next *reading[T] // the pending read, which callers can still join; may be nil
	last *reading[T] // the most recently started read
}

// A reading is one read. Its result is set when done is closed.
type reading[T any] struct {
	began time.Time
	done  chan struct{}
	valid bool // false if the read was cancelled or panicked
	value T
	err   error
}

// do returns the result of read, sharing one call with concurrent callers. The result must not be modified.
func (s *sharedRead[T]) do(ctx context.Context, read func(context.Context) (T, error)) (none T, _ error) {
	for ctx.Err() == nil {
		// Join the read that has not begun yet. If there is none, this caller performs it.
		s.mu.Lock()
		previous := s.last
		performs := s.next == nil
		if performs {
			s.next = &reading[T]{done: make(chan struct{})}
		}
		shared := s.next
		s.mu.Unlock()
		if performs {
			return s.run(ctx, shared, previous, read)
		}

		// Another caller performs the read, so this one waits for the result.
		select {
		case <-shared.done:
			if shared.valid {
				return shared.value, shared.err
			}
			// The caller that performed the read was cancelled. Try again.
		case <-ctx.Done():
		}
	}
	return none, ctx.Err()
}

// run performs the pending read for all callers that share it, and stores the result there. previous is the read before
// it, or nil.
func (s *sharedRead[T]) run(ctx context.Context, pending, previous *reading[T],
	read func(context.Context) (T, error)) (T, error) {
	defer close(pending.done)

	// A gap between two reads limits the load.
	if previous != nil {
		s.awaitGap(ctx, previous)
	}

	// No more callers may join, because a caller must not get a result that predates its request.
	s.mu.Lock()
	s.next = nil
	pending.err = ctx.Err()
	if pending.err == nil {
		// This caller is not cancelled, so the read begins now. The next read measures its gap from here.
		s.last = pending
		pending.began = time.Now()
	}
	s.mu.Unlock()

	// The read itself runs without the lock. A caller that was cancelled beforehand skips it.
	if pending.err == nil {
		pending.value, pending.err = read(ctx)
		// If this caller was cancelled meanwhile, the other callers ignore the result and read again.
		pending.valid = ctx.Err() == nil
	}
	return pending.value, pending.err
}

// awaitGap limits the load: it waits until readGap has passed since the previous read began. Unless s is paced, the end
// of that read ends the wait too.
func (s *sharedRead[T]) awaitGap(ctx context.Context, previous *reading[T]) {
	var previousEnded <-chan struct{}
	if !s.paced {
		previousEnded = previous.done
	}

	gap := time.NewTimer(readGap - time.Since(previous.began))
	defer gap.Stop()
	select {
	case <-gap.C:
	case <-previousEnded:
	case <-ctx.Done():
	}
}
