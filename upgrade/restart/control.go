package restart

import (
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/socketcontrol"
)

// A control implements socketcontrol.Control for one restart method.
type control struct {
	s     *Sockets
	drain drainTime
}

// A drainTime says when a restart method drains the clients.
type drainTime int

const (
	beforeRestart drainTime = iota // the engine calls Drain
	withinRestart                  // a hand-over with Release
	noDrain                        // any other hand-over
)

func (c control) Drains() bool                    { return c.drain != noDrain }
func (c control) DeclarePlainDrain()              { c.s.slow.plainDrain.Store(true) }
func (c control) Draining() <-chan struct{}       { return c.s.drainingChannel() }
func (c control) Closings() <-chan struct{}       { return c.s.closings }
func (c control) CutChildren() string             { return c.s.cutChildren() }
func (c control) DeferAccepting() <-chan struct{} { return c.s.deferAccepting() }
func (c control) HasStandby() bool                { return c.s.standby() != nil }
func (c control) StepAside(why string)            { c.s.stepAside(why) }
func (c control) WhyAside() string                { return c.s.whyAside() }
func (c control) ServesForSuccessor() bool        { return c.s.servesForSuccessor.Load() }
func (c control) ProtectSocketFiles() func()      { return c.s.protectSocketFiles() }

func (c control) AwaitSelfConnection(ctx context.Context) bool { return c.s.awaitSelfConnection(ctx) }

func (c control) AnnounceShutdown(ctx context.Context) func() { return c.s.announceShutdown(ctx) }

func (c control) StopServer(ctx context.Context, stop func(context.Context) error) error {
	return c.s.stopServer(ctx, stop)
}

func (c control) FilterRequests(admits socketcontrol.Filter) { c.s.filter.Store(&admits) }

func (c control) ServesHTTP() bool {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	return c.s.servesHTTP
}

func (c control) SlowRequests(p socketcontrol.Patience) (awaited string, until time.Time) {
	if c.drain == noDrain {
		return "", time.Time{}
	}

	plan := c.s.planSlowRequests(p)
	return describeSlowRequests(plan.await), plan.until
}

func (c control) CheckRequests(ctx context.Context, beforeShutdown bool) error {
	if c.drain == noDrain {
		return nil
	}

	c.s.awaitYoungRequests(ctx)
	if beforeShutdown || c.drain == withinRestart {
		if err := c.s.pauseForTrial(ctx); err != nil {
			return err
		}
	}
	return c.s.checkSlowRequests(ctx, beforeShutdown)
}

func (c control) HandOverObstacles(ctx context.Context) []error {
	if err := checkSecondProcess(ctx); err != nil {
		return []error{err}
	}
	return slices.Concat(c.s.socketWarnings(), trackingWarnings(ctx, false), c.s.lockWarnings(ctx))
}

func (c control) SetLimits(limits socketcontrol.Limits) error {
	config := *c.s.config()
	config.LameDuck = limits.LameDuck
	config.DrainBound = limits.DrainBound
	config.Quiet = limits.Quiet
	config.CloseAfter = limits.CloseAfter
	config.CutRequests = limits.CutRequests
	config.KeepChildren = limits.KeepChildren
	if err := config.complete(); err != nil {
		return err
	}

	c.s.c.Store(&config)
	return nil
}
