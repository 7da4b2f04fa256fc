package reasons

// Why a run waits, or a member has no turn yet.
const (
	// The new program is healthy, and has to stay so for MinHealthy.
	Soaking = "Soaking"
	// The restarted member has not caught up with the cluster yet.
	CatchingUp = "CatchingUp"
	// The readiness check of the new program does not pass yet.
	ReadyHookNotReady = "ReadyHookNotReady"
	// The restarted member cannot write its journal.
	JournalNotWritable = "JournalNotWritable"
	// The new program failed its trial, and the member is rolling back to the previous one.
	PuttingBack = "PuttingBack"
	// The member whose turn it is does not answer.
	NotBackYet = "NotBackYet"
	// The server is not ready at the start of its turn, so its program is not replaced yet.
	ServerNotReady = "ServerNotReady"
	// A member is still on trial with the program of an earlier run, and may restart by itself.
	OnTrial = "OnTrial"
	// The member leads, and restarts last, once another member leads.
	LeaderGoesLast = "LeaderGoesLast"
	// The leader could not transfer leadership to another voter.
	HandOverRefused = "HandOverRefused"
	// A member does not answer.
	MemberUnhealthy = "MemberUnhealthy"
	// Too few members would be up while one restarts.
	QuorumAtRisk = "QuorumAtRisk"
	// More members would be out of service than the run allows.
	TooManyDown = "TooManyDown"
	// A member of another zone is being upgraded.
	OtherZone = "OtherZone"
	// The member that answers lacks disk space or file descriptors.
	OutOfResources = "OutOfResources"
	// The record holds a state that a newer release wrote, and that this member does not know.
	UnknownState = "UnknownState"
	// The run is paused.
	Paused = "Paused"
	// It is the turn of another member.
	OtherInFlight = "OtherInFlight"
	// The run is being cancelled, so this member gets no turn.
	CancelPending = "CancelPending"
	// An operator has excluded this member from the run.
	Forgotten = "Forgotten"
	// The database of a fleet has lost commits, so nobody restarts.
	CommitsLost = "CommitsLost"
	// The fleet that this server is to join is that of another product.
	OtherFleet = "OtherFleet"
	// A member of a fleet is too old for the shared data.
	Outdated = "Outdated"
)
