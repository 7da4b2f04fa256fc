package reasons

// Why a run or a member waits. [wait]
const (
	// The new binary is on trial, and is accepted after `MinHealthy`, or when canary analysis has enough evidence.
	Soaking = "Soaking"
	// The last voter keeps its binary during the [trial of the new leader](cluster-trials.md#the-leaders-trial).
	LeaderOnTrial = "LeaderOnTrial"
	// A member answers, but has stopped applying the log or cannot confirm that it does. [failure, wait]
	NoProgress = "NoProgress" // If the release is the cause, roll back.
	// The restarted member has not caught up with the cluster yet. [refusal, wait]
	CatchingUp = "CatchingUp" // If this persists, check the member's log, and that there is a leader.
	// The new binary does not pass its readiness check yet.
	ReadyHookNotReady = "ReadyHookNotReady" // If this persists, fix the reported error.
	// The restarted member cannot write its local upgrade state (the journal).
	JournalNotWritable = "JournalNotWritable"
	// The new binary failed after the restart, and the member is rolling back.
	PuttingBack = "PuttingBack" // The run then fails with `PutBack`.
	// The member waits for the application to stop, for up to `StopTimeout`. The new binary has not started yet.
	Stopping = "Stopping"
	// The member being upgraded is not responding.
	// If this persists, check the member's log. If the new binary hangs,
	NotBackYet = "NotBackYet" // run [`put-back`](../guides/runbook.md#the-new-version-hangs) on that machine.
	// The member fails its readiness check, so its upgrade cannot begin.
	ServerNotReady = "ServerNotReady" // The run then continues.
	// The application or a long request delays the turn, for up to `BusyTimeout`. Other members go first. [wait, member]
	MemberBusy = "MemberBusy" // To stop waiting, run `resume`.
	// The member's `Committed` hook is still running, so its upgrade, restart or drain cannot begin.
	Committing = "Committing" // If the hook hangs, restart the server through its supervisor.
	// A member has not yet accepted the binary from an earlier run, and may still roll back and restart.
	OnTrial = "OnTrial"
	// The member is the leader. It restarts last, after a leadership transfer. [wait, member]
	LeaderGoesLast = "LeaderGoesLast"
	// The leader could not transfer leadership to another voter.
	HandOverRefused = "HandOverRefused" // The leader keeps trying.
	// A member is not responding. [wait, failure, refusal]
	// If the member is permanently lost, run `retry --forget MEMBER`,
	MemberUnhealthy = "MemberUnhealthy" // or add `--forget MEMBER` to the refused command.
	// Restarting a member would leave too few members available. [wait, failure, refusal]
	// To accept downtime instead, add `--allow-outage` to the refused command or to `retry`.
	QuorumAtRisk = "QuorumAtRisk" // A waiting run accepts it only as `retry --forget MEMBER --allow-outage`.
	// More members would be out of service than `--max-down` allows. [wait, failure, refusal]
	TooManyDown = "TooManyDown" // Alternatively, start a new run with a larger `--max-down`.
	// A member in another zone is being upgraded. [wait, failure]
	OtherZone = "OtherZone"
	// The member that reports this status is out of disk space or file descriptors.
	OutOfResources = "OutOfResources" // The member keeps trying.
	// A newer release wrote an upgrade state that this member does not recognize.
	UnknownState = "UnknownState" // If the run is stuck, install that release on this member manually.
	// The rolling restart leaves the time of `--stagger` before the next member.
	Staggering = "Staggering"
	// The member is [drained](drain.md), and counts as down until it has restarted. [wait, member, refusal]
	Drained = "Drained" // Reboot its machine, or return it to service with `cancel`.
	// After its restart or reboot, the member only fails or hangs on routes that it served before, so no other follows.
	RequestsFail = "RequestsFail" // A new release or a rollback also goes ahead; `resume` accepts the member.
	// A drained member has not returned within `MemberTimeout`, and blocks other drains, restarts and upgrades.
	DrainOverdue = "DrainOverdue" // If it is not going to stop or return, run `cancel`.
	// A drained member was evicted or removed before it returned, so no other member is drained. [wait, refusal]
	DrainLost = "DrainLost" // If it is permanently lost, run `cancel`.
	// The run is paused. [member]
	Paused = "Paused" // Run `resume`.
	// Another member is being upgraded. [wait, member]
	OtherInFlight = "OtherInFlight"
	// The run is being cancelled, so this member will not be upgraded. [member]
	CancelPending = "CancelPending" // Wait.
	// An operator excluded this member from the run with `--forget`. [member]
	Forgotten = "Forgotten" // No action is needed.
	// The fleet's database lost committed transactions, so all upgrades are halted.
	CommitsLost = "CommitsLost" // `status` shows both. Then run `resume`.
	// The server tried to join a fleet that belongs to another product. [refusal]
	OtherFleet = "OtherFleet" // Give each product its own `sqlcluster.Config.Name`.
	// The member's version is too old for the fleet's shared schema, so it is out of service. [member, refusal]
	Outdated = "Outdated"
)
