package tracking

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/oneline"
)

// A Line is one event in the transcript (event log) of a run. It is stored in the same write as the change that it
// reports.
type Line struct {
	// Seq numbers the events of a run, from 1.
	Seq int `json:"seq"`

	// At is the time of the event.
	At time.Time `json:"at"`

	// Member is the ID of the member that the event concerns, if any.
	Member string `json:"member,omitempty"`

	// Type is the kind of event, such as member.prepared or run.started.
	Type string `json:"type"`

	// Text describes the event for the operator.
	Text string `json:"text"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

// String returns l as one line: time, member, text.
func (l Line) String() string {
	at := ""
	if !l.At.IsZero() {
		at = l.At.UTC().Format(time.RFC3339)
	}
	if l.Member == "" {
		return at + " " + oneline.Escape(l.Text)
	}
	return at + " " + oneline.Escape(l.Member) + ": " + oneline.Escape(l.Text)
}
