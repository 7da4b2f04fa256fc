package upgrade

import "github.com/leaderlast/leaderlast/upgrade/api"

// These types are requests and answers of operators, which the engine, the HTTP API and
// the commands share. Package api explains their fields.
type (
	StageOptions    = api.StageOptions    // go with an upload
	StartOptions    = api.StartOptions    // go with a start
	PauseOptions    = api.PauseOptions    // go with a pause, and with its end
	UnstageOptions  = api.UnstageOptions  // go with a cancellation
	RetryOptions    = api.RetryOptions    // go with a retry
	RollbackOptions = api.RollbackOptions // go with a rollback
	CommitOptions   = api.CommitOptions   // go with a commit
	RestartOptions  = api.RestartOptions  // go with a rolling restart
	CheckOptions    = api.CheckOptions    // say what Check and Plan look at

	Staged           = api.Staged           // what is staged now
	CheckReport      = api.CheckReport      // the result of all checks
	RollbackCheck    = api.RollbackCheck    // why a member cannot go back
	RestartReport    = api.RestartReport    // what the last restart did to clients
	PlanReport       = api.PlanReport       // what a run would do
	PlanStep         = api.PlanStep         // the turn of one member in it
	PlanLimits       = api.PlanLimits       // the limits of the run
	Answer           = api.Answer           // what a program says when it is probed
	PeerReport       = api.PeerReport       // what a member says of itself to another
	PeerRoom         = api.PeerRoom         // what its disk has for an archive
	Status           = api.Status           // how far it is, as one document
	StatusRun        = api.StatusRun        // the run in a Status
	StatusRollback   = api.StatusRollback   // what a rollback would do
	StatusPaused     = api.StatusPaused     // who has paused it
	StatusLeader     = api.StatusLeader     // who coordinates
	StatusMember     = api.StatusMember     // one member
	StatusTranscript = api.StatusTranscript // the newest lines of the transcript
	MemberBrief      = api.MemberBrief      // one line of a table of members
	Progress         = api.Progress         // how many members are done
)

// A Refusal is the error for something that was refused. It has a reason that programs
// can test, and says what to do: see api.Refusal. The methods of Orchestrator return it;
// find it with errors.As.
type Refusal = api.Refusal

// A Kind is the class of a Refusal: see api.Kind.
type Kind = api.Kind

// The kinds, as in package api.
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

// A Check is one prerequisite and what was seen of it, and a Fix what to do about
// it: see api.Check and api.Fix.
type (
	Check    = api.Check
	Fix      = api.Fix
	Severity = api.Severity
	Result   = api.Result
)

// Severities and results of a Check, as in package api.
const (
	Blocker = api.Blocker
	Warning = api.Warning

	Pass    = api.Pass
	Fail    = api.Fail
	Skipped = api.Skipped
	NotRun  = api.NotRun
)

// StatusSchema is the version of the form of Status: see api.StatusSchema.
const StatusSchema = api.StatusSchema
