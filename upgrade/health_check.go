package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Healthy returns nil if this member should receive clients. Use it for a load balancer's health check; frequent calls
// share one call of [Config.Ready].
//
// It returns an error before [Orchestrator.Run] has begun, once the context of Run is done, and while the Ready hook
// fails. It returns a [*Refusal] for these reasons:
//
//	Drained     this member's Drain is in effect
//	Outdated    in a fleet: the binary is too old for the shared data
//	CatchingUp  outside a fleet: this process has not yet reached the state of a leader for the first time, or has
//	            failed to follow the log for ten seconds, as on a full disk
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
	if o.fleet != nil {
		return nil
	}
	if !o.health.CaughtUp(ctx, health.MaxAge) {
		return o.catchingUp()
	}
	if o.progress.StaysBehind() {
		return &Refusal{Kind: Unavailable, Reason: reasons.CatchingUp, Member: o.self,
			Message: o.self + " " + doesNotFollowLog, Remedy: o.remedyForLag()}
	}
	return nil
}

// catchingUp returns the refusal of a member that has not reached the state of a leader since its start.
func (o *Orchestrator) catchingUp() *Refusal {
	return &Refusal{Kind: Unavailable, Reason: reasons.CatchingUp, Member: o.self,
		Message: o.self + " has not caught up with a leader since its start",
		Remedy:  "wait for its replay; if there is no leader, start the other members"}
}

// doesNotFollowLog continues a sentence about a member for which isBehind holds.
const doesNotFollowLog = "does not store or apply the entries that the cluster has committed"

// remedyForLag returns what to do if this member does not follow the log.
func (o *Orchestrator) remedyForLag() string {
	return "check the log, the disk and the network of " + o.self
}

// isBehind reports whether this member fails to follow the log of another. During a run, its report has that instead.
func (o *Orchestrator) isBehind(ctx context.Context, v *decide.View) bool {
	follows := !v.Fleet && !v.Standalone() && !v.Leads()
	return follows && !decide.UnderWay(&v.Run) && o.progress.Behind(ctx)
}
