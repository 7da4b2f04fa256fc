package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
)

// Healthy returns nil if this member should receive clients. Use it for a load balancer's health check; frequent calls
// share one call of [Config.Ready].
//
// It returns an error before [Orchestrator.Run] has begun, once the context of Run is done, and while the Ready hook
// fails. It returns a [*Refusal] for these reasons:
//
//	Drained     this member's Drain is in effect
//	Outdated    in a fleet: the binary is too old for the shared data
//	CatchingUp  outside a fleet: this process has not yet reached the state of a leader for the first time
func (o *Orchestrator) Healthy(ctx context.Context) error {
	if err := o.life.ShuttingDown(); err != nil {
		return err
	}
	if o.rolling.Drained() {
		return &Refusal{Kind: Conflict, Reason: reasons.Drained, Member: o.self, Message: o.self + " is drained",
			Remedy: "restart it, or return it to service with cancel"}
	}

	if o.fleet != nil {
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
