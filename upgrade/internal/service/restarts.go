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

// restarts knows whether a restart is under way. The application may shut its servers
// down as a part of one, and main must not end then.
type restarts struct {
	mu    sync.Mutex
	steps int           // that have begun, and were not undone
	over  chan struct{} // closed when the last of them is; nil while there is none

	stopServers func(context.Context) // App.StopServers
	serverEnded atomic.Bool           // a server of the application has returned
}

// track wraps the hooks of c that are steps of a restart.
func (r *restarts) track(c *upgrade.Config) {
	drain, stop, start, overlaps := c.Drain, c.Stop, c.Restart.Restart, c.Restart.Overlaps
	c.Drain = func(ctx context.Context) (func(), error) {
		end := r.begin()
		undo, err := drain(ctx)
		if err != nil {
			end()
			return nil, err
		}
		return func() {
			if undo != nil {
				undo()
			}
			end()
		}, nil
	}
	if stop != nil {
		c.Stop = func(ctx context.Context) error {
			r.begin() // never undone: a program is started after it, or Run returns
			return stop(ctx)
		}
	}
	c.Restart.Restart = func(ctx context.Context, path string) error {
		end := r.begin()
		err := start(linger.With(ctx, func(h *linger.Hooks) { h.StopServers, h.CloseIdle = r.stopServers, true }), path)
		switch {
		case err == nil, errors.Is(err, restart.ErrNotReacquired): // after that error the engine starts a program
		case overlaps && r.serverEnded.Load():
			err = fmt.Errorf("%w; %w: the application has shut its server down", err, restart.ErrNotReacquired)
		default:
			end()
		}
		return err
	}
}

func (r *restarts) begin() (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.steps++; r.over == nil {
		r.over = make(chan struct{})
	}
	return sync.OnceFunc(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.steps--; r.steps == 0 {
			close(r.over)
			r.over = nil
		}
	})
}

// aborted returns a channel that is closed when the restart that is under way has been
// called off, or nil if there is none.
func (r *restarts) aborted() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.over
}

func (r *restarts) inProgress() bool { return r.aborted() != nil }
