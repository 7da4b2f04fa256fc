package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Start begins the upgrade to the staged archive and returns the run's ID. The upgrade continues in the background;
// follow it with [Orchestrator.Status].
//
// Start first checks this member, and briefly runs the new binary to query its version. If a check fails or another
// member does not respond, Start changes nothing and returns a [*Refusal]. The other members run their checks before
// any member is changed, and a failure there fails the run.
//
// If the run is already in progress or has finished, Start returns its ID again, so a caller can retry after a lost
// response. opt.Forget excludes permanently removed members, even from a run in progress.
func (o *Orchestrator) Start(ctx context.Context, opt StartOptions) (string, error) {
	return o.requests.Start(ctx, opt)
}

// Retry repeats a failed upgrade or rollback as a new run, and returns its ID. Members that already run the target
// version are skipped, and the others are checked again first. Retry is refused for the same reasons as
// [Orchestrator.Start], and if a check fails on any member; the failed run then stays as it is. If the retry is already
// in progress or has finished, its ID is returned again.
//
// With opt.Forget, Retry may also be called during a run, which then stops waiting for those members. If one of them
// died during its turn, the run ends; call Retry again to continue without it.
func (o *Orchestrator) Retry(ctx context.Context, opt api.RetryOptions) (string, error) {
	return o.requests.Retry(ctx, opt)
}

// Pause suspends the upgrade or rollback in progress. Members that have begun their turn complete it, but no others
// begin until [Orchestrator.Resume]. Pause returns once the pause is stored in the shared record. Pausing a paused run
// succeeds.
func (o *Orchestrator) Pause(ctx context.Context, opt api.PauseOptions) error {
	return o.requests.Pause(ctx, opt)
}

// Resume continues a paused upgrade or rollback. Resuming a run that is not paused succeeds. Resume also overrides
// these automatic holds:
//
//   - If canary analysis has paused the run, the findings that were shown are accepted. Another finding raises
//     a new alarm.
//   - If the run is not paused but waits for a busy member, [Config.Busy] and long requests are ignored for the rest
//     of the run. The same holds for a rolling restart.
//   - If a rolling restart or drain holds a member that only fails its requests, that member is accepted.
//   - If a fleet is halted because its database has lost commits, the halt ends. A pause then stays in effect.
//   - If no run is in progress, the alarms of all releases end. A bake time that has raised one ends too. The
//     observation continues, so another crash or finding raises a new alarm. A damaged replica needs a repair instead.
func (o *Orchestrator) Resume(ctx context.Context, opt api.PauseOptions) error {
	return o.requests.Resume(ctx, opt)
}

// Unstage cancels the upgrade or rollback in progress. If there is none, it discards the staged or ended run, with its
// archive and unpacked files. It returns when that is complete on this member or, if this member's turn can no longer
// be stopped, once the cancellation is stored in the record. Repeating it within a minute succeeds.
//
// During a rolling restart, Unstage only cancels the restart and returns immediately. A member that is already
// restarting completes its turn. Set opt.Restart to the ID of the restart, so that a late or repeated call removes
// nothing; otherwise such a call also removes the result of an ended restart. A drain is cancelled in the same way, and
// its member returns to service. A rollback that makes progress beside a drain is cancelled first.
//
// If opt.SchemaUnchanged names a version, Unstage retracts that version's call of [Started.NoWayBack], so that older
// fleet members may serve again. This is refused (NotRetractable) after [Orchestrator.Commit] has finalized the
// version, and while a member serves with that version or a newer one.
func (o *Orchestrator) Unstage(ctx context.Context, opt api.UnstageOptions) error {
	return o.requests.Unstage(ctx, opt)
}

// Commit makes a finished upgrade or rollback final by deleting the previous binaries, after which no rollback is
// possible. It returns once the commit is stored in the shared record. Each member then deletes its previous binary, as
// soon as it is not being upgraded, and calls [Config.Committed]. A member that is down does so when it returns.
//
// Commit also works after the run was removed from the record, if all members respond and run the same version.
// Repeating it succeeds. It first ends the observation of the new binary, with any bake time, on every member.
//
// If Commit is refused, the error is a [*Refusal] with a reason such as:
//
//	NotFinished      members may still run different binaries, or a fleet's database has lost writes in a failover or restore
//	OldProcess       an old process is still running after a hand-over
//	NothingToCommit  no previous binary is kept
//	Baking           a member that could still roll back has not confirmed the end of its observation
func (o *Orchestrator) Commit(ctx context.Context, opt api.CommitOptions) error {
	return o.requests.Commit(ctx, opt)
}
