package upgrade

import (
	"context"
	"fmt"
	"sync"
)

// CatchUp updates this server to the version of its [Fleet] before the application starts, so that an outdated binary
// never touches the shared data. Call it once, after [Boot] and before you open the data. It returns nil if the
// application may start; then call [New] and [Orchestrator.Run] as usual. If c.Fleet is nil, it returns nil
// immediately. Packages httpserver and daemon have a CatchUp method that calls it.
//
// If the fleet runs a later version, CatchUp installs that version and restarts into it, so it does not return.
// Meanwhile the server counts as a member that is not ready, and the hooks Ready, Readable, Drain, Stop and Committed
// are not called. If serve is not nil, it runs in a goroutine and should serve the operator's commands until its
// context is done.
//
// If the update fails but this binary can still use the data, it restarts unchanged, and the next CatchUp returns nil.
//
// CatchUp waits until the deadline of ctx, or for a minute if there is none, but always completes a restart that has
// begun. It returns an error if the binary is still outdated by then, or if the database has not responded. The process
// should then exit. A binary that is on trial or in its bake time starts even without a response, because an exit would
// count as a crash.
func CatchUp(ctx context.Context, c Config, serve func(context.Context, *Orchestrator)) error {
	if c.Fleet == nil {
		return nil
	}

	// The application has not started, so none of its hooks can work yet.
	c.Ready = nil
	c.Readable = nil
	c.Drain = nil
	c.Stop = nil
	c.Committed = nil
	c.inCatchUp = true
	o, err := New(c)
	if err != nil {
		return err
	}

	// The engine runs, and joins the fleet, only if this server has to catch up.
	joined, err := o.fleet.BeforeStart(ctx, func(ctx context.Context) error {
		return o.runAndServe(ctx, serve)
	})
	if joined && err == nil {
		// This process has joined the fleet, but may use the data after all without a new binary. A process joins only
		// once, so the application needs a new process.
		err = c.restartUnchanged(context.WithoutCancel(ctx))
	}
	if err != nil {
		return fmt.Errorf("upgrade: catch up with the fleet: %w", err)
	}

	// The application opens its data next, which may hang. An automatic rollback in that time needs the restart method.
	c.Started.LeavesBy(c.Restart)
	return nil
}

// runAndServe calls Run and, for as long as that lasts, serve in a goroutine. serve may be nil.
func (o *Orchestrator) runAndServe(ctx context.Context, serve func(context.Context, *Orchestrator)) error {
	var serving sync.WaitGroup
	defer serving.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	if serve != nil {
		serving.Go(func() { serve(ctx, o) })
	}
	return o.Run(ctx)
}

// restartUnchanged starts the installed binary again. If it returns, it returns an error.
func (c *Config) restartUnchanged(ctx context.Context) error {
	if err := c.Restart.Restart(ctx, c.Started.Program.Path); err != nil {
		return err
	}
	return fmt.Errorf("this process is being replaced (%s), and must exit", c.Restart.Name)
}

// Outdated reports whether this binary is too old to use the data that its [Fleet] shares. A worker should call it
// before it takes a job; it is cheap, and safe for concurrent use. It becomes true within a heartbeat after
// [Orchestrator.Commit] or [Started.NoWayBack] rules this version out, and false again if that is undone.
//
// It is also true at startup until [Orchestrator.Run] has read the fleet's state. Unless the binary is newly installed,
// that wait ends after three seconds, or when a read fails. Outside a fleet it is always false.
//
// Packages httpserver and daemon refuse HTTP requests while it is true.
func (s *Started) Outdated() bool {
	gate := &s.ensureGuard().Gate
	gate.Used.Store(true)
	if closed := gate.Closed.Load(); closed != nil {
		return (*closed)()
	}
	return s.fleet != nil && s.fleet() != nil
}
