package api

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// StatusSchema identifies the version of the JSON format of [Status]. Within one version, keys may be added but are
// never renamed or removed.
const StatusSchema = "leaderlast.status/1"

// Status is the upgrade state of a cluster: the current or last run (upgrade or rollback), the members, and the
// possible next actions.
type Status struct {
	// Schema is the version of this document's format: see [StatusSchema].
	Schema string `json:"schema"`
	// ObservedAt is the time at which the status was collected.
	ObservedAt time.Time `json:"observed_at"`
	// ObservedBy is the ID of the responding member.
	ObservedBy string `json:"observed_by"`
	// Stale reports that the cluster did not respond, so that the status comes from this member's own copy. Display
	// such a status, but never act on it. An Orchestrator and a client return it together with an error, and Waiting
	// then has the cause: NoQuorum or RecordUnavailable.
	Stale bool `json:"stale"`
	// Revision is the revision of the shared upgrade state.
	Revision uint64 `json:"revision"`
	// Product is the product name of the responding member.
	Product string `json:"product"`
	// Status is the state of the run: "none", "staging", "staged", "working", "finished" or "failed".
	Status string `json:"status"`
	// Phase refines Status: "replicating", "paused", "handing-off", "cancelling" or "untouched". It is nil if none
	// applies.
	Phase *string `json:"phase"`
	// FinalState describes the run's result in words, once it has ended.
	FinalState *string `json:"final_state"`
	// Run describes the current or last upgrade or rollback. It is nil if there is none.
	Run *StatusRun `json:"run"`
	// Leader identifies the member that coordinates upgrades, or is nil if none is recorded.
	Leader *StatusLeader `json:"leader"`
	// Progress counts the members that have completed the run.
	Progress Progress `json:"progress"`

	// Versions maps each running version to the number of members that run it.
	Versions map[string]int `json:"versions"`
	// Waiting describes what the run is waiting for, or is nil if it is not waiting.
	Waiting *tracking.Waiting `json:"waiting"`
	// Paused describes the pause of the run, or is nil if it is not paused.
	Paused *StatusPaused `json:"paused"`
	// Members holds the state of each member.
	Members []StatusMember `json:"members"`
	// Transcript holds the newest lines of the run's event log.
	Transcript StatusTranscript `json:"transcript"`
	// Actions lists the commands that apply in this state, such as "start" or "rollback".
	Actions []string `json:"actions"`
	// Unsigned reports whether the responding member accepts unsigned archives.
	Unsigned bool `json:"unsigned_allowed"`
	// Restart describes how the responding member's last restart affected its clients.
	Restart *RestartReport `json:"restart,omitempty"`

	// ProgramPath is the path of the responding member's binary.
	ProgramPath string `json:"program_path,omitempty"`

	// Disabled is the reason why the responding member refuses upgrades, or "" if it accepts them.
	Disabled string `json:"upgrades_disabled,omitempty"`

	// MaxArchive is the size in bytes of the largest archive that the responding member accepts.
	MaxArchive int64 `json:"max_archive,omitempty"`

	// StopTimeout is the responding member's limit for its Stop hook, if that exceeds the default. The member may be
	// unreachable while it stops.
	StopTimeout time.Duration `json:"stop_timeout_ns,omitempty"`

	// Left estimates the run's remaining time, without pauses and waits. It is 0 if no run is in progress.
	Left time.Duration `json:"left_ns,omitempty"`

	// Rollback describes what a rollback would do now.
	Rollback *StatusRollback `json:"rollback,omitempty"`

	// Feed is the state of automatic updates, or nil if the responding member has no release feed.
	Feed *StatusFeed `json:"feed,omitempty"`

	// Fleet is the state of a fleet of replicas that share a database. It is nil in other clusters.
	Fleet *StatusFleet `json:"fleet,omitempty"`

	// Waves describes the batches in which the members upgrade. It is nil unless a run with a [tracking.Rollout] has
	// begun.
	Waves *Waves `json:"waves,omitempty"`

	// Analysis is the comparison of the new binary's traffic with that of the previous one. It is nil until a member
	// has made one.
	Analysis *StatusAnalysis `json:"analysis,omitempty"`

	// Alarms lists the alarms that are raised and not overruled.
	Alarms []Alarm `json:"alarms,omitempty"`
	// RolledBack is the version that was rolled back automatically after its trial, although the run has not failed. It
	// is cleared by a commit, by unstage, and when another release is staged.
	RolledBack string `json:"rolled_back,omitempty"`
	// RollingRestart is the rolling restart in progress, or else the latest one since the last run. It is nil if there
	// is none.
	RollingRestart *tracking.Restart `json:"rolling_restart,omitempty"`

	// Startable reports whether the responding member has a Startable hook, which tests that it could start again.
	Startable bool `json:"startable_hook,omitempty"`
	// HandOver reports whether the responding member restarts by a socket hand-over in which the old process takes over
	// again if the new one fails.
	HandOver bool `json:"hand_over,omitempty"`

	// Dir is the upgrade directory of the reporting member, if that is packaged. It records NoWayBack there.
	Dir string `json:"upgrade_dir,omitempty"`

	// Situation is what this status means, and what to do next. The HTTP API adds it for each caller, so it is nil in
	// the status of an Orchestrator.
	Situation *Situation `json:"situation,omitempty"`
}

