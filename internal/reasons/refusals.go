package reasons

// Why a server refuses a command. [refusal]
const (
	// No archive is staged.
	NothingStaged = "NothingStaged" // Stage an archive.
	// The archive is still being staged.
	StillStaging = "StillStaging" // Wait until the status is `staged`.
	// Another archive is staged.
	AlreadyStaged = "AlreadyStaged" // Install it with `start`, or remove it with `unstage`.
	// Another run is in progress.
	RunInProgress = "RunInProgress" // Wait, or stop it with `cancel` or `rollback --now`.
	// A rolling restart or a drain is in progress.
	RestartInProgress = "RestartInProgress" // Wait, or stop it with `cancel`.
	// The member may not be stopped yet. The message says what its [drain](drain.md) waits for.
	DrainPending = "DrainPending" // Repeat the request; the command `drain` does that itself.
	// `restart --installed` was requested in a fleet, or for a member without `PRODUCT_NO_UPGRADE`.
	NotPackaged = "NotPackaged" // Install a signed archive, or see [packages](packages.md).
	// `restart --installed` has found an older version at the server's path.
	Downgrade = "Downgrade" // If that is intended, add `--allow-downgrade`.
	// The run is being cancelled.
	Cancelling = "Cancelling" // Wait for the cancellation to finish.
	// The run has failed, so it cannot be started.
	RunFailed = "RunFailed" // Run `retry`, or `unstage` and stage the archive again.
	// The run has not failed, so there is nothing to retry.
	NotFailed = "NotFailed" // Check `status`.
	// The command requires a run in progress, and there is none.
	NotWorking = "NotWorking" // Check `status`.
	// The run has just started, and has no plan yet.
	NotPlanned = "NotPlanned" // Try again.
	// The plan that you specified is out of date.
	PlanChanged = "PlanChanged" // Run `plan` again, and start the new plan.
	// The cluster has two voters, so it loses quorum while one restarts.
	TwoVoters = "TwoVoters" // Add a voter, or accept the downtime with `--allow-outage`.
	// The number of members exceeds the limit for one run.
	TooManyMembers = "TooManyMembers" // Split them into several fleets: see [the limits](waves.md#limits).
	// The member to exclude does not exist.
	NoSuchMember = "NoSuchMember" // Use a member ID that `status` shows.
	// The member to exclude is still responding.
	NotGone = "NotGone" // Omit `--forget` for that member.
	// The member to exclude is being upgraded.
	InItsTurn = "InItsTurn" // Wait for its upgrade to end, or run `cancel`.
	// A member, release or rollback target was built with a version of this library that is too old.
	EarlierVersion = "EarlierVersion" // First install the version that the message names.
	// Another member cannot read the format in which this member writes the record.
	// Install this release on that member manually.
	RecordFormat = "RecordFormat" // If it already runs this release, check that it serves `Config.PeerPath`.
	// The single-step upgrade request is not supported in a cluster.
	LegacyInCluster = "LegacyInCluster" // Stage the archive, then run `start`.
	// The check to skip does not exist.
	CheckUnknown = "CheckUnknown" // Use a name from the [list of checks](#checks).
	// The check cannot be skipped.
	CheckNotSkippable = "CheckNotSkippable" // Fix the problem that the check reports.
	// Too many check requests are queued.
	ChecksInProgress = "ChecksInProgress" // Try again.
	// The checks did not complete.
	CheckUnfinished = "CheckUnfinished" // Try again. If this persists, check the member's log.
	// The shared upgrade state (the record) cannot be read or written.
	RecordUnavailable = "RecordUnavailable" // Check the member's log. In a cluster, check that there is a quorum.
	// The member reaches fewer than a majority of the voters, so its status may be outdated.
	NoQuorum = "NoQuorum" // [Start the stopped members](../guides/runbook.md#most-members-are-down), or fix the network.
	// The application is using every connection of the database pool that it shares with the fleet. [notice]
	PoolExhausted = "PoolExhausted" // Give the fleet [its own pool](fleet-database.md#a-shared-connection-pool).
	// The server's upgrade engine has not started yet, has stopped, or hangs. [wait, refusal]
	// This is needed only if the engine hangs; `put-back` is an alternative. If the server was starting or stopping,
	// try again. If the engine never starts, check that the application calls `Orchestrator.Run`.
	NotRunning = "NotRunning"
	// The server is about to stop or restart.
	ServerEnds = "ServerEnds" // Try again after the restart, or use another member.
)
