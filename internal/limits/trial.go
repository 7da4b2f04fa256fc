package limits

import "time"

// The defaults of the fields of upgrade.Config with these names.
const (
	DefaultMinHealthy    = 10 * time.Second // how long a new binary must stay healthy; also the shortest trial of a leader
	DefaultMemberTimeout = time.Hour        // limit for a member's whole turn
	DefaultStartTime     = time.Minute      // an exit within this time is a failed start
	DefaultStartLimit    = 3                // failed starts in a trial, or crashes in the observation, that cause a rollback
)

// MemberHealthyFactor is how many times MinHealthy the default MemberTimeout is at least, so that a long trial fits
// into a turn.
const MemberHealthyFactor = 3

// ShortensTrials reports whether minHealthy also limits the trials of canary and leader, as tests and demos need. Only
// a value below the default does, so asking for a longer trial never gives a shorter one.
func ShortensTrials(minHealthy time.Duration) bool { return minHealthy < DefaultMinHealthy }

// The deadline of a trial, at which an unhealthy binary is rolled back.
const (
	// ConfirmTimeout defaults to MemberTimeout/ConfirmDivisor, and to at least ConfirmHealthyFactor times MinHealthy.
	ConfirmDivisor, ConfirmHealthyFactor = 2, 2

	// If neither timeout is set, a server that starts quickly is rolled back sooner: after ConfirmStartFactor times the
	// previous binary's startup time, but not before MinConfirm plus MinHealthy.
	ConfirmStartFactor, MinConfirm = 10, 2 * time.Minute

	// The watchdog allows ConfirmTimeout/WatchdogMarginDivisor more, within these bounds, so that the server can act first.
	WatchdogMarginDivisor, MinWatchdogMargin, MaxWatchdogMargin = 4, 5 * time.Second, time.Minute

	// Stopping an unhealthy binary counts as its failure after OverdueFactor times the previous binary's startup time,
	// but not before MinOverdue.
	OverdueFactor, MinOverdue = 3, 30 * time.Second

	// RecordStalledAfter is how long the record may go unread before the trial's clock pauses, since a store may block
	// rather than fail. It exceeds ReadyTimeout, because a slow Ready hook is the binary's own fault.
	RecordStalledAfter = 10 * time.Second

	MaxContactTimeout = 30 * time.Second // at most, until an unread record counts as unreachable; longer than an election
	ReadyTimeout      = 5 * time.Second  // limit for one call of the Ready hook
	StillStartingFor  = time.Minute      // how long one call of StillStarting counts; the application repeats it
)

// ServerDownAfter is how long a local command waits for a server that has neither a process nor a restart ahead.
const ServerDownAfter = 30 * time.Second

// How far the analysis can prolong a trial, including the leader's.
const (
	MaxTrial       = 10 * time.Minute // with doubts, and for the canary of an automatic run
	MaxTrafficWait = time.Minute      // while waiting for requests; also how long a canary is judged by them
	WaitPerSuccess = 2 * time.Second  // of that wait, for each recent success or open stream of the previous binary
	ServedRoutes   = 3                // routes with a success that end that wait; fewer do if they have BusyShare
	ReserveDivisor = 5                // one part in this many of a timeout is reserved for accepting the binary
)

// WithoutReserve returns how much of timeout a trial may spend on collecting evidence. The rest is reserved for
// accepting the binary before the timeout expires.
func WithoutReserve(timeout time.Duration) time.Duration { return timeout - timeout/ReserveDivisor }

// The trial of the first leader with the new binary. It lasts from MinHealthy to MaxTrial.
const (
	MinLeaderSeconds      = 2 // seconds of traffic to judge, however short MinHealthy is
	LeaderWarmUpDivisor   = 2 // a new leader may warm up for one part in this many of the trial's limit
	MaxLeaderCrashes      = 2 // crashes as the leader at which a machine rolls back; one may be bad luck
	MaxLeaderCrashesInRun = 2 // crashes of all upgraded leaders together at which a run fails
	MaxLeadershipReturns  = 2 // how often leadership may come back to the member that gave it up for the trial
	FailingFollowersOneIn = 4 // a leader returns leadership if one follower in this many fails totally on a route

	LeaderHangTimeout  = 15 * time.Second // how long a leader may take to apply what it has committed
	LeaderVerdictWait  = 5 * time.Second  // how long failing followers wait for the verdict on a leader that fails too
	LeaderRecoveryTime = 30 * time.Second // how long a leader must lead without an outage before that outage is over
	LeaderReportWait   = 2 * time.Second  // how long an old voter that leads again waits for the deposed leader's report
)

// The checks of a replica.
const (
	SyncTimeout       = 2 * time.Second  // how long a member may take to show that it still applies the log
	ChecksumTries     = 3                // attempts to compare the checksums of replicas
	ChecksumTimeout   = time.Minute      // limit for each of those attempts
	RollbackCheckTime = 10 * time.Second // limit for the whole comparison in a rollback
	ChecksumWitnesses = 2                // members that must agree on another checksum; a single one may be wrong itself
	MaxSnapshotDelay  = 10 * time.Minute // how long snapshots are refused in one stage of a run; see decide.View.TrialStage
	SnapshotTimeout   = 2 * time.Minute  // how long the snapshot trial waits for its snapshot
)
