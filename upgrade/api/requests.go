package api

import (
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
)

// StageOptions are the options for staging, which uploads an archive and distributes it to all members.
type StageOptions struct {
	// By names the operator who makes the request, for the status and history.
	By string
	// Size is the expected size of the archive in bytes, or -1 if it is unknown.
	Size int64
	// Digest is the expected digest of the archive, or "" if it is unknown.
	Digest archive.Digest
	// Skip lists the IDs of checks whose failure is ignored, both now and in the upgrade to this archive.
	Skip []string
	// Forget lists the IDs of permanently removed members, which neither staging nor the upgrade waits for.
	Forget []string

	// Replace is the run ID of a staged archive that this one replaces. It requires Digest. Nothing is replaced if that
	// run has started in the meantime, or if a different one is staged.
	Replace string

	// FetchByWave completes staging once the archive is in the fleet's shared store. The members then fetch it during
	// the upgrade, wave by wave: see [tracking.Rollout]. It is ignored unless all members support it.
	FetchByWave bool

	// Note holds details about the request for the history, such as the operator's reason.
	Note tracking.Note
}

// Staged is the result of staging an archive, which distributes it to the members without installing it.
type Staged struct {
	// Run is the ID of the upgrade that will install the archive.
	Run string
	// Release describes the contents of the archive.
	Release archive.Release
	// Already reports that the same archive was staged before, so the upload was not stored again.
	Already bool

	// FetchByWave reports that the members will fetch the archive only during the upgrade.
	FetchByWave bool `json:",omitempty"`

	// Stored reports that a fleet has not staged the archive but only stored it, for members that catch up or roll
	// back. Run is then empty.
	Stored bool `json:",omitempty"`
}

// StartOptions are the options for starting the upgrade to the staged archive.
type StartOptions struct {
	// By names the operator who makes the request, for the status and history.
	By string
	// Plan is the ID of a [PlanReport] that the operator has reviewed. If it is set and the plan has changed, the start
	// is refused.
	Plan string
	// Skip lists the IDs of checks whose failure is ignored.
	Skip []string

	// AllowOutage proceeds even if a restart interrupts service. In a cluster of two voters, for example, writes fail
	// while either one restarts.
	AllowOutage bool

	// Forget lists the IDs of permanently removed members, which are excluded and not waited for.
	Forget []string
	// PauseAfter pauses the run once this many members have been upgraded. Zero means never.
	PauseAfter int

	// BakeTime is how long the members monitor the new version after the upgrade. The default is the server's
	// Config.BakeTime. A negative value disables the monitoring.
	BakeTime time.Duration

	// Rollout sets how many members upgrade concurrently, and how many may fail. Unset fields default to the server's
	// Config.Rollout.
	Rollout tracking.Rollout

	// Note holds details about the request for the history. If it has no Reason, the run keeps the reason that the same
	// caller gave with the upload.
	Note tracking.Note
}

// RetryOptions are the options for retrying a failed upgrade or rollback. The retry keeps the failed run's waves and
// limits.
type RetryOptions struct {
	// By names the operator who makes the request, for the status and history.
	By string
	// Skip lists the IDs of checks whose failure is ignored.
	Skip []string

	// Forget lists the IDs of permanently removed members, which are excluded and not waited for.
	Forget []string
	// AllowOutage proceeds even if a restart interrupts service. In a cluster of two voters, for example, writes fail
	// while either one restarts.
	AllowOutage bool

	// Note holds details about the request for the history, such as the operator's reason.
	Note tracking.Note
}

// PauseOptions are the options for pausing or resuming an upgrade or rollback.
type PauseOptions struct {
	// By names the operator who makes the request, for the status and history.
	By string
}

