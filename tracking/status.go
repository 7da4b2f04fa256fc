package tracking

// A Status is the overall state of an upgrade or rollback, as shown to API clients.
type Status string

// The statuses of a run, in order.
const (
	// None means that no release is staged.
	None Status = ""

	// Staging means that the release archive is being distributed to the members.
	Staging Status = "staging"

	// Staged means that the archive is distributed, and the run can be started.
	Staged Status = "staged"

	// Working means that the run has started and not yet ended.
	Working Status = "working"

	// Finished means that the run has succeeded.
	Finished Status = "finished"

	// Failed means that the run has failed or was cancelled.
	Failed Status = "failed"
)

// A Wish is the desired state of a run in progress: continue, pause or cancel.
type Wish string

// The desired states of a run.
const (
	// Go lets the run continue.
	Go Wish = ""

	// Pause lets members that are upgrading finish, but no other member begins.
	Pause Wish = "pause"

	// Cancel aborts the run.
	Cancel Wish = "cancel"
)

// Values of [Ending.Kind]: a run installs a new release, or restores the previous version.
const (
	KindUpgrade  = "upgrade"
	KindRollback = "rollback"
)
