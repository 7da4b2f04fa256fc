package api

import "github.com/leaderlast/leaderlast/internal/reasons"

// These are the reasons for a failed or cancelled run that callers commonly handle. Compare them with
// [StatusRun.Reason], or with the Reason of a [tracking.Ending].
//
// Reasons are never renamed, but later versions may add some, so keep a default case. docs/reference/reasons.md lists
// all of them, and packages archive and httpapi have the constants for their own errors.
const (
	ReasonCancelled    = reasons.Cancelled    // an operator cancelled the run
	ReasonPutBack      = reasons.PutBack      // the new binary failed, and its member has rolled back
	ReasonLeaderFailed = reasons.LeaderFailed // the new version failed as the leader, or in its first snapshot
	ReasonNoWayBack    = reasons.NoWayBack    // the new binary failed, and cannot be rolled back

	ReasonDrainFailed   = reasons.DrainFailed   // requests did not finish, so the member kept its binary
	ReasonRestartFailed = reasons.RestartFailed // a member could not be restarted
	ReasonMemberTimeout = reasons.MemberTimeout // a member did not finish within MemberTimeout

	// ReasonPrerequisiteFailed means that a blocking check failed. A [Refusal] with this reason has the failed Checks.
	ReasonPrerequisiteFailed = reasons.PrerequisiteFailed
)

// These are the reasons for a refused request that callers commonly handle. Compare them with [Refusal.Reason].
const (
	ReasonNothingStaged = reasons.NothingStaged // there is no archive to start
	ReasonAlreadyStaged = reasons.AlreadyStaged // another archive is staged
	ReasonRunInProgress = reasons.RunInProgress // another upgrade or rollback is in progress
	ReasonPlanChanged   = reasons.PlanChanged   // StartOptions.Plan is out of date
	ReasonDrainPending  = reasons.DrainPending  // the member may not be stopped yet; repeat the request

	ReasonNoPrevious      = reasons.NoPrevious      // there is no previous binary to roll back to
	ReasonDataNotReadable = reasons.DataNotReadable // the previous version cannot read the data, as after NoWayBack
	ReasonCommitted       = reasons.Committed       // a commit has deleted the previous binary
	ReasonNothingToCommit = reasons.NothingToCommit // no member has a previous binary
)

// These are the reasons for a wait that an operator may have to end. Compare them with the Reason of [Status.Waiting],
// or of a [Notice] of the type "upgrade.waiting". See also [ReasonOutOfResources].
const (
	ReasonMemberBusy     = reasons.MemberBusy     // the Busy hook or a long request delays a member, up to BusyTimeout
	ReasonServerNotReady = reasons.ServerNotReady // a member fails its Ready hook, so its upgrade cannot begin
	ReasonCommitsLost    = reasons.CommitsLost    // the fleet's database has lost commits; verify the run, and resume

	// These two can also be the reason of a failed run, or of a [Refusal].
	ReasonMemberUnhealthy = reasons.MemberUnhealthy // a member is not responding
	ReasonQuorumAtRisk    = reasons.QuorumAtRisk    // a restart would leave too few members available
)