// UnstageOptions are the options for cancelling a run or discarding a staged archive.
type UnstageOptions struct {
	// By names the operator who makes the request, for the status and history.
	By string

	// SchemaUnchanged names a version that has declared itself irreversible (NoWayBack) in a fleet, and asserts that
	// its migration changed nothing. Older members then serve again. An upgrade to that version is cancelled; any other
	// run is unaffected.
	SchemaUnchanged string

	// Restart is the ID of a rolling restart. If it is set, only that restart is cancelled, and nothing is removed.
	Restart string

	// Note holds details about the request for the history, such as the operator's reason.
	Note tracking.Note
}

// RollbackOptions are the options for rolling all members back to the previous version.
type RollbackOptions struct {
	// By names the operator who makes the request, for the status and history.
	By string
	// Skip lists the IDs of checks whose failure is ignored.
	Skip []string

	// Forget lists the IDs of members to exclude: permanently removed members, which are not waited for, or members
	// that respond but cannot roll back. The latter keep their version and count toward the quorum.
	Forget []string
	// AllowOutage proceeds even if a restart interrupts service. In a cluster of two voters, for example, writes fail
	// while either one restarts.
	AllowOutage bool

	// To is the version that the caller expects to roll back to, or "" for any. If the target differs, the rollback is
	// refused, unless To is listed in [StatusRollback.ByName].
	To string

	// Now first cancels an upgrade in progress. The rollback inherits that upgrade's AllowOutage and its excluded
	// members.
	Now bool

	// RestoreData replaces each member's data with the copy that was made for the previous binary. The newer data is
	// set aside, and kept until a commit.
	RestoreData bool

	// Rollout sets how many members roll back concurrently, as in [StartOptions.Rollout]. With Now, unset fields
	// default to those of the cancelled upgrade.
	Rollout tracking.Rollout

	// Note holds details about the request for the history, such as the operator's reason.
	Note tracking.Note
}

// CommitOptions are the options for a commit, which makes an upgrade final by deleting the previous binaries.
type CommitOptions struct {
	// By names the operator who makes the request, for the status and history.
	By string
}

// RestartOptions are the options for a rolling restart, which restarts members and installs nothing.
type RestartOptions struct {
	// By names the operator who makes the request, for the status and history.
	By string
	// Members lists the IDs of up to 200 members to restart. If it is empty, all members restart.
	Members []string
	// Skip lists the IDs of checks to skip, such as "busy" or "next-start".
	Skip []string

	// AllowOutage restarts members even if the cluster has no quorum without them, as with two voters.
	AllowOutage bool

	// Note holds details about the request for the history, such as the operator's reason.
	Note tracking.Note

	// Installed starts the binary that something else, such as a package, has put at each member's path. No signature
	// is checked, so each member must have PRODUCT_NO_UPGRADE set. Members that already run their file are skipped.
	Installed bool
	// AllowDowngrade lets Installed start an older version.
	AllowDowngrade bool

	// Follows, if set, is the ID of the last restart that the caller has seen, or "none". If the record has another,
	// the request is refused with RestartInProgress, so a caller that has waited cannot overlook a failure.
	Follows string

	// Stagger is the time to leave between one member and the next, for example to let caches warm. It counts against
	// no time limit, and delays neither a cancellation nor a rollback.
	Stagger time.Duration
}

// DrainOptions are the options for a drain, which takes one member out of service so that someone else can stop it.
type DrainOptions struct {
	// By names the operator who makes the request, for the status.
	By string
	// Note holds details about the request, such as the operator's reason.
	Note tracking.Note

	// Member is the ID of the member to drain. It is required over HTTP. An Orchestrator defaults to its own member.
	Member string
	// Skip lists the IDs of checks to skip, such as "busy" or "next-start".
	Skip []string
	// AllowOutage drains a member that the others cannot spare, such as a standalone server or one of two voters.
	AllowOutage bool

	// Follows is the ID of the restart or drain that had already ended when the caller began to wait, or "none". The
	// failure or cancellation of any other one refuses the request. If Follows is empty, any from the last minute does.
	Follows string

	// Withdraw gives up the member's drain, unless its absence is already reserved. It does nothing if there is none.
	Withdraw bool
}
