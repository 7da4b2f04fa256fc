package tracking

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/extrajson"
)

// An Ending is the result of a run (an upgrade or rollback) that has finished, failed or been cancelled.
type Ending struct {
	// ID is the ID of the run. No two Endings have the same ID.
	ID string `json:"id"`

	// Product is the product name from the release archive.
	Product string `json:"product"`

	// Kind is [KindUpgrade] or [KindRollback].
	Kind string `json:"kind"`

	// By identifies the caller that staged or started the run.
	By string `json:"by,omitempty"`

	// From is the version that ran before the run.
	From string `json:"from"`

	// To is the version that the run was to install.
	To string `json:"to"`

	// Started is when the run started, or zero if it failed before its start.
	Started time.Time `json:"started_at,omitzero"`

	// Ended is when the run ended.
	Ended time.Time `json:"ended_at"`

	// Result is [EndFinished], [EndFailed] or [EndCancelled].
	Result string `json:"result"`

	// Reason is a CamelCase code for the cause of a failure.
	Reason string `json:"reason,omitempty"`

	// FailedMember is the ID of the member on which the run failed, if any.
	FailedMember string `json:"failed_member,omitempty"`
	// Member is set if the entry is no run, but a rollback of this one member: after crashes, or by put-back.
	Member string `json:"member,omitempty"`

	// Text summarizes the result in one line, for the operator.
	Text string `json:"text"`

	// Data describes what a rollback did with the application's data. It is zero unless the library
	// backs up the data.
	Data DataOutcome `json:"data,omitzero"`

	// Analysis is the most relevant result of canary analysis at the end of the run.
	Analysis *Analysis `json:"analysis,omitempty"`

	// Cut lists the requests, connections and jobs that restarts aborted, or is nil if there were none. In the history
	// it may still grow after the run has ended.
	Cut *CutWork `json:"cut,omitempty"`

	// Note is the comment of the caller that staged or started the run.
	Note Note `json:"note,omitzero"`

	// CancelledBy identifies the caller that cancelled the run, if any.
	CancelledBy string `json:"cancelled_by,omitempty"`

	// CancelNote is the comment of the caller that cancelled the run.
	CancelNote Note `json:"cancel_note,omitzero"`

	// Installation names the server, cluster or fleet. It is set only for the hook Ended, and is never stored.
	Installation string `json:"installation,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

// Values of [Ending.Result]: the run succeeded, failed, or was cancelled.
const (
	EndFinished  = "finished"
	EndFailed    = "failed"
	EndCancelled = "cancelled"
)

// Took returns the duration of the run, or 0 if it never started.
func (e Ending) Took() time.Duration {
	if e.Started.IsZero() {
		return 0
	}
	return e.Ended.Sub(e.Started)
}

type plainEnding Ending

// MarshalJSON encodes e as JSON, including the unknown fields preserved in e.Extra.
func (e Ending) MarshalJSON() ([]byte, error) { return extrajson.Encode(plainEnding(e)) }

// UnmarshalJSON decodes data into e, and preserves unknown fields in e.Extra.
func (e *Ending) UnmarshalJSON(data []byte) error {
	*e = Ending{}
	return extrajson.Decode(data, (*plainEnding)(e))
}