// An Alarm is a problem with a running release or a replica that needs an operator's attention.
type Alarm struct {
	// Source is "canary" for crashes and worse service, "bake" for a failure in the bake time, or "damage" for a
	// damaged replica.
	Source string `json:"source"`
	// Version is the version that has raised the alarm, or that the damaged member runs.
	Version string `json:"version"`
	// Member is the ID of the affected member. It is empty for the source "canary", which counts all members.
	Member string `json:"member,omitempty"`
	// Text describes the problem.
	Text string `json:"text"`
}

// StatusAnalysis is the result of an upgrade's canary analysis, which compares each new binary's responses and resource
// use with those of the previous binary.
type StatusAnalysis struct {
	// Evidence is the comparison from one member: one that failed or is degraded, or else one whose comparison is
	// in progress, or else the first that has a result.
	Evidence tracking.Analysis `json:"evidence"`

	// Alarm describes the problem while at least a quarter of the members compared so far are degraded: they do worse
	// with the new binary, but not badly enough for a rollback.
	Alarm string `json:"alarm,omitempty"`
	// Held reports that the run is paused because of Alarm, until the alarm clears or an operator resumes.
	Held bool `json:"held,omitempty"`

	// Degraded lists the first 200 members whose new binary currently performs worse than the previous one.
	Degraded []string `json:"degraded,omitempty"`
	// Deferred lists the members that the analysis has rolled back, and that get a second attempt in this run.
	Deferred []string `json:"deferred,omitempty"`
}

// StatusFleet is the state of a fleet, a set of replicas that share a database, that persists from one run to the next.
type StatusFleet struct {
	// Target is the version to which members that join late update, or "" if there is none.
	Target string `json:"target"`
	// Oldest is the oldest version that can still use the shared data, or "" if any can.
	Oldest string `json:"oldest"`
	// MinAvailable is the number of members that must serve while another one restarts.
	MinAvailable int `json:"min_available"`
	// CatchingUp lists the members that are currently updating to Target.
	CatchingUp []string `json:"catching_up"`

	// Migration is the version whose irreversible migration (NoWayBack) keeps older members out of service while no
	// newer member serves. If the migration has failed, see [UnstageOptions.SchemaUnchanged].
	Migration string `json:"migration,omitempty"`

	// LostRollback is a release that was rolled back, although the database no longer shows that, for example after a
	// failover or a restore. Repeat the rollback before you finalize the upgrade with the commit command.
	LostRollback string `json:"lost_rollback,omitempty"`
}

