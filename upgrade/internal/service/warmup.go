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

// begin starts accepting clients. If the application has a Ready hook (hasHook) and the old process can keep serving,
// it starts a warm-up instead, which polls healthy in the background until it ends or ctx is done. healthy must call
// the Ready hook.
func (w *warmUp) begin(ctx context.Context, hasHook bool, healthy func(context.Context) error) {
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
	deferred := w.deferred
	w.mu.Unlock()

	// The warm-up ends when this process connects to itself, when the sockets demand it, or when the hook passes.
	go w.watchConnections(deferred)
	go func() {
		select {
		case <-mustAccept:
			w.finish()
		case <-deferred.Done():
		}
	}()
	go func() {
		tick := time.Tick(warmUpInterval)
		for deferred.Err() == nil {
			_ = healthy(deferred) // the hook's wrapper, callReady, ends the warm-up if the hook passes
			<-tick
		}
	}()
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
