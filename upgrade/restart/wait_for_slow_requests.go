package restart

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
)

// A drain would keep new clients waiting until a slow request ends, so the engine waits for such requests first, while
// the server still accepts. This file decides which requests are awaited, and what becomes of those that outlast the
// wait. Requests that become slow later are left to the drain, or else they could prolong the wait forever.

// A slowWait is the state of the engine's wait for slow requests.
type slowWait struct {
	plainDrain   atomic.Bool // see socketcontrol.Control.DeclarePlainDrain
	usesDraining atomic.Bool // the application has called Sockets.Draining

	mu           sync.Mutex
	patience     socketcontrol.Patience  // the last that the engine has stated
	awaitedSince map[requestID]time.Time // the awaited requests that are still in flight
	hadTransfers bool                    // transfers have been awaited in this wait
	hadSilent    bool                    // silent requests have been awaited in this wait
}

// A slowPlan says what must happen to the slow requests before a drain can succeed. Each list has the oldest first.
// Slow requests in none of the lists are left to the drain.
type slowPlan struct {
	await []slowRequest
	until time.Time // the end of the wait for those; zero if one of them is a transfer

	abort  []slowRequest
	refuse []slowRequest // they can be neither awaited nor aborted, so the restart fails
}

// planSlowRequests decides about the current slow requests, for an engine with the patience p.
func (s *Sockets) planSlowRequests(p socketcontrol.Patience) (plan slowPlan) {
	list := slices.DeleteFunc(s.listSlowRequests(), func(r slowRequest) bool { return r.mayEnd })
	config := s.config()
	mayAbort := config.CloseAfter != Never
	cutsSilent := p.CutsSilent && mayAbort

	w := &s.slow
	w.mu.Lock()
	defer w.mu.Unlock()
	w.update(p, list, config.DrainBound)

	for _, r := range list {
		since, awaited := w.awaitedSince[r.id]
		silentUntil := latest(since, r.movedAt).Add(limits.SilentRequestWait)
		stillAwaited := awaited && p.Waits

		switch {
		case !r.silent && stillAwaited:
			plan.await = append(plan.await, r)
		case !r.silent:
			if awaited || r.outlasts(config.DrainBound) {
				plan.refuse = append(plan.refuse, r)
			}
		case stillAwaited && !cutsSilent && time.Now().Before(silentUntil):
			plan.await = append(plan.await, r)
			plan.until = latest(plan.until, silentUntil)
		case r.answering:
			// It is about to end, or to become a transfer.
		case cutsSilent, awaited && mayAbort && r.onlyReads():
			plan.abort = append(plan.abort, r)
		case awaited:
			plan.refuse = append(plan.refuse, r)
		}
	}

	if slices.ContainsFunc(plan.await, func(r slowRequest) bool { return !r.silent }) {
		plan.until = time.Time{}
	}
	return plan
}

// update records which of the slow requests in list are awaited. w.mu must be held.
//
// The first transfers of a wait are awaited, and so are its first silent requests. While a transfer is too long for a
// drain, the restart has to wait anyway, and so all slow requests are.
func (w *slowWait) update(p socketcontrol.Patience, list []slowRequest, drainBound time.Duration) {
	if !p.Began.Equal(w.patience.Began) { // this is another wait
		w.awaitedSince = nil
		w.hadTransfers = false
		w.hadSilent = false
	}
	w.patience = p

	tooLong := slices.ContainsFunc(list, func(r slowRequest) bool { return !r.silent && r.outlasts(drainBound) })
	admitsTransfers := p.Waits && (tooLong || !w.hadTransfers)
	admitsSilent := p.Waits && (tooLong || !w.hadSilent)

	current := make(map[requestID]time.Time)
	for _, r := range list {
		since, awaited := w.awaitedSince[r.id]
		switch {
		case awaited:
			current[r.id] = since
		case r.silent && admitsSilent:
			current[r.id] = time.Now()
			w.hadSilent = true
		case !r.silent && admitsTransfers:
			current[r.id] = time.Now()
			w.hadTransfers = true
		}
	}
	w.awaitedSince = current
}

// withLastPatience returns a context for the drain of a hand-over, which cannot be put off any more. It has the
// patience that the engine stated before it began the hand-over, if there is an engine, and this is no rollback.
func (w *slowWait) withLastPatience(ctx context.Context) context.Context {
	w.mu.Lock()
	p := w.patience
	w.mu.Unlock()

	if p.Began.IsZero() || cutoff.InRollback(ctx) {
		return ctx
	}
	p.Waits = false
	return socketcontrol.WithPatience(ctx, p)
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// awaitYoungRequests waits until each request that is in flight now has ended or become slow, so that it is known which
// of them a drain would have to wait for. That takes at most minSlowAge, and the server still accepts meanwhile.
func (s *Sockets) awaitYoungRequests(ctx context.Context) {
	if s.config().cutsSlowRequests() {
		return
	}
	began := time.Now()
	poll(ctx, func() bool { return !s.hasYoungRequest(began) })
}

// checkSlowRequests returns an error if the drain with the context ctx should give up now, rather than keep new clients
// waiting for a slow request. Otherwise, if abort is set, it aborts the requests that have had their time.
//
// It does nothing in a rollback, or if the caller of the drain is not the engine.
func (s *Sockets) checkSlowRequests(ctx context.Context, abort bool) error {
	p, ok := socketcontrol.PatienceOf(ctx)
	if !ok {
		return nil
	}

	plan := s.planSlowRequests(p)
	if s.paused.Load() && s.closedListenerInPause() { // the application has shut its server down, and cannot resume
		plan.await = nil
		plan.refuse = nil
	}
	if len(plan.await) > 0 {
		p.Report.NoteGaveUp()
		return fmt.Errorf("restart: drain: %w: %s", socketcontrol.ErrWaitFirst, describeSlowRequests(plan.await))
	}
	if len(plan.refuse) > 0 {
		requests, conns := splitSlow(plan.refuse)
		s.logClients(requests, conns)
		return &busyError{Requests: requests, predicted: true}
	}
	if abort {
		s.abortRequests(p, plan.abort)
	}
	return nil
}

// closedListenerInPause reports whether the application has closed one of the listeners that the current drain has
// paused.
func (s *Sockets) closedListenerInPause() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.drain != nil && slices.ContainsFunc(s.drain.gates, func(g *gate) bool { return isClosed(g.closed) })
}
