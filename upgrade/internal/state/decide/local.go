package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// Local holds the facts that only the local process knows, as opposed to those in the shared record. The engine's
// packages fill it in before each call of [Next].
type Local struct {
	// Addr is the address of this member's API.
	Addr string
	// Zone is this member's zone, or "" if it has none.
	Zone string

	LocalBinary   // the running and the previous binary
	LocalRelease  // the release that the run installs
	LocalTurn     // obstacles to this member's turn, and its failures
	LocalTransfer // the leadership transfer before its restart
	LocalRequest  // its request for permission to restart
	LocalTrial    // the trial after its restart
	LocalTimers   // the durations that timeouts are compared with
	LocalReplica  // its condition as a replica, outside fleets
	LocalFleet    // its condition as a member of a fleet

	// Restart is this member's state in a rolling restart. Only its timers are set outside the control loop.
	Restart LocalRestart
}

// LocalBinary describes the running binary, and the previous one that is kept for a rollback.
type LocalBinary struct {
	// Digest is the digest of the running binary.
	Digest string
	// Version is the version of the running binary.
	Version string
	// Previous is the version of the previous binary, or "" if none is known to be kept.
	Previous string
	// Rebuilt reports whether the previous binary is another build of the running version.
	Rebuilt bool
	// Irreversible reports whether the running binary has forbidden a rollback, because it migrates its data. It is
	// false in a fleet, which records a shared minimum version instead.
	Irreversible bool
	// CommitApplied reports whether the operator's recorded commit needs no step now: this process has deleted the
	// previous binary, and the Committed hook is not due to be called.
	CommitApplied bool
	// Committing reports whether the application's Committed hook is running.
	Committing bool
	// OldProcessRunning reports whether an old process is still running on this machine after a socket hand-over.
	OldProcessRunning bool
	// ServedBy is the version of such a process if it has the clients, because this one has stepped aside.
	ServedBy string
}

// LocalRelease describes this member's copy of the release that the run installs.
type LocalRelease struct {
	// VerifiedSums identifies the release that this member has verified and stored, as Run.Archive.Sums does. It is ""
	// if there is none.
	VerifiedSums string
	// ArchiveMissing reports whether the archive was missing from the local store when last needed, or was rejected.
	ArchiveMissing bool
	// FetchFailure explains why this member could not obtain the release. It is nil if nothing has failed.
	FetchFailure *runstate.Lack
	// Fetching reports whether the release is being fetched in the background.
	Fetching bool
	// StaleBlobs reports whether the archive store may contain files that the record no longer refers to.
	StaleBlobs bool
}

// LocalTurn describes what delays this member's turn, and how the turn has failed, if it has.
type LocalTurn struct {
	// NotReadyReason is the error text of the application's Ready hook, or "". The control loop calls the hook only
	// before preparing or draining, and then decides again.
	NotReadyReason string
	// Busy is the application's request to postpone the turn, as the report should show it. It is set only in the
	// control loop.
	Busy runstate.Busy
	// RestartError explains why this member's restart was aborted in this run. It is "" if it was not.
	RestartError string
	// RollbackReason explains why this run's binary was rolled back on this machine. It is "" if it was not.
	RollbackReason string

	// Returned reports whether this run is a rollback whose binary kept crashing here after its acceptance, and was
	// replaced by the newer one again.
	Returned bool
	// InstalledManually reports whether the running binary was installed manually during this run.
	InstalledManually bool
	// NeedsCleanup reports whether a turn may have left a drain, a prepared binary or an open journal entry behind.
	NeedsCleanup bool
	// RunEndedInJournal reports whether the journal shows that the recorded run has ended. If the record disagrees, it
	// was restored from a backup.
	RunEndedInJournal bool
}

// LocalTransfer describes this process's attempts to transfer leadership before it restarts.
type LocalTransfer struct {
	// TransferUnsupported reports whether the backend has answered that it does not support leadership transfers.
	TransferUnsupported bool
	// TransferAttempts is the number of attempts so far. It selects the next successor to try.
	TransferAttempts int
	// TransferError is the error text of the last attempt, or "" if there was no error.
	TransferError string
	// TransferRetryIn is the time left until the next attempt is allowed.
	TransferRetryIn time.Duration
}

// LocalRequest describes this process's request for permission to restart. The member drains its clients and writes a
// nonce to its turn, and the coordinator permits the restart by copying that nonce to Turn.Answer.
type LocalRequest struct {
	// Drained reports whether client requests have finished, and no new ones are admitted. A standalone server sets it
	// with the request, but drains only when it restarts.
	Drained bool
	// Nonce identifies the pending request. It is "" if there is none.
	Nonce string
	// RequestAge is the time since the pending request was sent.
	RequestAge time.Duration
	// LeaseExpired reports whether the request is older than RestartLease, so that its permission must not be used.
	LeaseExpired bool
	// UnansweredRequests is the number of consecutive requests that no coordinator answered in time.
	UnansweredRequests int
	// UnansweredNonce is the nonce of the last request that was not answered in time.
	UnansweredNonce string
	// RequestRetryIn is the time left until a new request may follow an unanswered one.
	RequestRetryIn time.Duration
}

