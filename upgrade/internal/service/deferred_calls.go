package service

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/deferred"
)

// NewDeferredCalls returns the deferred calls of the calling goroutine.
func (s *Service) NewDeferredCalls() *deferred.Calls { return deferred.New(&s.log) }

// UseDeferredCalls makes a restart run calls, unless the application has a Stop hook. Call it before anything is added
// to the application's hooks and limits in c.
func (c *Config) UseDeferredCalls(calls *deferred.Calls) {
	hasStopHook := c.Upgrade.Stop != nil || (c.HandOver != nil && c.HandOver.Stop != nil)
	if !hasStopHook {
		c.Deferred = calls
		c.defaultStopTimeout = c.Upgrade.StopTimeout == 0
	}
}

// connectDeferredCalls arranges for the engine to run the deferred calls of main before a restart, and for the old
// process of a hand-over to run them at its end. shutdownRequest is the context of Run.
func (r *running) connectDeferredCalls(shutdownRequest context.Context) {
	c := r.c
	if !c.Deferred.Runnable() {
		c.Started.SetDeferredCalls(c.Deferred, nil)
		return
	}

	run := func(ctx context.Context) error {
		_ = shutdownRequest.Err() // takes note of a cancellation that is not the work of the deferred calls
		supervised := !c.Sockets.Exec().Alone()
		return r.runDeferredCalls(ctx, supervised)
	}
	if c.defaultStopTimeout {
		run = cutoff.ShortAfterHang(run)
	}
	c.Started.SetDeferredCalls(c.Deferred, r.answerDuring(run))

	c.afterHandOver = func(ctx context.Context) error {
		const supervised = false // the supervisor follows the new process
		return r.runDeferredCalls(ctx, supervised)
	}
}

// runDeferredCalls runs the deferred calls of main, and keeps them from harming the next binary.
func (r *running) runDeferredCalls(ctx context.Context, supervised bool) error {
	r.restarts.begin() // never undone: the calls may close the servers, and main cannot continue

	endProtection := r.c.control().ProtectSocketFiles()
	defer endProtection()

	if r.app.BeforeDeferred != nil {
		r.app.BeforeDeferred()
	}
	return r.c.Deferred.Run(ctx, supervised)
}
