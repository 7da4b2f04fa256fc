package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Rollback starts a run that returns all members to the previous version, and returns the run's ID. As in an upgrade,
// the members restart one at a time or in waves, the leader last, and each restored binary is on trial. Members that
// already run the target are skipped, and a staged archive is removed.
//
// The target, which Status.Rollback shows, is the last version that ran on all members before the current one. Releases
// that failed, were cancelled or are only staged do not count. A release that was rolled back, or that is newer than
// the running one, is a target only if opt.To names it. In a fleet, a member that lacks the target's binary installs it
// from its archive.
//
// With opt.Now, an upgrade in progress is cancelled first. The rollback starts automatically, under the returned ID,
// when that upgrade has ended with any result. The request is stored in the record, so neither the caller nor this
// process has to keep running. Repeating it changes nothing.
//
// The restored binaries are observed, and an alarm may hold the run: see docs/reference/rollbacks.md. To reverse a held
// rollback, set opt.To to the version that it was leaving. Rollback cancels the held run first, and then returns the
// members to that version. The held run stays cancelled even if a member refuses to return.
//
// If there is a target, a rolling restart is cancelled before the members are checked. Rollback waits up to 40 seconds
// for a member that is restarting.
//
// A member that has been granted an [Orchestrator.Drain] counts as down, and is left out until it returns. If the
// others cannot roll back without it, the refusal is Drained. You then have a minute after that member's return to
// repeat the rollback, before another drain may begin.
//
// [Orchestrator.PlanRollback] previews the request.
//
// # Refusals
//
// Rollback changes nothing and returns a [*Refusal] for the same reasons as [Orchestrator.Start], and for these:
//
//	NoPrevious         no previous binary is kept
//	PreviousIsRunning  the kept binary is the running one
//	PreviousChanged    the kept binary was modified
//	DataNotReadable    the previous binary cannot read the data (Started.NoWayBack, Config.Readable)
//	Committed          the upgrade was committed
//	OtherTarget        the target differs from opt.To, or is a newer version and opt.To is empty
//	EarlierVersion     the previous binary was built with a library older than 0.7.0
//	NoCopy             opt.RestoreData is set, but there is no data copy for the previous binary
//	DataReplicated     opt.RestoreData is set in a raft cluster
//
// Every member is checked first, and the refusal names the member that cannot roll back. List it in opt.Forget to
// proceed without it. A member whose library is older than 0.7.0 is always left out.
//
// # Repeated calls
//
// If the rollback is in progress, or has finished and is not committed, Rollback returns its ID again, unless opt.To
// names an older version that is still kept. If it has failed, Rollback continues it, like [Orchestrator.Retry]. A
// repeated call also rolls back any member that now runs a different version, such as an excluded member that has
// returned.
func (o *Orchestrator) Rollback(ctx context.Context, opt api.RollbackOptions) (string, error) {
	return o.requests.Rollback(ctx, opt)
}

// PlanRollback previews [Orchestrator.Rollback] without changing anything. It takes the same steps up to the write to
// the record, including the checks of all members, and returns the same refusals. Only if a rolling restart would have
// to be cancelled first, the members are not checked.
func (o *Orchestrator) PlanRollback(ctx context.Context, opt api.RollbackOptions) (api.RollbackPlan, error) {
	return o.requests.PlanRollback(ctx, opt)
}