// LocalTrial describes the trial of a newly installed binary.
type LocalTrial struct {
	// OnTrial reports whether the running binary has been neither accepted nor rolled back yet.
	OnTrial bool

	// Observed reports whether the running binary is accepted, and still observed.
	Observed bool
	// Rejoin is the health that this process has just observed, for its report. It is nil unless its turn is in the
	// rejoining state.
	Rejoin *runstate.Rejoin
	// SoakLeft is the time left until the binary has been healthy for MinHealthy, or 0 if it is not waiting for that.
	SoakLeft time.Duration
	// Analysis is the latest result of canary analysis, or nil if there is none.
	Analysis *tracking.Analysis
	// CannotRollBack explains why the running binary should be rolled back, but cannot be. It is "" otherwise.
	CannotRollBack string
	// Trial is the state of a trial that has outlived its turn. It is nil at all other times.
	Trial *Trial
}

// LocalTimers holds the durations that [Timers] has measured on this process's monotonic clock. Timeouts use these,
// because times in the record may come from another member's clock. The maps are keyed by member ID.
type LocalTimers struct {
	// Spent is the time that each turn has used since its budget was last written to the record.
	Spent map[string]time.Duration
	// InStateFor is how long each turn has been in its current state.
	InStateFor map[string]time.Duration
	// RequestedFor is how long each turn's restart request has been in the record.
	RequestedFor map[string]time.Duration
	// HealthyFor is how long each rejoining member has been continuously healthy.
	HealthyFor map[string]time.Duration
	// WrongBinaryFor is the time since a member in its turn was seen to have restarted with the wrong binary. Other
	// members have no entry.
	WrongBinaryFor map[string]time.Duration
	// AbsentFor is how long each fleet member that is restarting or catching up has missed its heartbeats.
	AbsentFor map[string]time.Duration
	// WaitedFor is how long the coordinator has waited for each member's checks. The key "" holds the age of the run's
	// own wait: at a gate, or for a fleet's staging to make progress.
	WaitedFor map[string]time.Duration
	// CoordinatedFor is how long this member has coordinated the run since the run was last paused.
	CoordinatedFor time.Duration
}

// LocalReplica describes this member as a replica and as the leader. It is not used in fleets.
type LocalReplica struct {
	// Standing is this member's condition, such as being stalled or damaged, as the report should show it.
	Standing runstate.Standing

	// Crashes counts the crashes of the running binary while it is observed.
	Crashes int
	// LeaderTrial is the state of this member's trial as the leader, or nil if it has none.
	LeaderTrial *tracking.Analysis
	// Diverged reports whether this member has rejected a log entry that an upgraded member has applied.
	Diverged bool
	// LostLeadership is the ID of the run in which this process lost leadership while requests were failing, or "".
	LostLeadership string
	// UnknownExits is as in runstate.Report.
	UnknownExits string
	// Snapshots reports whether the backend can take a snapshot on request.
	Snapshots bool
	// Snapshot is the outcome of the snapshot trial that this member has had in this run, or "".
	Snapshot SnapshotOutcome
	// MayCrashAgain reports whether the old binary has crashed in Apply, and has not caught up since.
	MayCrashAgain bool
	// Escaped reports whether the new binary was started for such crashes, and has applied the entry.
	Escaped bool

	// Unconfirmed explains, by member ID, why members that were just queried did not confirm their progress. See
	// Witnesses in [Rules].
	Unconfirmed map[string]string
	// Replies holds the process, version and condition of the members that were just queried.
	Replies map[string]runstate.Report
	// FailedLeaders lists the versions that have failed as the leader on this machine, or on those that were queried.
	FailedLeaders []string
}

// LocalFleet describes this member's condition in a fleet.
type LocalFleet struct {
	// Presence is the state that this member publishes to the fleet, as the report should show it.
	Presence runstate.Presence
	// ReadinessWaived reports whether the run skips the readiness check, and so includes members that are not ready.
	ReadinessWaived bool
	// ArchiveUnshared reports whether this member has yet to see the staged archive in the fleet's store.
	ArchiveUnshared bool
	// NeedsRollbackArchive reports whether this member needs the archive of the rollback target.
	NeedsRollbackArchive bool

	// CanCatchUp reports whether this member has everything that it needs to install the fleet's target, and may try
	// now.
	CanCatchUp bool
	// CatchingUp reports whether this member is working toward the fleet's target, and no attempt has failed yet.
	CatchingUp bool
	// BelowFloor reports whether this machine has accepted a later release than the fleet's target, so that catching up
	// is a rollback.
	BelowFloor bool
	// Withheld reports whether this member stays out of service until it has caught up.
	Withheld bool

	// IrreversibleUnshared reports whether the application has declared the running binary irreversible, and the
	// fleet's record does not show that yet.
	IrreversibleUnshared bool
	// Fallback is the version that a local rollback would restore, or "" if there is none.
	Fallback string
	// BarredVersion is the previous version if the journal records that it cannot read the data, and otherwise "".
	BarredVersion string
	// Outcomes is the journal's copy of the fleet's installations and rollbacks, which outlasts lost database commits.
	Outcomes []runstate.Outcome
}
