package restart

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/lameduck"
)

const (
	// pauseTimeout is ample for an accept loop to see its deadline.
	pauseTimeout = 5 * time.Second
	// minScanInterval is the least time between two looks at all connections if nothing changes.
	// Else that is lookRest times what the last one took, or a core might do nothing but
	// look.
	minScanInterval = 2 * time.Millisecond
	scanRestFactor  = 5
	// ageScanInterval is when to look again for what changes by time alone.
	ageScanInterval = 20 * time.Millisecond
	// frozenScanInterval is when to look again for requests on frozen connections, which are no event.
	frozenScanInterval = 100 * time.Millisecond
	// freezeTimeout is ample for a silent connection to freeze.
	freezeTimeout = 250 * time.Millisecond
)

// A drain is in effect from its beginning until it is undone, or the program
// ends.
type drain struct {
	begun  time.Time
	paused instant       // when accepting ended
	waited time.Duration // how long the drain took
}

// Drain waits until no request is in flight, and makes sure that none can arrive. Every
// socket stays open. It works in three steps:
//
//  1. The server still accepts. Answers over HTTP/1 ask their connections to leave
//     (Connection: close), until all that were there have been asked or LameDuck is over.
//  2. Accepting pauses. New clients wait in the queue of the kernel. Draining is closed,
//     and HTTP/2 connections are asked to leave too, by GOAWAY.
//  3. Drain waits for the requests in flight, at most DrainBound. A connection that has
//     been silent for Quiet is frozen: what its client may still send stays in the
//     kernel. If a request arrives there during the drain, it is served, and the other
//     frozen connections are closed.
//
// Hijacked connections belong to the host. They get Quiet to end, and are then left
// alone. So are connections of a server that is not attached, once they are silent for as
// long; if one never is, Drain fails. Config.CloseAfter and AttachStop change both. A
// connection that becomes idle just before DrainBound gets Quiet beyond it.
//
// golang.org/x/net/http2/h2c hijacks its connections too. Its requests are waited for until
// DrainBound, and fail no drain: the restart cuts and counts what is left.
//
// If requests are still in flight at DrainBound, or if ctx ends, everything is undone and
// nothing is lost. The error says why: a *BusyError names the requests. With CutRequests
// they stay, and Drain succeeds. The same holds with the context that upgrade.Config.Drain
// gets in a rollback, also at its deadline.
//
// undo makes the server serve on as before, also what has arrived meanwhile. It may be
// called more than once. To replace the program, call Restart of Exec before undo. A
// second Drain meanwhile is refused with ErrDraining.
func (s *Sockets) Drain(ctx context.Context) (undo func(), err error) {
	return s.runDrain(ctx, s.stops.attached())
}

// runDrain is Drain. stopFollows says that the stops of AttachStop come next.
func (s *Sockets) runDrain(ctx context.Context, stopFollows bool) (undo func(), err error) {
	d, gates, err := s.beginDrain(stopFollows)
	if err != nil {
		return nil, fmt.Errorf("restart: drain: %w", err)
	}
	undo = sync.OnceFunc(func() { s.undrain(gates) })
	err = s.drainSteps(ctx, d, gates)
	if err != nil && cutoff.InRollback(ctx) && !errors.Is(ctx.Err(), context.Canceled) {
		if err = nil; !s.paused.Load() { // the time was up in the lame duck
			err = s.stopAccepting(context.WithoutCancel(ctx), d, gates)
		}
	}
	if err != nil {
		undo()
		return nil, err
	}
	if cutoff.InRollback(ctx) {
		left := s.busyError()
		cutoff.Unfinished(ctx).Store(int64(len(left.Requests)+left.Half+left.Unattached) + s.long.cut.Load())
	}
	d.waited = time.Since(d.begun)
	return undo, nil
}

// beginDrain lets one at a time through.
func (s *Sockets) beginDrain(stopFollows bool) (*drain, []*gate, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.drain != nil {
		return nil, nil, ErrDraining
	}
	s.drain = &drain{begun: time.Now()}
	s.long.begin(stopFollows)
	return s.drain, s.gatesLocked(), nil
}