// StatusRollback describes what a rollback would do, judging by the binaries that the members run and keep. Files and
// data are checked only when the rollback is requested. A member in neither Members nor Cannot already runs the target,
// is excluded, or has not reported its version.
type StatusRollback struct {
	// To is the version that a rollback would restore, or "" if no rollback is possible.
	To string `json:"to"`
	// Members lists the members that would roll back.
	Members []string `json:"members"`
	// Cannot lists the members that cannot roll back. The rollback is refused unless [RollbackOptions.Forget] excludes
	// them.
	Cannot []string `json:"cannot"`

	// Further reports that a rollback has already finished, and that To is an even older version. To restore it, name
	// it in [RollbackOptions.To]; otherwise the request counts as a repetition of the finished rollback.
	Further bool `json:"further,omitempty"`

	// Forward reports that To is newer than the running version. A rollback installs it only if [RollbackOptions.To]
	// names it, and neither the commands nor the status page suggest that.
	Forward bool `json:"forward,omitempty"`

	// ByName lists other kept versions, such as one that was rolled back. A rollback restores one of them only if
	// [RollbackOptions.To] names it.
	ByName []string `json:"by_name,omitempty"`
	// Incomplete lists the versions in ByName that some member cannot restore, so that it would have to be excluded.
	Incomplete []string `json:"incomplete,omitempty"`

	// FailedBefore lists the versions in To and ByName that have failed a trial on some member. A rollback to one of
	// them must skip the check "failed-before", unless it restores the data.
	FailedBefore []string `json:"failed_before,omitempty"`

	// LastGood is the kept version that ran before a release which was replaced under its alarm, or "".
	LastGood string `json:"last_good,omitempty"`

	// Unhealthy is the last version that was replaced under its alarm, or "". It may still be the default target.
	Unhealthy string `json:"unhealthy,omitempty"`
}

// StatusRun describes the current or last run, an upgrade or rollback of all members, in a [Status].
type StatusRun struct {
	// ID identifies the run.
	ID string `json:"id"`
	// Kind is "upgrade" or "rollback".
	Kind string `json:"kind"`
	// Plan is the ID of the plan with which the run started: see [PlanReport.ID].
	Plan string `json:"plan"`
	// From is the version before the run.
	From string `json:"from"`
	// To is the version that the run installs.
	To string `json:"to"`
	// Archive is the digest of the release archive.
	Archive string `json:"archive_digest"`
	// ArchiveSize is the size of the release archive in bytes.
	ArchiveSize int64 `json:"archive_size"`
	// SignedBy identifies the keys that signed the archive.
	SignedBy []string `json:"signed_by"`
	// Unsigned reports that the archive was accepted without a signature.
	Unsigned bool `json:"unsigned"`
	// Expires is the time from which no run may start with this archive, if there is one.
	Expires *time.Time `json:"expires,omitempty"`
	// Overrides lists the IDs of the checks that are skipped in this run.
	Overrides []string `json:"overrides"`
	// AllowOutage reports that the operator has accepted an interruption of service while a member restarts.
	AllowOutage bool `json:"allow_outage"`
	// Forgotten lists the members that are excluded from the run, and not waited for.
	Forgotten []string `json:"forgotten"`
	// RetryOf is the ID of the failed run that this one retries, if any.
	RetryOf *string `json:"retry_of"`
	// RollbackOf is the ID of the run that this rollback undoes, if any.
	RollbackOf *string `json:"rollback_of"`
	// BackTo is the version that a rollback would restore now, or nil if there is none.
	BackTo *string `json:"back_to,omitempty"`
	// NoRollback explains why the previous version cannot follow the log, if the run has found that. No member then rolls
	// back automatically, and a manual rollback may fail or lose writes.
	NoRollback string `json:"no_rollback,omitempty"`

	// Troubled reports that this rollback leaves a release that had failed, or was under an alarm.
	Troubled bool `json:"troubled,omitempty"`
	// StartedBy names the operator who staged or started the run.
	StartedBy string `json:"started_by"`
	// StartedAt is the time at which the run started, or nil before that.
	StartedAt *time.Time `json:"started_at"`
	// FinishedAt is the time at which the run ended with any result, or nil before that.
	FinishedAt *time.Time `json:"finished_at"`
	// Result is "finished", "failed" or "cancelled", or nil until the run has ended.
	Result *string `json:"result"`
	// Reason is the machine-readable cause of a failure or cancellation.
	Reason *string `json:"reason"`
	// FailedMember is the ID of the member on which the run failed, if any.
	FailedMember *string `json:"failed_member"`
	// FailedCheck is the ID of the check that FailedMember failed, if it failed only one.
	FailedCheck *string `json:"failed_check,omitempty"`
	// CommittedAt is the time at which the run was committed, which rules out a rollback. It is nil before that.
	CommittedAt *time.Time `json:"committed_at"`
	// CommittedBy names the operator who committed the run.
	CommittedBy string `json:"committed_by"`

	// Note holds the details that StartedBy gave with the request, such as a reason.
	Note tracking.Note `json:"note,omitzero"`

	// Cut describes the requests and other work that the run's restarts aborted. It is nil if there were none.
	Cut *tracking.CutWork `json:"cut,omitempty"`

	// Message explains in a sentence why the run failed.
	Message string `json:"message,omitempty"`
	// RestoreData reports that this rollback also restores the copies of the members' data.
	RestoreData bool `json:"restore_data,omitempty"`

	// GoesBack is the rollback that starts automatically once this run has been cancelled, if one was requested.
	GoesBack *StatusBack `json:"goes_back,omitempty"`

	// FailedNextUpgrade is true if FailedMember has rolled this release back because the new binary could not have been
	// upgraded again (the check "next-upgrade"). A retry has to skip that check.
	FailedNextUpgrade bool `json:"failed_next_upgrade,omitempty"`

	// Excused is true if FailedMember has rolled this release back, but an outage may have been the cause: the
	// previous binary has failed in the same way, or other members of a fleet have accepted a release that could not
	// reach the database there. A retry does not have to skip the check "failed-before".
	Excused bool `json:"excused,omitempty"`
}

