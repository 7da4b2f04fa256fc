package upgrade

import "context"

// Status returns the upgrade state of the whole cluster: the current or last run, each member's version and health, and
// the possible next actions. Every member returns the same status, except for:
//
//   - ObservedAt, ObservedBy, Restart, ProgramPath and Dir;
//   - the reasons why other members do not respond, and their certificates;
//   - Waiting, if this member lacks resources or its control loop is stalled;
//   - Until, which is not stored in the record and may differ by a few seconds.
//
// If the cluster has no quorum, or a fleet's database is unreachable, Status returns within three seconds with a
// [*Refusal] of kind [Unavailable]. With that error it returns what this member knows, marked as Stale.
func (o *Orchestrator) Status(ctx context.Context) (Status, error) {
	return o.requests.Status(ctx)
}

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
	return o.requests.Healthy(ctx)
}

// Installed reports whether this member already runs the binary of the staged release, or has completed the current
// rollback. It returns a [*Refusal] if nothing is staged.
func (o internalOperations) Installed(ctx context.Context) (bool, error) {
	return o.requests.Installed(ctx)
}