func (s *Sockets) drainSteps(ctx context.Context, d *drain, gates []*gate) error {
	s.retired.Store(0)
	existing := s.connections()
	s.hasWaiter.Store(true)
	defer s.hasWaiter.Store(false)
	s.lameDuck.Store(true)
	s.mu.Lock()
	close(s.lameDuckBegun)
	s.mu.Unlock()

	lame := time.Now().Add(max(0, s.c.LameDuck))
	err := s.await(ctx, lame, func() (bool, int64) {
		return s.countUnasked(existing) == 0, s.now() + int64(ageScanInterval) // a request that grows old is no event
	})
	if err != nil && !errors.Is(err, errBound) {
		return err
	}
	if err := lameduck.AwaitEnd(ctx); err != nil {
		return fmt.Errorf("restart: drain: %w", err)
	}
	if err := s.stopAccepting(ctx, d, gates); err != nil {
		return err
	}
	bound := time.Now().Add(s.c.DrainBound)
	ownedDeadline := time.Now().Add(s.c.Quiet) // with what is the host's
	overdue, lastScan := false, s.now()
	settled := func() (bool, int64) {
		busy, unsettled, owned, next := s.settle(overdue)
		done := busy+unsettled == 0 && (owned == 0 || !time.Now().Before(ownedDeadline))
		if busy+unsettled == 0 {
			next = int64(ownedDeadline.Sub(s.epoch))
		}
		if done || s.now()-lastScan >= int64(frozenScanInterval) {
			done, lastScan = !s.thawLate() && done, s.now()
		}
		if due := lastScan + int64(frozenScanInterval); next == 0 || due < next {
			next = due
		}
		return done, next
	}
	err = s.await(ctx, bound, settled)
	if overdue = errors.Is(err, errBound); overdue {
		if busy, _, _, _ := s.settle(overdue); busy == 0 {
			// Nothing is in flight: what fell idle just now gets its time.
			err = s.await(ctx, time.Now().Add(s.c.Quiet+freezeTimeout), settled)
		}
	}
	if errors.Is(err, errBound) {
		if s.c.CutRequests {
			return nil
		}
		return s.busyError()
	}
	return err
}

var errBound = errors.New("bound")

// await calls done, each time something has changed or the instant it names has
// come, until it is true, the bound is over (errBound) or ctx ends.
func (s *Sockets) await(ctx context.Context, bound time.Time, done func() (bool, int64)) error {
	var rest time.Duration // that is due; a timer for less than a millisecond may take a whole one
	for {
		begun := time.Now()
		ok, next := done()
		if ok {
			return nil
		}
		took := time.Since(begun)
		left := time.Until(bound)
		if left <= 0 {
			return errBound
		}
		if next > 0 {
			left = min(left, time.Duration(next-s.now()))
		}
		select {
		case <-s.changed:
			if rest = max(0, rest+scanRestFactor*took-time.Since(begun)); rest >= time.Millisecond {
				if err := sleepContext(ctx, rest); err != nil {
					return err
				}
				rest = 0
			}
		case <-time.After(max(left, minScanInterval)):
		case <-ctx.Done():
			return fmt.Errorf("restart: drain: %w", context.Cause(ctx))
		}
	}
}

// poll reports whether done has become true before the end of ctx. Unlike await it is cheap enough to last for hours.
func poll(ctx context.Context, done func() bool) bool {
	for attempt := 0; !done(); attempt++ {
		if sleepContext(ctx, backoff.Delay(attempt, minScanInterval, 250*time.Millisecond)) != nil {
			return false
		}
	}
	return true
}

func sleepContext(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return fmt.Errorf("restart: drain: %w", context.Cause(ctx))
	}
}

// stopAccepting leaves who connects from now on in the kernel's queue, or to
// whoever else accepts from it.
func (s *Sockets) stopAccepting(ctx context.Context, d *drain, gates []*gate) error {
	if err := s.pause(ctx, gates); err != nil {
		return err
	}
	d.paused = instantNow()
	s.announcePause()
	return nil
}

// announcePause tells the application and its clients that accepting has paused.
func (s *Sockets) announcePause() {
	s.long.notifiedAt.Store(s.now())
	s.meter.SetDraining(true)
	s.paused.Store(true)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !isClosed(s.draining) {
		close(s.draining)
	}
}

func (s *Sockets) pause(ctx context.Context, gates []*gate) error {
	ctx, cancel := context.WithTimeout(ctx, pauseTimeout)
	defer cancel()
	for _, g := range gates {
		if err := g.pause(ctx); err != nil {
			return fmt.Errorf("restart: drain: stop accepting on %v: %w", g.Addr(), err)
		}
	}
	return nil
}

// undrain undoes whatever of a drain was done.
func (s *Sockets) undrain(gates []*gate) {
	s.lameDuck.Store(false)
	s.paused.Store(false)
	s.meter.SetDraining(false)
	for _, t := range s.connections() {
		t.thaw()
	}
	s.mu.Lock()
	if isClosed(s.draining) {
		s.draining = make(chan struct{})
	}
	if isClosed(s.lameDuckBegun) {
		s.lameDuckBegun = make(chan struct{})
	}
	s.drain = nil
	s.mu.Unlock()
	for _, g := range gates {
		g.resume()
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func closedWithin(c <-chan struct{}, d time.Duration) bool {
	select {
	case <-c:
		return true
	case <-time.After(d):
		return false
	}
}
