//go:build unix

package restart

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/startup"
)

const (
	// hookBound is what Reacquire and Stop are given: the restart is decided then,
	// whatever has become of its context.
	hookBound = time.Minute
	// farewell is ample for the successor to take the last word.
	farewell = time.Second
)

func (s *Sockets) checkHandOver(ctx context.Context, c HandOverConfig, path string) error {
	err := c.check()
	if err == nil {
		err = s.checkStart(path)
	}
	if err == nil {
		err = s.overlapped()
	}
	if err == nil {
		e := seeEvidence()
		if err = e.follows(os.Getpid(), c.Trust); err == nil && e.unit != "" && e.notify {
			err = managerListens()
		}
	}
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("restart: hand-over: %w", err)
	}
	return nil
}

// A handOver is one under way.
type handOver struct {
	s        *Sockets
	c        HandOverConfig
	begun    time.Time // the drain, or Ready of the child
	undo     func()    // of the drain
	gates    []*gate
	child    *successor
	released bool
	unshare  func(restore bool) // ends shareFiles
}

func (s *Sockets) restartHandOver(ctx context.Context, c HandOverConfig, path string) error {
	if err := s.begin(ctx, "hand-over"); err != nil {
		return err
	}
	defer s.over()
	if err := s.checkHandOver(ctx, c, path); err != nil {
		return err
	}
	told, _ := sdNotify(reloading())
	h := &handOver{s: s, c: c, begun: time.Now(), unshare: func(bool) {}}
	err := h.advance(ctx, path)
	if err == nil {
		h.leave(ctx)
		return nil // never
	}
	if errors.Is(err, cutoff.ErrNotReleased) {
		return fmt.Errorf("restart: hand-over to %s: %w: %w", path, ErrNotReacquired, err)
	}
	err = h.back(ctx, err)
	if told && !errors.Is(err, ErrNotReacquired) {
		sdNotify(notifyReady)
	}
	return fmt.Errorf("restart: hand-over to %s: %w", path, err)
}

// advance goes as far as there is a way back.
func (h *handOver) advance(ctx context.Context, path string) (err error) {
	s, c := h.s, h.c
	var p predecessor
	var d *drain
	if c.Release != nil {
		if h.undo, err = s.drainBefore(ctx, false); err != nil {
			return err
		}
		if err := h.release(ctx); err != nil {
			return fmt.Errorf("release: %w", err)
		}
		h.released = true
		s.dismiss()
		p = s.account()
		h.gates = s.gates()
	} else {
		if d, h.gates, err = s.beginDrain(s.stops.attached()); err != nil {
			return err
		}
		h.undo = sync.OnceFunc(func() { s.undrain(h.gates) })
	}
	h.unshare = s.shareFiles()
	if h.child, err = s.spawn(ctx, path, p); err != nil {
		return err
	}
	if err := h.await(ctx, h.child.ready, false, c.ReadyTimeout, "before it was ready"); err != nil {
		return err
	}
	if c.Release == nil {
		h.begun = time.Now()
		s.retired.Store(0)
		s.lame.Store(true)
		if err := s.stopAccepting(ctx, d, h.gates); err != nil {
			return err
		}
	}
	if c.Until == UntilReady {
		return nil
	}
	return h.await(ctx, h.child.confirmed, true, c.ConfirmTimeout, "before it was confirmed")
}

// release calls Release. A rollback does not depend on it: the engine restarts by exec after ErrNotReleased.
func (h *handOver) release(ctx context.Context) error {
	if !cutoff.InRollback(ctx) {
		return h.c.Release(ctx)
	}
	err := cutoff.Call(ctx, hookBound, h.c.Release)
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", cutoff.ErrNotReleased, err)
	}
	return err
}