// StatusBack describes a requested rollback that is waiting for the current upgrade to be cancelled.
type StatusBack struct {
	// Run is the ID that the rollback will have.
	Run string `json:"run"`
	// To is the version that the rollback will restore.
	To string `json:"to"`
	// By names the requester of the rollback.
	By string `json:"by"`
}

// StatusPaused describes the pause of an upgrade or rollback.
type StatusPaused struct {
	// By names the operator, or the automatic mechanism, that paused the run.
	By string `json:"by"`
	// Since is the time at which the pause began.
	Since time.Time `json:"since"`
}

// StatusLeader identifies the member that coordinates upgrades.
type StatusLeader struct {
	// Member is the ID of the coordinating member.
	Member string `json:"member"`
	// Takeover is a counter that increases whenever another process begins to coordinate.
	Takeover uint64 `json:"takeover"`
}

// Progress counts how many members have completed an upgrade or rollback.
type Progress struct {
	// Done is the number of members that have installed the target version in this run.
	Done int `json:"done"`
	// Skipped is the number of members that already ran the target version, are excluded, or are listed in
	// [Waves.Failed].
	Skipped int `json:"skipped"`
	// Total is the number of all members, once the run has started.
	Total int `json:"total"`
}

// StatusTranscript holds the newest part of the event log of an upgrade or rollback.
type StatusTranscript struct {
	// Total is the number of lines ever logged for this run, including those no longer kept.
	Total int `json:"total"`
	// Lines holds the newest lines of the log.
	Lines []tracking.Line `json:"lines"`
}

// A RestartReport describes how a server's last restart affected its clients.
type RestartReport struct {
	// Waited is how long the server waited for requests in flight.
	Waited time.Duration `json:"waited_ns"`
	// Away is how long new clients had to wait, from the old process's last accept until the new process was ready.
	Away time.Duration `json:"away_ns"`
	// Cut is the number of connections that were closed with a request in flight.
	Cut int `json:"cut"`
	// Retired is the number of connections that the drain ended with no request in flight.
	Retired int `json:"retired"`
}

// ReasonOutOfResources is the reason in [Status.Waiting] if the responding member lacks disk space or file descriptors,
// and keeps retrying. It is not stored in the shared record, so other members do not report it.
const ReasonOutOfResources = reasons.OutOfResources
