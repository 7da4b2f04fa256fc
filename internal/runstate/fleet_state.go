package runstate

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/extrajson"
	"github.com/leaderlast/leaderlast/tracking"
)

// A FleetState is the long-lived state of a fleet: identical replicas that share a database, and may join or leave at
// any time. It is carried from each run to the next, and is zero in other clusters.
type FleetState struct {
	// Target is the release that all members should run. After a rollback it may lack a digest, which means that its
	// archive is not stored.
	Target Archive `json:"target,omitzero"`

	// SetBy is the ID of the finished run that set Target.
	SetBy string `json:"set_by,omitempty"`

	// Skip lists the IDs of the pre-upgrade checks that were skipped in the run that set Target.
	Skip []string `json:"skip,omitempty"`

	// Terms holds the rules of the run that set Target, for members that install it later.
	Terms Terms `json:"terms,omitzero"`

	// Before is the previous Target, for as long as the fleet can roll back to it.
	Before Archive `json:"before,omitzero"`

	// LastGood is the archive of [Run.LastGood]. It counts only while that field names its version.
	LastGood Archive `json:"last_good,omitzero"`

	// Undone is the version that the fleet has rolled back from.
	Undone string `json:"undone,omitempty"`

	// Past lists the versions that upgrades have replaced, oldest first.
	Past []string `json:"past,omitempty"`

	// Unfinished lists the versions that upgrades have begun to install since the last successful upgrade or rollback.
	Unfinished []string `json:"unfinished,omitempty"`

	// Oldest is the fleet's minimum version: older binaries cannot use the shared data. It is "" if there is no
	// minimum.
	Oldest string `json:"oldest,omitempty"`

	// Limits lists the minimum versions (values of Oldest) since the last "upgrade commit", oldest first. It is valid
	// only if it ends with Oldest, which a stored list may not.
	Limits []string `json:"limits,omitempty"`

	// Retracted lists the releases that had declared their data migration irreversible, until an operator stated that
	// it changed nothing. See [Retraction].
	Retracted []Retraction `json:"retracted,omitempty"`

	// CatchingUp lists the members that are behind Target and may now restart to install it, outside any run.
	CatchingUp []string `json:"catching_up,omitempty"`

	// Trail holds a random marker for each recent write of the run, oldest first. If a marker that a member has seen
	// disappears, the database has lost commits, and the member sets Halted.
	Trail []string `json:"trail,omitempty"`

	// Halted explains that upgrades are halted because the database has lost commits. While it is set, no member
	// restarts. An operator's resume clears it.
	Halted string `json:"halted,omitempty"`

	// HaltedAt is when upgrades were halted because of lost database commits.
	HaltedAt time.Time `json:"halted_at,omitzero"`

	// Requested counts the requests of operators. When it changes, each member saves the revision locally, so that a
	// lost request can be detected.
	Requested uint64 `json:"requested,omitempty"`

	// Outcomes records whether each recent release was installed or rolled back, oldest first. Every member keeps a
	// local copy, and restores entries that the database has lost.
	Outcomes []Outcome `json:"outcomes,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// An Outcome is the last thing that a fleet has done with a release: it has installed the release, or rolled it back.
// Of two outcomes of one version, the one with the later At counts.
type Outcome struct {
	// Version is the version of the release.
	Version string `json:"version"`

	// At is when the release was installed or rolled back.
	At time.Time `json:"at"`

	// BackTo is the version that the rollback restored, or "" if the release was installed.
	BackTo string `json:"back_to,omitempty"`

	// Automatic reports that the rollback was not requested by an operator.
	Automatic bool `json:"automatic,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

type plainFleetState FleetState

// MarshalJSON encodes f as JSON, including the unknown fields preserved in f.Extra.
func (f FleetState) MarshalJSON() ([]byte, error) { return extrajson.Encode(plainFleetState(f)) }

// UnmarshalJSON decodes data into f, and preserves unknown fields in f.Extra.
func (f *FleetState) UnmarshalJSON(data []byte) error {
	*f = FleetState{}
	return extrajson.Decode(data, (*plainFleetState)(f))
}

// Terms are the rules of a finished run that also apply to fleet members that install its release later. [DecodeRun]
// drops them unless Of equals [FleetState.SetBy].
type Terms struct {
	// Of is the ID of the finished run whose rules these are. They are outdated if another run has set the fleet's
	// target version since.
	Of string `json:"of"`

	// Chain is the [Run.Chain] of the finished run: the ID of its first attempt.
	Chain string `json:"chain"`

	// Rules holds the limits and options of the finished run.
	Rules tracking.Rules `json:"rules"`

	// BakeEnds is the end of the bake time, in which failures still trigger a rollback. It is zero after "upgrade
	// commit".
	BakeEnds time.Time `json:"bake_ends,omitzero"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// A Retraction lifts the ban on rollbacks that a release imposed by calling NoWayBack before a migration. With it, an
// operator declares that the schema is in fact unchanged. It is kept until that release is installed again.
type Retraction struct {
	// Version is the version of the release that had forbidden rollbacks.
	Version string `json:"version"`

	// By identifies the operator who made the declaration.
	By string `json:"by,omitempty"`

	// At is the time of the declaration.
	At time.Time `json:"at"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// A Presence is the live state that a fleet member publishes in its [Report], because members of a fleet cannot query
// each other directly.
type Presence struct {
	// Unready is set while the application reports that it is not ready to serve.
	Unready bool `json:"unready,omitempty"`

	// Hung is set while the member's upgrade loop hangs. Unready is then set too.
	Hung bool `json:"hung,omitempty"`

	// Behind explains why the member has not installed the fleet's target version.
	Behind string `json:"behind,omitempty"`

	// Peer is the member's status report for other members, as JSON.
	Peer string `json:"peer,omitempty"`

	// Confirm is how long the new binary has to become healthy (ConfirmTimeout). It is set while the member is catching
	// up with the fleet's target version.
	Confirm time.Duration `json:"confirm,omitempty"`

	// Duplicate is set if another running server has the same member ID.
	Duplicate bool `json:"duplicate,omitempty"`

	// Output holds the last lines printed by a binary that failed on this member. They may contain secrets.
	Output string `json:"output,omitempty"`

	// OutputOf is the ID of the run in which Output was captured.
	OutputOf string `json:"output_of,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}
