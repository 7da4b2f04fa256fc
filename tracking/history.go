package tracking

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
)

// KeyHistory is the key under which the [History] is stored. It is written only after a run has ended.
const KeyHistory = "history"

// MaxHistory is how many runs a History keeps.
const MaxHistory = 20

// A History holds the results of the most recent upgrades and rollbacks. It is stored under [KeyHistory].
type History struct {
	// Format is the version of the stored layout. See [Format].
	Format int `json:"format"`

	// Runs holds up to [MaxHistory] results, oldest first.
	Runs []Ending `json:"runs"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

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

	// Data describes what a rollback did with the application's data, as in [Run.Data]. It is zero unless the library
	// backs up the data.
	Data DataOutcome `json:"data,omitzero"`

	// Analysis is the most relevant result of canary analysis: [RunAnalysis.Evidence] at the end of the run.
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

// Ending returns the result of r, or false if r has not ended. Discarding an ended run resets its Status to None, but
// its result remains available until another release is staged.
func (r Run) Ending() (Ending, bool) {
	if r.ID == "" || r.Ended.IsZero() {
		return Ending{}, false
	}

	ending := Ending{
		ID:           r.ID,
		Product:      r.Archive.Product,
		Kind:         cmp.Or(r.Kind, KindUpgrade),
		By:           shorten(oneLine(r.By)),
		From:         r.From,
		To:           r.Archive.Version,
		Started:      r.Started,
		Ended:        r.Ended,
		Reason:       r.Reason,
		FailedMember: r.FailedMember,
		Text:         shorten(oneLine(r.FinalState)),
		Data:         r.Data,
		Note:         r.Note(),
		Analysis:     r.Analyzed().Evidence,
		Cut:          r.CutWork(),
	}

	switch {
	case r.Reason == reasons.Cancelled, r.wasCancelled(): // a cancelled run may have failed with another Reason
		ending.Result = EndCancelled
		ending.CancelledBy = shorten(oneLine(r.CancelledBy))
		const ofCancellation = true
		ending.CancelNote = r.noteOf(r.CancelledBy, ofCancellation)
		ending.Text = strings.TrimPrefix(ending.Text, "failed: ") // stored runs may have this prefix
	case r.Reason == "":
		ending.Result = EndFinished
	default:
		ending.Result = EndFailed
	}
	return ending, true
}

// wasCancelled reports whether an operator cancelled r, even if r then failed for another reason.
func (r Run) wasCancelled() bool {
	switch r.Status {
	case Failed:
		return r.Wish == Cancel
	case None: // removing the run has reset Wish
		return slices.ContainsFunc(r.Log, func(l Line) bool { return l.Type == "run.cancelling" })
	}
	return false
}

// Has reports whether h contains the run with the given ID.
func (h History) Has(id string) bool {
	return slices.ContainsFunc(h.Runs, func(e Ending) bool { return e.ID == id })
}

// With returns a copy of h with e appended. It drops the oldest runs beyond [MaxHistory].
func (h History) With(e Ending) History {
	keep := h.Runs[max(0, len(h.Runs)-(MaxHistory-1)):]
	h.Runs = append(slices.Clone(keep), e)
	return h
}

// DecodeHistory decodes the value stored under [KeyHistory]. It handles empty data and errors like [DecodeRun].
func DecodeHistory(data []byte) (History, error) {
	return decodeValue[History](KeyHistory, data)
}

// Encode returns h as JSON, for storing under [KeyHistory]. The error wraps [ErrFormat] if h was read in a newer
// format.
func (h History) Encode() ([]byte, error) {
	if err := checkWritable(KeyHistory, h.Format); err != nil {
		return nil, err
	}
	h.Format = Format
	if h.Runs == nil {
		h.Runs = []Ending{}
	}
	return encode(h)
}

type plainEnding Ending

// MarshalJSON encodes e as JSON, including the unknown fields preserved in e.Extra.
func (e Ending) MarshalJSON() ([]byte, error) { return encode(plainEnding(e)) }

// UnmarshalJSON decodes data into e, and preserves unknown fields in e.Extra.
func (e *Ending) UnmarshalJSON(data []byte) (err error) {
	*e = Ending{}
	e.Extra, err = decodeNested(data, (*plainEnding)(e))
	return err
}
