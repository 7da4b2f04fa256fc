package runstate

import (
	"github.com/leaderlast/leaderlast/internal/extrajson"
	"github.com/leaderlast/leaderlast/tracking"
)

// A Wave is the progress of a run that upgrades members in batches (waves), as set by its [tracking.Rollout].
type Wave struct {
	// Of is the ID of the run that this value belongs to. [DecodeRun] drops the value in any other run.
	Of string `json:"of"`

	// Number is the number of the current wave, from 1. It is 0 before the first member begins.
	Number int `json:"number,omitempty"`

	// Size is the number of members in the current wave.
	Size int `json:"size,omitempty"`

	// Ended counts the members of the current wave that have succeeded or failed.
	Ended int `json:"ended,omitempty"`

	// Failed lists the failures that [tracking.Rollout.MaxFailures] has tolerated, in all waves. These members are not
	// tried again.
	Failed []Failure `json:"failed,omitempty"`

	// Lost is the member of a fleet that stopped its heartbeats after its restart in this rollback.
	Lost string `json:"lost,omitempty"`

	// Next lists the members of a large fleet that will upgrade soon. They poll the database more often.
	Next []string `json:"next,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// Fetch lists the members that may download a release that was staged with [tracking.Rollout.FetchByWave]. It applies
// only while Of matches the run.
type Fetch struct {
	// Of is the ID of the run that the list belongs to.
	Of string `json:"of"`

	// Takeover repeats [Run.Takeover] for library version 0.7.0.
	Takeover uint64 `json:"takeover"`

	// Members holds the IDs of the members that may download now.
	Members []string `json:"members,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// A Failure records that one member failed to upgrade, and that the run continued without it.
type Failure struct {
	// Member is the ID of the failed member.
	Member string `json:"member"`

	// Reason is a CamelCase code for the cause.
	Reason string `json:"reason"`

	// Text explains the failure to the operator.
	Text string `json:"text,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

type plainWave Wave

// MarshalJSON encodes w as JSON, including the unknown fields preserved in w.Extra.
func (w Wave) MarshalJSON() ([]byte, error) { return extrajson.Encode(plainWave(w)) }

// UnmarshalJSON decodes data into w, and preserves unknown fields in w.Extra.
func (w *Wave) UnmarshalJSON(data []byte) error {
	*w = Wave{}
	return extrajson.Decode(data, (*plainWave)(w))
}
