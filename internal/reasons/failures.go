package reasons

// Why a run fails. [failure]
const (
	// An operator cancelled the run. [failure, refusal]
	Cancelled = "Cancelled" // Run `status` to see each member's version.
	// A blocking check failed, or a member did not report its check results in time. [failure, refusal]
	// If a command was refused, repeat it. Some [checks](#checks) can be skipped.
	PrerequisiteFailed = "PrerequisiteFailed"
	// The member could not prepare the new binary next to the running one.
	PrepareFailed = "PrepareFailed"
	// The member has too little disk space for the new binary or the archive. [failure, member]
	NoSpace = "NoSpace"
	// Open requests did not finish before the restart.
	// Ending their requests also works. To prevent this, the application can
	// [close long-lived connections](lifecycle.md#long-lived-connections), use a [hand-over](hand-over.md),
	DrainFailed = "DrainFailed" // or raise both `restart.Config.DrainBound` and `DrainTimeout`.
	// The server could not be restarted, or its upgrade was interrupted too many times.
	RestartFailed = "RestartFailed"
	// The new version failed or crashed twice as the leader, or crashed in its first snapshot.
	// All members then roll back, if they can.
	LeaderFailed = "LeaderFailed"
	// The new binary was rolled back, in its trial or later in the run. The previous binary is serving again.
	// For the cause, see the member's log,
	PutBack = "PutBack" // or the binary's [last output](lifecycle.md#output-of-a-failed-version) in `status`.
	// The new binary cannot be rolled back, for example because it has migrated the data. [failure, refusal]
	// If the server is not responding,
	NoWayBack = "NoWayBack" // [replace its binary manually](../guides/runbook.md#a-server-fails-after-the-upgrade).
	// The member runs an unexpected binary, or the file was replaced manually.
	WrongDigest = "WrongDigest" // Retrying overwrites that binary; to keep it, do nothing.
	// The member did not finish its upgrade within `MemberTimeout`.
	MemberTimeout = "MemberTimeout"
	// The member was removed from the cluster while it was being upgraded.
	RemovedByTheCluster = "RemovedByTheCluster" // The run continues without that member.
	// The archive is missing from the member's store, and no other member can supply it. [failure, member]
	ArchiveLost = "ArchiveLost"
	// Restoring a backup brought back a run that had already ended.
	RecordRestored = "RecordRestored" // Then run `unstage`.
	// A fleet member disappeared before its new binary was accepted.
	Vanished = "Vanished" // Alternatively, run `rollback`.
)
