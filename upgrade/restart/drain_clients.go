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
	// pauseTimeout limits the wait for the accept loops to pause.
	pauseTimeout = 5 * time.Second
	// minScanInterval is the minimum time between two scans of all connections if nothing changes. After a change, the
	// interval is scanRestFactor times the duration of the last scan, so that scanning cannot occupy a core.
	minScanInterval = 2 * time.Millisecond
	scanRestFactor  = 5
	// ageScanInterval is the polling interval for conditions that depend only on time.
	ageScanInterval = 20 * time.Millisecond
	// frozenScanInterval is the polling interval for requests on frozen connections, which trigger no notification.
	frozenScanInterval = 100 * time.Millisecond
	// freezeTimeout is the time allowed for a silent connection to freeze.
	freezeTimeout = 250 * time.Millisecond
	// slowScanInterval is how often a drain looks for slow requests that should make it give up.
	slowScanInterval = 100 * time.Millisecond
	// boundAfterHang replaces DrainBound in the rollback of a binary whose requests hang. Healthy requests get this time.
	boundAfterHang = time.Second
)

// A drain holds the timing of the current drain, which lasts until it is undone or the binary is replaced.
type drain struct {
	begun  time.Time
	gates  []*gate       // the listeners that it pauses
	paused instant       // when accepting paused
	waited time.Duration // how long the drain took

	appDeadline   time.Time // ends the wait for connections that the application manages, such as hijacked ones
	frozenChecked int64     // when frozen connections were last checked for requests, as a value of Sockets.now
	overdue       bool      // DrainBound has passed
}

// Drain prepares the server for a restart: it waits until no request is in flight, and prevents new ones from starting.
// Every socket stays open. It works in three steps:
//
//  1. The server still accepts. HTTP/1 responses ask their clients to disconnect (Connection: close), until all
//     existing connections have been asked or [Config.LameDuck] has passed.
//  2. Accepting pauses, and new clients wait in the kernel's queue. The [Sockets.Draining] channel is closed, and
//     HTTP/2 clients are asked to disconnect too, with GOAWAY. Event streams are cancelled: see [Config.CloseAfter].
//  3. Drain waits for the requests in flight, for at most [Config.DrainBound]. A connection that has been silent for
//     [Config.Quiet] is frozen: anything more that its client sends stays in the kernel. If a request arrives there
//     during the drain, it is served. The other frozen connections are closed then, or else when the drain ends, so
//     that their clients reconnect and wait in the queue.
//
// Hijacked connections belong to the application. Drain waits up to Quiet for them to close, and then ignores them. It
// also ignores connections of an unattached server once they have been silent for Quiet; if one never is, Drain fails.
// [Config.CloseAfter] and [Sockets.AttachStop] change both rules. A connection that becomes idle just before DrainBound
// extends the drain by Quiet.
//
// golang.org/x/net/http2/h2c hijacks its connections too. Drain waits for its requests until DrainBound, but does not
// fail because of them: the restart cuts and counts the remaining ones.
//
// If requests are still in flight at DrainBound, or if ctx ends, the drain is undone and nothing is lost. In the first
// case the error lists the requests. With [Config.CutRequests], Drain succeeds instead and leaves them running. It does
// the same with the context that upgrade.Config.Drain gets in a rollback, even at that context's deadline. With that
// of an upgrade, it may give up early for a slow request, or abort a silent one: see upgrade.Config.BusyTimeout.
//
// undo resumes serving, including the connections that have arrived meanwhile. It may be called more than
// once. To replace the binary, call Restart of [Sockets.Exec] before undo. Until undo is called, another Drain fails
// with [ErrDraining].
func (s *Sockets) Drain(ctx context.Context) (undo func(), err error) {
	return s.runDrain(ctx, s.stops.attached())
}

// runDrain implements Drain: it stops accepting, waits for the requests in flight, and returns a function that resumes
// serving. stopFollows is true if the application's stop functions (see AttachStop) will close non-HTTP connections
// afterwards.
func (s *Sockets) runDrain(ctx context.Context, stopFollows bool) (undo func(), err error) {
	d, gates, err := s.beginDrain(stopFollows)
	if err != nil {
		return nil, fmt.Errorf("restart: drain: %w", err)
	}
	undo = sync.OnceFunc(func() { s.undrain(gates) })

	if err := s.drainOrForcePause(ctx, d, gates); err != nil {
		undo()
		return nil, err
	}

	s.closeFrozen() // the drain may have ended with requests in flight

	// A rollback proceeds even after a timeout, so its caller is told how much work the drain has left unfinished.
	if cutoff.InRollback(ctx) {
		unfinished := s.countUnfinishedWork()
		cutoff.Unfinished(ctx).Store(unfinished)
	}
	d.waited = time.Since(d.begun)
	return undo, nil
}

// countUnfinishedWork counts what a drain leaves unfinished: requests in flight, partly transferred ones, busy
// connections whose requests are invisible, and connections that it has already cut.
func (s *Sockets) countUnfinishedWork() int64 {
	left := s.busyError()
	return int64(len(left.Requests)+left.Half+left.Unattached) + s.long.cut.Load()
}

