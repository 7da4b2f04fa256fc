package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
)

// Healthy returns nil if this member should receive clients. Use it for a load balancer's health check; frequent calls
// share one call of [Config.Ready].
//
// It returns an error before [Orchestrator.Run] has begun, once its context is done, and while the Ready hook fails. The
// error is a [*Refusal] with the reason Drained during this member's [Orchestrator.Drain], and Outdated if the binary is
// too old for the shared data of its fleet. In any other cluster, the reason is CatchingUp until this process has first
// reached the state of a leader.
func (o *Orchestrator) Healthy(ctx context.Context) error {
	if err := o.life.ShuttingDown(); err != nil {
		return err
	}
	if o.rolling.Drained() {
		return &Refusal{Kind: Conflict, Reason: reasons.Drained, Member: o.self, Message: o.self + " is drained",
			Remedy: "restart it, or return it to service with cancel"}
	}

	if o.fleet != nil {
		// An application that calls Healthy would notice that its binary is outdated, so no check needs to warn of that.
		o.started.Gate.Used.Store(true)
		if err := o.fleet.InService(); err != nil {
			return err
		}
	}
	if err := o.health.Ready(ctx); err != nil {
		return err
	}

	// Fleet members have no replica that could be behind.
	if o.fleet == nil && !o.health.CaughtUp(ctx, health.MaxAge) {
		return o.catchingUp()
	}
	return nil
}

// catchingUp returns the refusal of a member that has not reached the state of a leader since its start.
func (o *Orchestrator) catchingUp() *Refusal {
	return &Refusal{Kind: Unavailable, Reason: reasons.CatchingUp, Member: o.self,
		Message: o.self + " has not caught up with a leader since its start",
		Remedy:  "wait for its replay; if there is no leader, start the other members"}
}
