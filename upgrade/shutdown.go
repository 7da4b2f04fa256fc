package upgrade

import (
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
)

const (
	// parkBound is ample for Run to end the step that it is at.
	parkBound = 5 * time.Second
	// hookGrace is ample for a hook to return whose time is up.
	hookGrace = time.Second
)

// server is how this one leaves, for a program that is put back from within.
func (o *Orchestrator) server() *guard.Server {
	become := o.c.Restart.Become
	if o.c.Restart.InPlace {
		become = o.c.Restart.Restart
	}
	var back guard.Back
	if o.own != nil { // the guard holds the files meanwhile
		back = backBy(func(Program) Replacer { return o.own })
	}
	return &guard.Server{
		Back: back,
		Log:  o.c.Logger, Leave: func() { close(o.leaves) }, Parks: o.parks, Drain: o.lastDrain, Stop: o.lastStop,
		Stops: o.c.Stop != nil, Dead: func(why error) { o.dead <- why }, Become: become,
	}
}

// parks waits until Run takes no more part, and reports whether it does not: it may
// hang.
func (o *Orchestrator) parks() bool {
	t := time.NewTimer(parkBound)
	defer t.Stop()
	select {
	case <-o.parked:
	case <-o.life.Ended():
	case <-t.C:
		return false
	}
	return true
}

// park is the end of Run's part: until ctx is done, or the host has to end.
func (o *Orchestrator) park(ctx context.Context) error {
	select {
	case <-o.leaves:
	default:
		return nil
	}
	close(o.parked)
	select {
	case err := <-o.dead:
		return err
	case <-ctx.Done():
		return nil
	}
}

// lastDrain makes the clients leave, if the host has said how. undo lets them in
// again; it is never nil.
func (o *Orchestrator) lastDrain(ctx context.Context) (undo func()) {
	if o.c.Drain == nil {
		return func() {}
	}
	undo, err := within(ctx, o.c.DrainTimeout, "requests did not end", o.c.Drain)
	if err != nil {
		o.c.Logger.Warn("let the clients finish before the restart", "error", err)
	}
	if undo == nil {
		return func() {}
	}
	return undo
}

// lastStop stops the host, if that has said how.
func (o *Orchestrator) lastStop(ctx context.Context) {
	if o.c.Stop == nil {
		return
	}
	if _, err := within(ctx, o.c.StopTimeout, "not done", func(ctx context.Context) (struct{}, error) { return struct{}{}, o.c.Stop(ctx) }); err != nil {
		o.c.Logger.Warn("stop before the restart", "error", err)
	}
}

// within returns what f does, or, a moment after its time is up, without it.
func within[T any](ctx context.Context, limit time.Duration, late string, f func(context.Context) (T, error)) (result T, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%s within %v", late, limit))
	defer cancel()
	type outcome struct {
		result T
		err    error
	}
	done := make(chan outcome, 1)
	go func() {
		var out outcome
		defer func() { done <- out }() // also if the goroutine ends in f
		out.result, out.err = f(ctx)
	}()
	select {
	case out := <-done:
		return out.result, out.err
	case <-ctx.Done():
	}
	t := time.NewTimer(hookGrace)
	defer t.Stop()
	select {
	case out := <-done:
		return out.result, out.err
	case <-t.C:
		return result, context.Cause(ctx)
	}
}
