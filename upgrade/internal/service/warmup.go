package service

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/upgrade"
)

// warmUpInterval is how often a process that is warming up asks whether the application is ready.
const warmUpInterval = 100 * time.Millisecond

// A warmUp keeps the new process of a hand-over from accepting clients until the application is ready. The old process
// serves them meanwhile. A process that connects to its own port accepts at once, since its Ready hook may depend on
// that connection reaching it.
type warmUp struct {
	sockets socketcontrol.Control
	accept  func() // may be called more than once

	mu       sync.Mutex
	deferred context.Context // nil unless accepting was deferred; done once it has begun
	end      context.CancelFunc
}

// attach wraps the hooks of u, so that the engine's own calls end the warm-up.
func (w *warmUp) attach(u *upgrade.Config) {
	if ready := u.Ready; ready != nil {
		u.Ready = func(ctx context.Context) error { return w.callReady(ctx, ready) }
	}

	// A binary can be accepted without being ready, if the previous one was not ready either.
	confirm := u.Restart.Confirm
	u.Restart.Confirm = func() {
		w.finish()
		if confirm != nil {
			confirm()
		}
	}
}

// begin starts accepting clients, or starts a warm-up during which the old process keeps serving them. A warm-up needs
// a Ready hook (hasHook). It polls healthy, which must call that hook, in the background until it ends or ctx is done.
func (w *warmUp) begin(ctx context.Context, hasHook bool, healthy func(context.Context) error) {
	// mustAccept is closed once the old process is no longer fit to serve. It is nil if there is no hook, or no old
	// process that can keep serving.
	var mustAccept <-chan struct{}
	if hasHook {
		mustAccept = w.sockets.DeferAccepting()
	}
	if mustAccept == nil {
		w.accept()
		return
	}

	w.mu.Lock()
	w.deferred, w.end = context.WithCancel(ctx)
	warmingUp := w.deferred // done once the warm-up has ended
	w.mu.Unlock()

	// The warm-up ends when this process connects to itself, the old process cannot serve, or the hook passes.
	go w.watchConnections(warmingUp)
	go w.finishWhenClosed(warmingUp, mustAccept)
	go pollDuringWarmUp(warmingUp, healthy)
}

// finishWhenClosed ends the warm-up once mustAccept is closed. It returns early if warmingUp is done.
func (w *warmUp) finishWhenClosed(warmingUp context.Context, mustAccept <-chan struct{}) {
	select {
	case <-mustAccept:
		w.finish()
	case <-warmingUp.Done():
	}
}

// pollDuringWarmUp calls healthy repeatedly until warmingUp is done. The result is not needed: healthy calls the Ready
// hook, whose wrapper, callReady, ends the warm-up if the hook passes.
func pollDuringWarmUp(warmingUp context.Context, healthy func(context.Context) error) {
	tick := time.Tick(warmUpInterval)
	for warmingUp.Err() == nil {
		_ = healthy(warmingUp)
		<-tick
	}
}

// inProgress reports whether clients are being left to the old process.
func (w *warmUp) inProgress() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.deferred != nil && w.deferred.Err() == nil
}

// finish starts accepting clients, if that was deferred and the server is not shutting down.
func (w *warmUp) finish() {
	if w.inProgress() {
		w.accept()
		w.end()
	}
}

// watchConnections ends the warm-up if this process connects to itself before ctx is done.
func (w *warmUp) watchConnections(ctx context.Context) {
	if w.sockets.AwaitSelfConnection(ctx) {
		w.finish()
	}
}

// callReady calls the application's Ready hook, and ends the warm-up if that passes.
func (w *warmUp) callReady(ctx context.Context, ready func(context.Context) error) error {
	if !w.inProgress() {
		return ready(ctx)
	}

	// A connection of the hook may be too brief for the watch that begin has started.
	call, returned := context.WithCancel(ctx)
	defer returned()
	go w.watchConnections(call)

	err := ready(ctx)
	if err == nil {
		w.finish()
	}
	if err != nil && w.inProgress() {
		return fmt.Errorf("%w; the old process keeps serving", err)
	}
	return err
}
