package upgrade

import "github.com/leaderlast/leaderlast/upgrade/api"

// These aliases name the options and results of the [Orchestrator] methods. Package [api] declares the types, so that
// clients can use them without the engine, and documents their fields.
type (
	// StageOptions are the options of [Orchestrator.Stage], which distributes an archive to all members.
	StageOptions = api.StageOptions
	// StartOptions are the options of [Orchestrator.Start], which begins the upgrade to the staged archive.
	StartOptions = api.StartOptions
	// PauseOptions are the options of [Orchestrator.Pause] and [Orchestrator.Resume].
	PauseOptions = api.PauseOptions
	// UnstageOptions are the options of [Orchestrator.Unstage], which cancels a run or discards a staged archive.
	UnstageOptions = api.UnstageOptions
	// RetryOptions are the options of [Orchestrator.Retry], which repeats a failed upgrade or rollback.
	RetryOptions = api.RetryOptions
	// RollbackOptions are the options of [Orchestrator.Rollback], which returns all members to the previous version.
	RollbackOptions = api.RollbackOptions
	// CommitOptions are the options of [Orchestrator.Commit], which makes an upgrade final.
	CommitOptions = api.CommitOptions
	// RestartOptions are the options of [Orchestrator.Restart], which begins a rolling restart.
	RestartOptions = api.RestartOptions
	// DrainOptions are the options of [Orchestrator.Drain], which lets someone else stop a member safely.
	DrainOptions = api.DrainOptions
	// CheckOptions describe the upgrade that [Orchestrator.Check] tests or [Orchestrator.Plan] previews.
	CheckOptions = api.CheckOptions

	// Staged describes the release that [Orchestrator.Stage] has distributed to the members.
	Staged = api.Staged
	// A CheckReport holds the results of [Orchestrator.Check], which tests the prerequisites of an upgrade.
	CheckReport = api.CheckReport
	// A RollbackCheck explains why a member cannot roll back. It is empty if the member can.
	RollbackCheck = api.RollbackCheck
	// A RestartReport describes how a server's last restart affected its clients.
	RestartReport = api.RestartReport
	// A PlanReport is the preview of an upgrade that [Orchestrator.Plan] returns.
	PlanReport = api.PlanReport
	// A PlanStep describes the upgrade of one member in a [PlanReport].
	PlanStep = api.PlanStep
	// PlanLimits are the time limits of a planned upgrade.
	PlanLimits = api.PlanLimits
	// An Answer is a binary's response to the version query before an upgrade. See [Probe].
	Answer = api.Answer
	// A PeerReport is the state that a member reports when another member queries it.
	PeerReport = api.PeerReport
	// PeerRoom describes the free space on the disk that holds a member's archives.
	PeerRoom = api.PeerRoom
	// Status is the upgrade state of the whole cluster, as [Orchestrator.Status] returns it.
	Status = api.Status
	// StatusRun describes the current or last upgrade or rollback in a [Status].
	StatusRun = api.StatusRun
	// StatusRollback describes the version that a rollback would restore, and on which members.
	StatusRollback = api.StatusRollback
	// StatusPaused records who paused an upgrade or rollback, and when.
	StatusPaused = api.StatusPaused
	// StatusLeader identifies the member that coordinates upgrades.
	StatusLeader = api.StatusLeader
	// StatusMember is the version, health and upgrade progress of one server in a [Status].
	StatusMember = api.StatusMember
	// StatusTranscript holds the newest part of the event log of an upgrade or rollback.
	StatusTranscript = api.StatusTranscript
	// A MemberBrief gives a member's ID, role, version and health in a [CheckReport].
	MemberBrief = api.MemberBrief
	// Progress counts how many members have completed an upgrade or rollback.
	Progress = api.Progress
)

// A Refusal is the error that the [Orchestrator] methods return when they reject a request. It has a machine-readable
// reason, a message and a suggested remedy. Extract it with [errors.As]; [api.Refusal] documents the fields.
type Refusal = api.Refusal

// A Kind is the category of a [Refusal], such as [Conflict] or [NotFound]. See [api.Kind].
type Kind = api.Kind

// These are the categories of a [Refusal]. [api.Kind] describes each.
const (
	Invalid     = api.Invalid
	Short       = api.Short
	Untrusted   = api.Untrusted
	Forbidden   = api.Forbidden
	NotFound    = api.NotFound
	Conflict    = api.Conflict
	NotReady    = api.NotReady
	TooLarge    = api.TooLarge
	NoSpace     = api.NoSpace
	Busy        = api.Busy
	Unavailable = api.Unavailable
	Unsupported = api.Unsupported
)

// These aliases describe the prerequisites that [Orchestrator.Check] tests. Package [api] documents them in full.
type (
	// A Check is the outcome of testing one prerequisite of an upgrade.
	Check = api.Check
	// A Fix describes how an operator can resolve a failed Check.
	Fix = api.Fix
	// A Severity determines whether a failed Check blocks the upgrade or only warns.
	Severity = api.Severity
	// A Result states whether a Check passed, failed, was skipped or could not run.
	Result = api.Result
)

// These are the severities and results of a [Check]. [api.Severity] and [api.Result] describe each.
const (
	Blocker = api.Blocker
	Warning = api.Warning

	Pass    = api.Pass
	Fail    = api.Fail
	Skipped = api.Skipped
	NotRun  = api.NotRun
)

// StatusSchema identifies the version of the JSON format of [Status]. See [api.StatusSchema].
const StatusSchema = api.StatusSchema
