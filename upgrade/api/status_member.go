package api

import "time"

// StatusMember is the state of one server in a [Status], including its turn: its part in the current upgrade or
// rollback.
type StatusMember struct {
	// ID identifies the member in its cluster.
	ID string `json:"id"`
	// URL is the member's address.
	URL string `json:"url"`
	// Role is "leader", "voter", "non-voter", "single" for a standalone server, or "member" in a fleet.
	Role string `json:"role"`
	// Healthy reports whether the member responds. It may still serve no clients: see NotServing.
	Healthy bool `json:"healthy"`
	// Ill is the time since which the run has been waiting for this member because it is unhealthy, or nil if no such
	// time is recorded.
	Ill *time.Time `json:"unhealthy_since"`
	// Version is the version that the member runs, or "" if it has not reported one yet.
	Version string `json:"version"`
	// Holds reports whether the member has fetched and verified the staged archive.
	Holds bool `json:"holds"`
	// Program is the digest of the binary that the member runs.
	Program string `json:"digest"`
	// State is the member's progress in the run, as a [tracking.State] such as "pending" or "done".
	State string `json:"state"`
	// Since is the time at which the member entered State, while its turn is in progress.
	Since *time.Time `json:"since"`
	// Until is the next deadline of the member's turn, or of the wait for it while it is busy.
	Until *time.Time `json:"until"`
	// Took is how many seconds the member's upgrade or rollback took, once it is done.
	Took float64 `json:"took_seconds"`
	// Away is how many seconds the member was unreachable during its restart, once it is done.
	Away float64 `json:"away_seconds"`
	// Attempt counts the attempts at this member's turn.
	Attempt int `json:"attempt"`
	// Boot identifies the member's process, and changes at every restart.
	Boot string `json:"boot"`
	// NewBoot reports whether the member has restarted since its turn began.
	NewBoot bool `json:"boot_new"`
	// Reason is the machine-readable reason for the member's State, or for its wait.
	Reason *string `json:"reason"`
	// Message explains Reason in a sentence.
	Message *string `json:"message"`
	// Previous is the version of the binary that the member keeps for a rollback, if any.
	Previous *string `json:"previous"`

	// LibraryVersion is the version of this library in the binary that the member runs, such as "0.8.0". It is
	// "" if it is unknown.
	LibraryVersion string `json:"library_version,omitempty"`

	// Zone is the failure domain that the member reports, if any.
	Zone string `json:"zone,omitempty"`

	// NotServing is the reason why the member serves no clients, such as Outdated; "" if it does.
	// Healthy only means that the member responds.
	NotServing string `json:"not_serving,omitempty"`
	// NoWayBack reports that the member's binary has declared its upgrade irreversible.
	NoWayBack bool `json:"no_way_back,omitempty"`

	// Damaged is the reason why the member's replica may differ from the others; it is normally empty. Upgrades do not
	// transfer leadership to a damaged member until an operator has repaired it and run "upgrade repaired" there.
	Damaged string `json:"damaged,omitempty"`
	// Restore is "ok" if the member's process has restored a raft snapshot, and "failed" if its state machine has
	// returned an error for one. It is "" otherwise, and during a run.
	Restore string `json:"snapshot_restore,omitempty"`

	// BadTLSFiles reports that the member does not accept its TLS files as they are now, and so refuses to restart. It
	// is known for the files that the library loads, and is false during a run.
	BadTLSFiles bool `json:"bad_tls_files,omitempty"`

	// Turn holds the timestamps of the member's part in this run. It is nil before that begins and, with more than
	// 1,000 members, also after it ends.
	Turn *StatusTurn `json:"turn,omitempty"`

	// ProgramPath is the path of the member's binary, or "" if it has not reported one. Only callers that may run
	// upgrades receive it.
	ProgramPath string `json:"program_path,omitempty"`

	// Output holds the last output lines, or the panic, of the binary that failed on this member in this run. It may
	// contain secrets, so only callers that may run upgrades receive it.
	Output []string `json:"output,omitempty"`

	// Expected is the version that the last run installed, if the member runs a different one (drift). It is empty
	// during a run, and for a member that does not respond.
	Expected string `json:"expected_version,omitempty"`
	// ExpectedFailed reports that Expected was rolled back on the member's machine, automatically or by put-back.
	ExpectedFailed bool `json:"expected_failed,omitempty"`
	// Behind is the reason why a fleet member has not updated to the fleet's target version automatically.
	Behind string `json:"behind,omitempty"`
	// Duplicate reports that several running servers of a fleet have this ID. The other fields describe only one of
	// them.
	Duplicate bool `json:"duplicate,omitempty"`

	// PutBackAt is the time at which the member rolls back unless its new binary has become healthy. It is set while
	// the binary is on trial, or about to be.
	PutBackAt *time.Time `json:"put_back_at,omitempty"`

	// OnTrial reports that the member's new binary is not yet accepted, although its turn has ended. The member
	// completes the trial independently, and no member gets a turn until then.
	OnTrial bool `json:"on_trial,omitempty"`

	// AtPath is [AtPathOther] or [AtPathNone] if the running binary was replaced or deleted on disk, so that a restart
	// would not run it. It is empty otherwise, during a run, and if the state is unknown.
	AtPath string `json:"at_path,omitempty"`

	// Silent is the reason why an unhealthy member does not respond, as seen by the member that produced the status.
	Silent string `json:"no_answer,omitempty"`
	// Certificate is the expiry time of the member's TLS certificate, if its renewal is overdue.
	Certificate *time.Time `json:"certificate_until,omitempty"`

	// Revoked lists the keys that signed the Previous release, if the member would now refuse that release because it
	// no longer trusts them.
	Revoked []string `json:"previous_revoked,omitempty"`

	// Data describes the member's application data, if the library keeps copies of it. It is nil during a run.
	Data *StatusData `json:"data,omitempty"`
	// DataObstacle is set if the Previous binary is known not to start with the data as they are.
	DataObstacle *DataObstacle `json:"data_obstacle,omitempty"`

	// Bake is set while the member monitors its new version after an upgrade, or if the version failed in that period.
	// It is nil during a run.
	Bake *StatusBake `json:"bake,omitempty"`

	// Observation is set while the member observes its new version after accepting it, which includes any bake time.
	// During a run, it is set only after a crash, and has no Until. Its Alarm is never set: see [Status.Alarms].
	Observation *StatusBake `json:"observation,omitempty"`
	// Old lists the old processes that still run on the member's machine after a socket hand-over, oldest first.
	Old []OldProcess `json:"old_processes,omitempty"`

	// Packaged reports that the member has PRODUCT_NO_UPGRADE set and is in no fleet: see [RestartOptions.Installed].
	Packaged bool `json:"packaged,omitempty"`

	// CommittingSince is set while the member's Committed hook is running. The member begins no upgrade or restart then.
	CommittingSince *time.Time `json:"committing_since,omitempty"`
}

