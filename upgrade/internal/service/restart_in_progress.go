package service

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/leaderlast/leaderlast/internal/linger"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// restarts tracks whether a restart is in progress. The application may shut its servers down as part of one, and main
// must not return then.
type restarts struct {
	mu    sync.Mutex
	steps int           // restart steps that have begun and were not undone
	over  chan struct{} // closed when steps drops to 0; nil while it is 0

	stopServers     func(context.Context) // App.StopServers
	signalledItself func() bool           // see linger.Hooks
	serverEnded     atomic.Bool           // a server of the application has returned
}

// track wraps the Drain, Stop and Restart hooks of c, so that r knows when a restart begins and when it is aborted. Run
// must not return in between, even if the application shuts down its servers.
func (r *restarts) track(c *upgrade.Config) {
	drain := c.Drain
	c.Drain = func(ctx context.Context) (func(), error) {
		markAborted := r.begin()
		return drainWithCleanup(ctx, drain, markAborted) // calls markAborted if the drain fails or is undone
	}

	if stop := c.Stop; stop != nil {
		c.Stop = func(ctx context.Context) error {
			r.begin() // never undone: after Stop, either a binary starts or Run returns
			return stop(ctx)
		}
	}

	r.trackRestartMethod(c)
}

// trackRestartMethod wraps the Restart hook of c, so that r knows whether a restart is in progress.
func (r *restarts) trackRestartMethod(c *upgrade.Config) {
	start := c.Restart.Restart
	isHandOver := c.Restart.Overlaps
	c.Restart.Restart = func(ctx context.Context, path string) error {
		markAborted := r.begin()

		// If this process lingers after a hand-over, it must get no new requests from its servers or idle connections.
		ctx = linger.With(ctx, func(hooks *linger.Hooks) {
			hooks.StopServers = r.stopServers
			hooks.SignalledItself = r.signalledItself
			hooks.CloseIdle = true
		})

		err := start(ctx, path)
		if err == nil || errors.Is(err, restart.ErrNotReacquired) {
			// The restart is still in progress: after ErrNotReacquired, the engine starts a binary itself.
			return err
		}
		if isHandOver && r.serverEnded.Load() {
			// The hand-over failed and this process cannot serve again, so make the engine start a binary.
			return fmt.Errorf("%w; %w: the application has shut its server down", err, restart.ErrNotReacquired)
		}

		// The restart is aborted, and this process keeps serving.
		markAborted()
		return err
	}
}

type drainFunc = func(context.Context) (undo func(), err error)

// drainWithCleanup calls the Drain hook drain, and calls cleanup when the drain fails or is undone.
func drainWithCleanup(ctx context.Context, drain drainFunc, cleanup func()) (func(), error) {
	undo, err := drain(ctx)
	if err != nil {
		cleanup()
		return nil, err
	}
	return func() {
		if undo != nil {
			undo()
		}
		cleanup()
	}, nil
}

// begin records that a step of a restart, such as Drain or Stop, has begun, so that main does not return when the
// application's servers shut down. Call end if the step fails or is undone.
func (r *restarts) begin() (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.steps++
	if r.over == nil {
		r.over = make(chan struct{})
	}
	return sync.OnceFunc(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.steps--
		if r.steps == 0 {
			close(r.over)
			r.over = nil
		}
	})
}

// aborted returns a channel that is closed if the current restart is aborted, or nil if no restart is in progress.
func (r *restarts) aborted() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.over
}

func (r *restarts) inProgress() bool { return r.aborted() != nil }
