package reasons

// Why a run, or the turn of a member, fails.
const (
	// An operator cancelled the run.
	Cancelled = "Cancelled"
	// A check that blocks the upgrade failed, or a member did not report its checks in time.
	PrerequisiteFailed = "PrerequisiteFailed"
	// The member could not prepare the new program beside the running one.
	PrepareFailed = "PrepareFailed"
	// The member has no disk space for the new program or for the archive.
	NoSpace = "NoSpace"
	// The server could not let its requests finish before the restart, in any attempt.
	DrainFailed = "DrainFailed"
	// The server could not be restarted, or its turn was interrupted too often.
	RestartFailed = "RestartFailed"
	// The new program was rolled back during its trial, and the previous one serves again.
	PutBack = "PutBack"
	// The new program cannot be rolled back, for example because it has changed the data.
	NoWayBack = "NoWayBack"
	// The member runs another program than that of the run, or its file was replaced by hand.
	WrongDigest = "WrongDigest"
	// The turn of a member did not end within MemberTimeout.
	MemberTimeout = "MemberTimeout"
	// The member was removed from the cluster during its turn.
	RemovedByTheCluster = "RemovedByTheCluster"
	// The archive is gone from the store, and no other member can supply it.
	ArchiveLost = "ArchiveLost"
	// A run that had ended came back with a restored backup of the record.
	RecordRestored = "RecordRestored"
	// A member of a fleet was lost while its new program was on trial.
	Vanished = "Vanished"
)
