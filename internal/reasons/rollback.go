package reasons

// Rollback, commit and put-back. [refusal]
const (
	// The previous binary is missing. [failure, refusal]
	// If only some members lack the binary, you can run `rollback --forget MEMBER`. Otherwise you can
	NoPrevious = "NoPrevious" // [reinstall the old version](../guides/runbook.md#downgrade-without-a-previous-binary).
	// The previous binary is unreadable, or was modified after it was saved. [failure, refusal]
	PreviousChanged = "PreviousChanged"
	// The previous binary is identical to the running one. [failure, refusal]
	PreviousIsRunning = "PreviousIsRunning" // Alternatively, stay on this version.
	// The previous version cannot read the current data. [failure, refusal]
	DataNotReadable = "DataNotReadable" // Alternatively, run `rollback --restore-data` if the message offers it.
	// The member has no copy of the data that this rollback can restore. [failure, refusal]
	NoCopy = "NoCopy" // Roll back without `--restore-data`, or restore a backup.
	// The data is replicated, so a member cannot restore a local copy. [failure, refusal]
	DataReplicated = "DataReplicated" // Omit `--restore-data`, or restore a backup of the whole cluster.
	// The rollback target differs from the version that you specified.
	OtherTarget = "OtherTarget" // Check the target in `status`, and repeat the command.
	// The upgrade was committed, which deleted the previous binary.
	Committed = "Committed" // Install a newer release.
	// The run cannot be committed until every member has finished and accepted its new binary.
	NotFinished = "NotFinished" // Finish the upgrade or roll back, then run `commit`.
	// An old process still runs after a hand-over, which blocks `commit`; or it has ended with unfinished work.
	OldProcess = "OldProcess" // Wait for it, or send it SIGTERM. To avoid cut work, raise `Linger` or `MaxOld`.
	// No member has a previous binary, so there is nothing to commit.
	NothingToCommit = "NothingToCommit" // No action is needed.
	// `--schema-unchanged` does not apply: that migration is not the latest, is committed, or is in use by a member.
	NotRetractable = "NotRetractable" // See [a failed migration](../guides/runbook.md#a-failed-migration).
	// The application's `NoWayBack` call was refused: an operator declared this release `--schema-unchanged`.
	SchemaUnchanged = "SchemaUnchanged" // Abort the migration. Install a fixed release, or this one again.
	// `put-back` found neither a new binary on trial nor a previous binary at that path.
	NotOnTrial = "NotOnTrial" // Run `put-back` on the affected server's machine, with `--program` if needed.
	// `put-back` cannot determine which saved binary to restore.
	NotChosen = "NotChosen" // Specify the version with `--to`.
	// The data has already been restored from its copy.
	Restored = "Restored" // No action is needed. To roll back further, specify a version with `--to`.
	// `put-back` does not roll back an accepted binary while its server is responding.
	ServerAnswers = "ServerAnswers" // Run `rollback`. If the server crashes too often, stop it and repeat `put-back`.
	// The server is listening, but `put-back` could not query it.
	ServerNotAsked = "ServerNotAsked" // Pass `--endpoint`. If the server hangs, stop it and repeat `put-back`.
	// `put-back` lacks permission to change the server's files or to signal its process.
	NotPermitted = "NotPermitted" // Run it as the server's user, or with sudo.
)
