package reasons

// Why a server refuses a command of the operator.
const (
	// Nothing is staged.
	NothingStaged = "NothingStaged"
	// The archive is still being staged.
	StillStaging = "StillStaging"
	// Another archive is staged.
	AlreadyStaged = "AlreadyStaged"
	// Another run is in progress.
	RunInProgress = "RunInProgress"
	// The run is being cancelled.
	Cancelling = "Cancelling"
	// The run has failed, so it cannot be started.
	RunFailed = "RunFailed"
	// The run has not failed, so there is nothing to retry.
	NotFailed = "NotFailed"
	// The command needs a run in progress, and this one is not.
	NotWorking = "NotWorking"
	// The run has only just begun, and has no plan yet.
	NotPlanned = "NotPlanned"
	// The plan that was named is no longer what a run would do.
	PlanChanged = "PlanChanged"
	// The cluster has two voters, so nobody can write while one restarts.
	TwoVoters = "TwoVoters"
	// There are more members than a run takes.
	TooManyMembers = "TooManyMembers"
	// The member to exclude does not exist.
	NoSuchMember = "NoSuchMember"
	// The member to exclude still answers.
	NotGone = "NotGone"
	// The member to exclude is in the middle of its turn.
	InItsTurn = "InItsTurn"
	// A member has an earlier version of the library, which cannot do what was asked.
	EarlierVersion = "EarlierVersion"
	// A member cannot read the record format that this one writes.
	RecordFormat = "RecordFormat"
	// The single-step upgrade was asked of a member of a cluster.
	LegacyInCluster = "LegacyInCluster"
	// The check to skip does not exist.
	CheckUnknown = "CheckUnknown"
	// The check cannot be skipped.
	CheckNotSkippable = "CheckNotSkippable"
	// Too many requests for checks are waiting.
	ChecksInProgress = "ChecksInProgress"
	// The checks did not run to their end.
	CheckUnfinished = "CheckUnfinished"
	// The record cannot be read or written.
	RecordUnavailable = "RecordUnavailable"
	// The application holds every connection of the pool that it shares with the fleet.
	PoolExhausted = "PoolExhausted"
	// The server does not take part in upgrades yet, or no longer.
	NotRunning = "NotRunning"
	// The server is about to stop or restart.
	ServerEnds = "ServerEnds"
)