// An OldProcess is a server process that has handed its sockets to a new process, and is still running. Its counts of
// unfinished work may be a few seconds old, and are zero in [OldStandby].
type OldProcess struct {
	// PID is the process ID.
	PID int `json:"pid"`
	// Version is the version that the process runs.
	Version string `json:"version"`
	// State is [OldStandby], [OldFinishing] or [OldStopping].
	State string `json:"state"`
	// Since is the time of the hand-over.
	Since time.Time `json:"since"`
	// Until is the time at which unfinished work will be aborted. It is set only in OldFinishing.
	Until time.Time `json:"until,omitzero"`

	// Connections is the number of client connections that are still open.
	Connections int `json:"connections"`
	// Jobs is the number of unfinished jobs that were reported with restart.Sockets.Request.
	Jobs int `json:"jobs"`
	// InStop reports that the process is waiting for the application's stop functions.
	InStop bool `json:"in_stop"`

	// Accepting reports that a process in OldStandby has the clients, because the new one has stepped aside.
	Accepting bool `json:"accepting,omitempty"`
	// Because says why, and continues a sentence about the new process, such as "is not ready yet". It is empty if the
	// status comes from the old process itself.
	Because string `json:"because,omitempty"`
}

// These are the values of [OldProcess.State].
const (
	OldStandby   = "standby"   // takes over again if the new process fails its trial
	OldFinishing = "finishing" // finishes its work, and accepts no more
	OldStopping  = "stopping"  // exits within seconds, and aborts unfinished work
)

// StatusTurn holds the timestamps of one member's upgrade or rollback. Steps that it has not reached are zero. The
// times come from the clocks of different members.
type StatusTurn struct {
	// Began is the time at which the member began to prepare its new binary.
	Began time.Time `json:"began_at"`
	// Left is the time at which the member went down to restart.
	Left time.Time `json:"left_at,omitzero"`
	// Back is the time at which the member returned with its new binary on trial.
	Back time.Time `json:"back_at,omitzero"`
	// Ended is the time at which the new binary was accepted, or the turn failed.
	Ended time.Time `json:"ended_at,omitzero"`
}

// StatusBake describes one member's bake time: a period after an upgrade in which the new version is still rolled back
// if it keeps crashing or stays unhealthy.
type StatusBake struct {
	// Version is the version that is being monitored.
	Version string `json:"version"`
	// Until is the earliest time at which the bake time ends, or zero once it is over.
	Until time.Time `json:"until,omitzero"`
	// Crashes is the number of crashes in the bake time so far.
	Crashes int `json:"crashes"`
	// Alarm describes a failure in the bake time and the action taken, or is "" if there was none.
	Alarm string `json:"alarm,omitempty"`
	// Returned reports that a rollback had restored Version, and that the member has returned to the newer binary.
	Returned bool `json:"returned,omitempty"`
	// NoRollback reports that Version is not rolled back automatically, for example because of the data.
	NoRollback bool `json:"no_rollback,omitempty"`
}

// These are the values of [StatusMember.AtPath], for a member whose running binary is no longer installed.
const (
	AtPathOther = "other" // a different binary is at its path
	AtPathNone  = "none"  // no file is at its path
)
