package upgrade

import (
	"context"
	"fmt"
	"sync"
)

// CatchUp keeps an old binary off the data of its fleet. Call it once, after Boot and before the application opens
// those data. It reads the fleet's state, and returns nil if the application may start; without c.Fleet it does so at
// once. Then call New and Run as usual. Packages httpserver and daemon have a method for this.
//
// If the fleet runs a later version, CatchUp installs that and restarts into it, so it does not return. Meanwhile this
// server is a member that is not ready, and Ready, Readable, Drain, Stop and Committed of c are not called. serve may be
// nil. Otherwise it is called in a goroutine, and should answer the operator's commands until its context is done.
//
// If that fails, and the binary can still use the data, it restarts unchanged, and the next CatchUp returns nil.
//
// CatchUp waits until the deadline of ctx, or for a minute if there is none; a restart that has begun is completed.
// It returns an error if the binary is still outdated then, or if the database has not answered. Exit in that case. A
// binary that is on trial or in its bake time starts without an answer, since an exit would count as a crash.
func CatchUp(ctx context.Context, c Config, serve func(context.Context, *Orchestrator)) error {
	if c.Fleet == nil {
		return nil
	}
	c.Ready, c.Readable, c.Drain, c.Stop, c.Committed, c.inCatchUp = nil, nil, nil, nil, nil, true
	o, err := New(c)
	if err != nil {
		return err
	}
	joined, err := o.fleet.BeforeStart(ctx, func(ctx context.Context) error {
		var serving sync.WaitGroup
		defer serving.Wait()
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		if serve != nil {
			serving.Go(func() { serve(ctx, o) })
		}
		return o.Run(ctx)
	})
	if joined && err == nil { // a process joins its fleet only once
		if err = c.Restart.Restart(context.WithoutCancel(ctx), c.Started.Program.Path); err == nil {
			err = fmt.Errorf("this process is being replaced (%s), and must exit", c.Restart.Name)
		}
	}
	if err != nil {
		return fmt.Errorf("upgrade: catch up with the fleet: %w", err)
	}
	c.Started.LeavesBy(c.Restart)
	return nil
}

// Outdated reports whether this binary must leave the data of its fleet alone. A worker calls it before it takes a
// job; it is cheap, and safe for concurrent use. It becomes true within a heartbeat of a commit or NoWayBack that
// rules this version out, and false again if that is undone.
//
// It is also true until Run has heard from the fleet, for at most three seconds unless the binary is newly installed.
// Outside a fleet it is always false.
func (s *Started) Outdated() bool {
	gate := &s.ensureGuard().Gate
	gate.Used.Store(true)
	if closed := gate.Closed.Load(); closed != nil {
		return (*closed)()
	}
	return s.fleet != nil && s.fleet() != nil
}