// await waits for a word of the successor. The last one counts although it has
// ended since: others may have acted on it. Then so does any word before it.
func (h *handOver) await(ctx context.Context, word <-chan struct{}, last bool, limit time.Duration, before string) error {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	c := h.child
	select {
	case <-word:
		if last || !isClosed(c.ended) {
			return nil
		}
		closedWithin(c.mute, reapBound) // the last word may be under way
	case <-c.ended:
		closedWithin(c.mute, reapBound) // what it has said may be under way
	case <-c.mute:
		closedWithin(c.ended, reapBound) // it is about to end, or has closed what it was to report by
	case <-timer.C:
		setting := "ReadyTimeout"
		if last {
			setting = "ConfirmTimeout"
		}
		return fmt.Errorf("the successor (process %d) took longer than %v, %s, "+
			"and was stopped: %w; if it is only slow, the application can raise HandOverConfig.%s",
			c.process.Pid, limit, before, os.ErrDeadlineExceeded, setting)
	case <-ctx.Done():
		return fmt.Errorf("%s the successor (process %d) was stopped: %w", before, c.process.Pid, context.Cause(ctx))
	}
	switch {
	case isClosed(word) && h.c.Until == UntilConfirmed && isClosed(c.confirmed):
		return nil
	case isClosed(c.ended):
		return fmt.Errorf("the successor (process %d) %s, %s; check its output", c.process.Pid, c.fate(), before)
	}
	return fmt.Errorf("the successor (process %d) closed its link to this process %s, and was stopped", c.process.Pid, before)
}

// back returns to where the hand-over began, and err with what could not be undone.
func (h *handOver) back(ctx context.Context, err error) error {
	if h.child != nil {
		if e := h.child.end(); e != nil {
			err = fmt.Errorf("%w; %w", err, e)
		}
	}
	h.unshare(true)
	if h.released {
		if e := cutoff.Call(context.WithoutCancel(ctx), hookBound, h.c.Reacquire); e != nil {
			return fmt.Errorf("%w; %w: %w; the server stays drained, restart it", err, ErrNotReacquired, e)
		}
	}
	if h.undo != nil {
		h.undo()
	}
	return fmt.Errorf("%w; this process keeps serving", err)
}

// leave ends this process. The successor is on its own from here on.
func (h *handOver) leave(ctx context.Context) {
	ctx = context.WithoutCancel(ctx)
	h.unshare(false)
	// One message: after it the next one would be of a process that is not the
	// main one any more.
	word := fmt.Sprintf("MAINPID=%d\n%s", h.child.process.Pid, notifyReady)
	if startup.Getenv(watchdogUsec) != "" {
		word += "\n" + notifyWatchdog // the successor has a whole interval from here
	}
	told, _ := sdNotify(word)
	startup.Unsetenv(notifySocket) // whatever this process says from now on is refused, and logged
	for _, g := range h.gates {
		g.acceptor.Close() // or clients would wait in vain if the successor ended now
	}
	if !h.released {
		linger, cancel := context.WithCancel(ctx)
		if told {
			// The service manager starts the server again once nothing is left of it.
			go func() { <-h.child.ended; cancel() }()
		}
		h.s.drainParent(linger, h.c.Linger)
		cancel()
	}
	if h.s.stops.attached() {
		stop, cancel := context.WithTimeout(ctx, hookBound)
		if err := h.s.runStops(stop); err != nil {
			h.s.c.Logger.Warn("restart: cannot stop the server after its hand-over", "error", err)
		}
		cancel()
	}
	r := Report{Waited: time.Since(h.begun)}
	idle, cut, hosts := h.s.countConns()
	r.Retired, r.Cut, r.Hijacked = int(h.s.retired.Load())+idle, cut, hosts
	if h.released {
		h.s.mu.Lock()
		r.Waited = h.s.drain.waited
		h.s.mu.Unlock()
	}
	if h.c.Stop != nil {
		stop, cancel := context.WithTimeout(ctx, hookBound)
		defer cancel()
		done := make(chan struct{})
		go func() {
			defer close(done)
			h.c.Stop(stop)
		}()
		select {
		case <-done:
		case <-stop.Done():
		}
	}
	if b, err := json.Marshal(r); err == nil {
		h.child.link.SetWriteDeadline(time.Now().Add(farewell))
		h.child.link.Write(b)
	}
	os.Exit(0)
}

// drainParent waits until this process, the parent, has no client left but those that its stops will end. Who is
// idle at the end is frozen, so that no request begins that this process will not answer.
func (s *Sockets) drainParent(ctx context.Context, linger time.Duration) {
	s.watched.Store(true)
	defer s.watched.Store(false)
	lingers := func(t *track) bool {
		end, closes := s.graceEnd(t, hosts)
		return end == 0 || closes || end > s.now()
	}
	err := s.await(ctx, time.Now().Add(linger), func() (bool, int64) {
		return !slices.ContainsFunc(s.connections(), lingers), s.now() + int64(s.c.Quiet)
	})
	if errors.Is(err, errBound) {
		s.await(ctx, time.Now().Add(s.c.Quiet+lastWord), func() (bool, int64) {
			_, unsettled, _, next := s.settle(false)
			return unsettled == 0, next
		})
	}
}
