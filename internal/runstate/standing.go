package runstate

import (
	"github.com/leaderlast/leaderlast/tracking"
)

// A Standing reports a member's problems as a replica or as the leader during an upgrade or rollback. It is zero if
// there are none.
type Standing struct {
	// Boot identifies the reporting process. The value is stale unless this equals [Report.Boot].
	Boot string `json:"boot"`

	// Stalled is set if the member can read the shared upgrade state, but has stopped applying the replicated log.
	Stalled bool `json:"stalled,omitempty"`

	// Damaged explains why the member's replica may differ from the others, or is "".
	Damaged string `json:"damaged,omitempty"`

	// NoRollback explains why the member's new binary must not be rolled back automatically, or is "".
	NoRollback string `json:"no_rollback,omitempty"`

	// Run is the ID of the run that LeaderCrashes and LeaderFailure refer to.
	Run string `json:"run,omitempty"`

	// LeaderCrashes counts the crashes of the member's new binary while it was the leader.
	LeaderCrashes int `json:"leader_crashes,omitempty"`

	// LeaderFailure describes how the new binary failed as the leader. It continues a sentence that begins with the
	// version.
	LeaderFailure string `json:"leader_failure,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}
