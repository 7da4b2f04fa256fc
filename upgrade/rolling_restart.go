package upgrade

import "context"

// Restart begins a rolling restart, and returns its ID. The members start their running binary again, one at a time
// and the leader last, for example to load a changed configuration file or a renewed certificate. Status.RollingRestart
// shows the progress, and Unstage cancels it.
//
// Each member waits for Config.Busy, and calls Startable, Drain, Stop and its restart method. It is done when a new
// process has been ready for MinHealthy. The first member that fails ends the restart. With a hand-over its old process
// takes over again; with any other method it stays as the failed start has left it.
//
// A restart changes neither the last run nor the history, the journal or the rollback target. While it is in progress,
// Stage, Start and Retry are refused (RestartInProgress), automatic updates wait, and Rollback cancels it.
//
// The error is a *Refusal, and nothing is changed, if
//
//	RunInProgress       a run is in progress; an archive that is only staged is no obstacle
//	RestartInProgress   another restart is in progress, or the same one has restarted a member already
//	OnTrial, Baking     a member is on trial, or in its bake time
//	WrongDigest         the file on a member's disk is not its running binary
//	EarlierVersion      a member does not support rolling restarts
//	PrerequisiteFailed  this member could not start again; the others check that in their turn
//
// and, as with Start, if a member does not answer or the cluster cannot spare one.
func (o *Orchestrator) Restart(ctx context.Context, opt RestartOptions) (string, error) {
	return o.rolling.Begin(ctx, runID(), opt)
}