// drainOrForcePause performs the steps of a drain. If they fail in a rollback, it only makes sure that the server has
// stopped accepting, since a rollback proceeds anyway.
func (s *Sockets) drainOrForcePause(ctx context.Context, d *drain, gates []*gate) error {
	err := s.drainSteps(ctx, d, gates)
	if err == nil || !cutoff.InRollback(ctx) {
		return err
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return err // unlike a timeout, a cancellation stops a rollback too
	}

	if s.paused.Load() {
		return nil
	}
	return s.stopAccepting(context.WithoutCancel(ctx), d, gates) // the drain has failed before its pause
}

// beginDrain registers a new drain, and returns it with the listeners to pause. It returns ErrDraining if another drain
// is in effect. stopFollows is true if the application's stop functions will close non-HTTP connections afterwards.
func (s *Sockets) beginDrain(stopFollows bool) (*drain, []*gate, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.drain != nil {
		return nil, nil, ErrDraining
	}
	s.drain = &drain{begun: time.Now(), gates: s.gatesLocked()}
	s.long.begin(stopFollows)
	return s.drain, s.drain.gates, nil
}

// drainSteps performs the three steps of Drain: it asks clients to disconnect, pauses the listeners in gates, and waits
// for the requests in flight. The caller undoes the drain after an error.
func (s *Sockets) drainSteps(ctx context.Context, d *drain, gates []*gate) error {
	s.retired.Store(0) // counts the connections that close when asked to
	existing := s.connections()
	s.hasWaiter.Store(true) // from now on, a change of any connection wakes s.await
	defer s.hasWaiter.Store(false)

	s.announceLameDuck()

	lameDuck := max(0, s.config().LameDuck)
	drainBound := s.config().DrainBound
	if cutoff.AfterHang(ctx) {
		// This binary is being rolled back because its requests hang. Only the healthy ones are worth a short wait.
		lameDuck = 0
		drainBound = min(drainBound, boundAfterHang)
	}

	// Step 1: keep serving until the existing clients have been asked to disconnect, or the time for that is up.
	if err := s.serveAsLameDuck(ctx, existing, lameDuck); err != nil {
		return err
	}

	// Step 2: stop accepting, unless a slow request would keep new clients waiting.
	const abort = false
	if err := s.checkSlowRequests(ctx, abort); err != nil {
		return err
	}
	if err := s.stopAccepting(ctx, d, gates); err != nil {
		return err
	}

	// Step 3: let the requests in flight finish.
	return s.awaitRequests(ctx, d, time.Now().Add(drainBound))
}

// announceLameDuck begins the lame-duck period, in which every response asks its HTTP/1 client to disconnect.
func (s *Sockets) announceLameDuck() {
	s.lameDuck.Store(true)
	s.mu.Lock()
	close(s.lameDuckBegun)
	s.mu.Unlock()
}

// serveAsLameDuck waits, for at most limit, until the clients of the existing connections have been asked to
// disconnect. It then waits for the end of any lame-duck period that ctx carries.
func (s *Sockets) serveAsLameDuck(ctx context.Context, existing []*tracker, limit time.Duration) error {
	err := s.await(ctx, time.Now().Add(limit), func() (bool, int64) {
		// Poll, because the result depends on request ages.
		return s.countKeepAlive(existing) == 0, s.now() + int64(ageScanInterval)
	})
	if err != nil && !errors.Is(err, errBound) { // errBound only means that the time is up
		return err
	}

	if err := lameduck.AwaitEnd(ctx); err != nil {
		return fmt.Errorf("restart: drain: %w", err)
	}
	return nil
}

// awaitRequests performs the last step of Drain: it waits until bound for the requests in flight.
func (s *Sockets) awaitRequests(ctx context.Context, d *drain, bound time.Time) error {
	d.appDeadline = time.Now().Add(s.config().Quiet)
	d.frozenChecked = s.now()
	scan := func() (bool, int64) { return s.drainConnections(d) }

	// Wait in short intervals, and decide about the slow requests between them.
	for !d.overdue {
		const abort = true // a client that tries again now reaches the next binary
		if err := s.checkSlowRequests(ctx, abort); err != nil {
			return err
		}

		interval := min(slowScanInterval, time.Until(bound))
		err := s.await(ctx, time.Now().Add(interval), scan)
		if !errors.Is(err, errBound) { // errBound only means that the interval has passed
			return err // nil if the drain is complete
		}

		d.overdue = time.Until(bound) <= 0
		s.noteReactions(d.overdue)
	}

	s.abortSilentReads(ctx)
	return s.endOverdueDrain(ctx, d)
}

// endOverdueDrain ends a drain whose time is up. It returns a *busyError if work remains, unless CutRequests is set.
func (s *Sockets) endOverdueDrain(ctx context.Context, d *drain) error {
	// If no request is left, wait until the drain can stop reading from the connections that have just become idle.
	busy, _, _, _ := s.settle(d.overdue)
	if busy == 0 {
		scan := func() (bool, int64) { return s.drainConnections(d) }
		err := s.await(ctx, time.Now().Add(s.config().Quiet+freezeTimeout), scan)
		if !errors.Is(err, errBound) {
			return err // nil if the drain is complete
		}
	}

	if s.config().CutRequests {
		return nil
	}

	left := s.busyError()
	s.logClients(left.Requests, left.conns)
	return left
}

