package upgrade

import "github.com/leaderlast/leaderlast/upgrade/api"

// These aliases name the types that most applications need. Package [api] declares them, together with the other
// options and results of the [Orchestrator] methods, so that clients can use them without the engine.
type (
	// StartOptions are the options of [Orchestrator.Start], which begins the upgrade to the staged archive.
	StartOptions = api.StartOptions
	// Status is the upgrade state of the whole cluster, as [Orchestrator.Status] returns it.
	Status = api.Status
	// StatusMember is the version, health and upgrade progress of one server in a [Status].
	StatusMember = api.StatusMember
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
