package upgrade

import "github.com/leaderlast/leaderlast/upgrade/api"

// These aliases name the options and results of the [Orchestrator] methods. Package [api] declares the types, so that
// clients can use them without the engine, and documents their fields.
type (
	StageOptions    = api.StageOptions    // options of [Orchestrator.Stage]
	StartOptions    = api.StartOptions    // options of [Orchestrator.Start]
	PauseOptions    = api.PauseOptions    // options of [Orchestrator.Pause] and [Orchestrator.Resume]
	UnstageOptions  = api.UnstageOptions  // options of [Orchestrator.Unstage]
	RetryOptions    = api.RetryOptions    // options of [Orchestrator.Retry]
	RollbackOptions = api.RollbackOptions // options of [Orchestrator.Rollback]
	CommitOptions   = api.CommitOptions   // options of [Orchestrator.Commit]
	RestartOptions  = api.RestartOptions  // options of [Orchestrator.Restart]
	CheckOptions    = api.CheckOptions    // options of [Orchestrator.Check] and [Orchestrator.Plan]

	Staged           = api.Staged           // the release that [Orchestrator.Stage] has distributed
	CheckReport      = api.CheckReport      // the results of the checks before an upgrade
	RollbackCheck    = api.RollbackCheck    // the reason why a member cannot roll back
	RestartReport    = api.RestartReport    // how a server's last restart affected its clients
	PlanReport       = api.PlanReport       // a preview of an upgrade, from [Orchestrator.Plan]
	PlanStep         = api.PlanStep         // one member's entry in a PlanReport
	PlanLimits       = api.PlanLimits       // the time limits in a PlanReport
	Answer           = api.Answer           // a binary's response to the version probe: see [Probe]
	PeerReport       = api.PeerReport       // the state that a member reports to other members
	PeerRoom         = api.PeerRoom         // a member's free disk space for archives
	Status           = api.Status           // the upgrade state of the cluster, from [Orchestrator.Status]
	StatusRun        = api.StatusRun        // the current or last upgrade or rollback in a Status
	StatusRollback   = api.StatusRollback   // the version that a rollback would restore, and on which members
	StatusPaused     = api.StatusPaused     // the operator who paused an upgrade or rollback, and when
	StatusLeader     = api.StatusLeader     // the member that coordinates upgrades
	StatusMember     = api.StatusMember     // one member's entry in a Status
	StatusTranscript = api.StatusTranscript // the newest lines of the event log of an upgrade or rollback
	MemberBrief      = api.MemberBrief      // a member's ID, role, version and health
	Progress         = api.Progress         // how many members have completed an upgrade or rollback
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