// drainConnections makes one pass of the last step of Drain. It freezes idle connections, which means that the server
// stops reading from them, and resumes those on which a request has arrived since. It reports whether the drain is
// complete, and when the next pass is due, as a value of s.now.
func (s *Sockets) drainConnections(d *drain) (done bool, next int64) {
	busy, unsettled, appManaged, next := s.settle(d.overdue)
	if busy+unsettled == 0 { // at most the application's connections are left
		done = appManaged == 0 || !time.Now().Before(d.appDeadline)
		next = int64(d.appDeadline.Sub(s.epoch))
	}
	if done {
		s.closeFrozen() // before the last check, so that no request can arrive after it
	}
	if done || s.now()-d.frozenChecked >= int64(frozenScanInterval) {
		resumed := s.resumeLateRequests()
		done = done && !resumed
		d.frozenChecked = s.now()
	}
	if due := d.frozenChecked + int64(frozenScanInterval); next == 0 || due < next {
		next = due
	}
	return done, next
}

// errBound is returned by await if its deadline passes.
var errBound = errors.New("bound")

// await calls scan until it reports that the wait is finished: whenever a connection changes, and at the time that
// scan's second result names (a value of s.now, or 0 for none). await returns errBound if bound passes first, and
// another error if ctx ends.
func (s *Sockets) await(ctx context.Context, bound time.Time, scan func() (bool, int64)) error {
	var pacer scanPacer
	for {
		begun := time.Now()
		finished, nextScan := scan()
		if finished {
			return nil
		}
		scanTime := time.Since(begun)

		timeout := time.Until(bound)
		if timeout <= 0 {
			return errBound
		}
		if nextScan > 0 {
			timeout = min(timeout, time.Duration(nextScan-s.now()))
		}

		select {
		case <-s.changed:
			if err := pacer.rest(ctx, begun, scanTime); err != nil {
				return err
			}
		case <-time.After(max(timeout, minScanInterval)):
		case <-ctx.Done():
			return fmt.Errorf("restart: drain: %w", context.Cause(ctx))
		}
	}
}

// A scanPacer leaves the CPU to the requests while connections change constantly, by sleeping between a drain's scans.
type scanPacer struct {
	sleepOwed time.Duration
}

// rest sleeps after a scan that began at begun and took scanTime. Each scan owes a sleep in proportion to its duration,
// less the time that has passed since it began.
func (p *scanPacer) rest(ctx context.Context, begun time.Time, scanTime time.Duration) error {
	p.sleepOwed = max(0, p.sleepOwed+scanRestFactor*scanTime-time.Since(begun))
	if p.sleepOwed < time.Millisecond {
		return nil // save it up, because a shorter timer may take a whole millisecond
	}

	if err := sleepContext(ctx, p.sleepOwed); err != nil {
		return err
	}
	p.sleepOwed = 0
	return nil
}

// poll calls done, with growing delays, until it returns true. It returns false if ctx ends first. Unlike await, it is
// cheap enough to last for hours.
func poll(ctx context.Context, done func() bool) bool {
	for attempt := 0; !done(); attempt++ {
		if sleepContext(ctx, backoff.Delay(attempt, minScanInterval, 250*time.Millisecond)) != nil {
			return false
		}
	}
	return true
}

// sleepContext sleeps for d. It returns an error if ctx ends first.
func sleepContext(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return fmt.Errorf("restart: drain: %w", context.Cause(ctx))
	}
}

// stopAccepting pauses the listeners in gates and notifies the application. New clients then wait in the kernel's
// queue, unless another process accepts them.
func (s *Sockets) stopAccepting(ctx context.Context, d *drain, gates []*gate) error {
	if err := s.pause(ctx, gates); err != nil {
		return err
	}
	d.paused = instantNow()
	s.announcePause()
	return nil
}

// announcePause closes the Draining channel and enables GOAWAY, so that the application and HTTP/2 clients learn that
// accepting has paused.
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

// pause stops the listeners in gates from accepting, and waits up to pauseTimeout for that to take effect.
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

// undrain undoes a complete or partial drain: the server reads from its connections and accepts again.
func (s *Sockets) undrain(gates []*gate) {
	s.resumeServing(gates)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.drain = nil
}

// resumeServing is like undrain, but the drain stays registered.
func (s *Sockets) resumeServing(gates []*gate) {
	s.lameDuck.Store(false)
	s.paused.Store(false)
	s.meter.SetDraining(false)
	for _, t := range s.connections() {
		t.thaw()
	}

	// The next drain needs open channels to announce itself.
	s.mu.Lock()
	if isClosed(s.draining) {
		s.draining = make(chan struct{})
	}
	if isClosed(s.lameDuckBegun) {
		s.lameDuckBegun = make(chan struct{})
	}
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
