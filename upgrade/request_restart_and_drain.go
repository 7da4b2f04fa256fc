package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/requests"
)

// Restart begins a rolling restart and returns its ID. The members restart their current binary one at a time, the
// leader last, for example to load a changed configuration file or a renewed certificate. Status.RollingRestart shows
// the progress, and [Orchestrator.Unstage] cancels it.
//
// With opt.Installed, the members start the binary that a package has put at their path instead.
//
// Each member waits for [Config.Busy], and then calls Startable, Drain, Stop and its restart method. It is done when
// the new process has been ready for MinHealthy, unless that only fails on a route that the old one served. The member
// is then held, until a fix, a rollback, its own restart or [Orchestrator.Resume]. The first member that fails ends the
// restart. With a hand-over, its old process takes over again; with any other method, it stays as the failed start left
// it.
//
// A restart does not change the last run, the history or the rollback target. While it is in progress,
// Stage, Start and Retry are refused (RestartInProgress), automatic updates wait, and Rollback cancels it.
//
// Restart changes nothing and returns a [*Refusal] if a member does not respond, if the cluster cannot spare a member,
// or for these reasons:
//
//	RunInProgress       an upgrade or rollback is in progress; a staged archive does not count
//	RestartInProgress   another restart is in progress, or the same one has already restarted a member
//	OnTrial, Baking     a member is on trial, or in its bake time without a Startable hook
//	WrongDigest         the file on a member's disk is not its running binary, and opt.Installed is not set
//	NotPackaged         with opt.Installed: this is a fleet, or a member lacks PRODUCT_NO_UPGRADE
//	Downgrade           with opt.Installed: this member's file is older; DataNotReadable if it cannot use the data
//	EarlierVersion      a member does not support rolling restarts, or an option
//	PrerequisiteFailed  a member could not start again; one that answers too slowly checks that in its turn
func (o *Orchestrator) Restart(ctx context.Context, opt api.RestartOptions) (string, error) {
	return o.rolling.Begin(ctx, requests.NewRunID(), opt)
}

// Drain asks for permission to stop a member, for example to reboot its machine. It returns nil once the other members
// can spare that one, it is drained, and the record reserves its absence. Until then it returns a [*Refusal] with the
// reason DrainPending, which says what it waits for: call Drain again, about once a second. Any other refusal is final.
//
// A drained member has waited for [Config.Busy], fails [Orchestrator.Healthy], and does not lead. It keeps serving
// until it is stopped, and neither its Drain nor its Stop hook is called.
//
// Only a call of Drain makes the reservation. If the caller stops asking, the member returns to service after 30
// seconds, or at once with opt.Withdraw. The reservation ends when the member was asked to stop or its machine has
// booted, and the new process is done as in [Orchestrator.Restart]; or with [Orchestrator.Unstage]. Neither time nor a
// crash ends it. Status.RollingRestart shows it. Meanwhile other drains
// wait, upgrades and restarts are refused, and [Orchestrator.Rollback] counts the member as down.
//
// The final refusals include:
//
//	TwoVoters, QuorumAtRisk   the member cannot be spared, and opt.AllowOutage is not set
//	EarlierVersion            a member does not support drains
//	PrerequisiteFailed        the member could not start again
//	RestartFailed, Cancelled  a drain or restart has ended so while the caller waited; see opt.Follows
//	DrainLost                 another drained member was evicted before it returned
func (o *Orchestrator) Drain(ctx context.Context, opt api.DrainOptions) error {
	return o.rolling.Drain(ctx, requests.NewRunID(), opt)
}
