package screen

import (
	"reflect"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A JSONReporter writes one JSON object for each thing that happened.
type JSONReporter struct {
	Emit func(object any)

	mu      sync.Mutex
	quarter int64
	waiting *tracking.Waiting
	canary  *api.StatusAnalysis
}

// Objects of the stream. Keys are added, never renamed or removed; readers skip
// types they do not know.
type (
	jsonStep struct {
		Type   string         `json:"type"` // step
		At     time.Time      `json:"at"`
		Step   string         `json:"step"`
		Text   string         `json:"text"`
		Fields map[string]any `json:"fields,omitempty"`
	}
	jsonUpload struct {
		Type  string    `json:"type"` // upload
		At    time.Time `json:"at"`
		Bytes int64     `json:"bytes"`
		Total int64     `json:"total"`
	}
	jsonLine struct {
		Type   string    `json:"type"` // line
		Seq    int       `json:"seq"`
		At     time.Time `json:"at"`
		Member string    `json:"member,omitempty"`
		Event  string    `json:"event"` // type of the line
		Text   string    `json:"text"`
	}
	jsonWaiting struct {
		Type    string            `json:"type"` // waiting
		At      time.Time         `json:"at"`
		Waiting *tracking.Waiting `json:"waiting"` // null once it is over
	}
	jsonAnalysis struct {
		Type     string              `json:"type"` // analysis
		At       time.Time           `json:"at"`
		Analysis *api.StatusAnalysis `json:"analysis"`
	}
	jsonConnection struct {
		Type    string    `json:"type"` // connection
		At      time.Time `json:"at"`
		State   string    `json:"state"` // lost, back
		Planned bool      `json:"planned"`
		Error   string    `json:"error,omitempty"`
		Through string    `json:"through,omitempty"`
		Missed  int       `json:"missed,omitempty"`
	}
)

// Doing does nothing, because JSON output does not show the command's current activity.
func (r *JSONReporter) Doing(string) {}

// Aside calls write, which prints a message on stderr. There is no live display to clear first.
func (r *JSONReporter) Aside(write func()) { write() }
func (r *JSONReporter) Close()             {}

// Done emits a JSON object for a completed step of the command.
func (r *JSONReporter) Done(s Step) {
	r.Emit(jsonStep{Type: "step", At: time.Now().UTC(), Step: s.Word, Text: s.Text, Fields: s.Fields})
}

// Sending emits the progress of an upload, at its start and after each quarter.
func (r *JSONReporter) Sending(sent, total int64, _ string) {
	r.mu.Lock()
	part := int64(1)
	if total > 0 {
		part = sent*4/total + 1
	}
	more := part > r.quarter
	r.quarter = max(part, r.quarter)
	r.mu.Unlock()

	if more {
		r.Emit(jsonUpload{Type: "upload", At: time.Now().UTC(), Bytes: sent, Total: total})
	}
}

// Status emits a JSON object if the result of canary analysis has changed, and one if the upgrade has begun or stopped
// waiting, or waits for something else.
func (r *JSONReporter) Status(s api.Status, _ time.Time) {
	r.mu.Lock()
	newWait := !sameWait(r.waiting, s.Waiting)
	newAnalysis := s.Analysis != nil && !reflect.DeepEqual(r.canary, s.Analysis)
	r.waiting = s.Waiting
	r.canary = s.Analysis
	r.mu.Unlock()

	if newAnalysis {
		r.Emit(jsonAnalysis{Type: "analysis", At: time.Now().UTC(), Analysis: s.Analysis})
	}
	if newWait {
		r.Emit(jsonWaiting{Type: "waiting", At: time.Now().UTC(), Waiting: s.Waiting})
	}
}

// Line emits a line of the upgrade's event log as a JSON object.
func (r *JSONReporter) Line(l tracking.Line) {
	r.Emit(jsonLine{Type: "line", Seq: l.Seq, At: l.At, Member: l.Member, Event: l.Type, Text: l.Text})
}

// Lost emits that the connection to the server was lost. It ignores the further calls for each retry.
func (r *JSONReporter) Lost(o Outage) {
	if o.Tries == 0 {
		r.Emit(jsonConnection{
			Type:    "connection",
			At:      time.Now().UTC(),
			State:   "lost",
			Planned: o.Planned,
			Error:   o.Err.Error(),
		})
	}
}

// Found emits that the connection to a server is restored.
func (r *JSONReporter) Found(o Outage) {
	r.Emit(jsonConnection{
		Type:    "connection",
		At:      time.Now().UTC(),
		State:   "back",
		Planned: o.Planned,
		Through: o.Through,
		Missed:  o.Missed,
	})
}
