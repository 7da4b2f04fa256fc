package tracking

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
)

// KeyHistory holds the History. It is written when a run has ended, not while one works.
// A program that does not know it leaves it alone.
const KeyHistory = "history"

// MaxHistory is how many runs a History keeps.
const MaxHistory = 20

// A History is the value of KeyHistory: how the last runs have ended, the latest last.
type History struct {
	Format int      `json:"format"`
	Runs   []Ending `json:"runs"`

	Extra Extra `json:"-"` // fields of newer releases, kept
}

// An Ending is how a run has ended.
type Ending struct {
	ID           string    `json:"id"`      // of the run; no other end has it
	Product      string    `json:"product"` // as its archive names it
	Kind         string    `json:"kind"`    // KindUpgrade or KindRollback
	By           string    `json:"by,omitempty"`
	From         string    `json:"from"`                // version
	To           string    `json:"to"`                  // version
	Started      time.Time `json:"started_at,omitzero"` // zero if it failed before that
	Ended        time.Time `json:"ended_at"`            //
	Result       string    `json:"result"`              // EndFinished, EndFailed or EndCancelled
	Reason       string    `json:"reason,omitempty"`    // why it failed, CamelCase
	FailedMember string    `json:"failed_member,omitempty"`
	Text         string    `json:"text"` // one line that says all of it, for people

	Data DataOutcome `json:"data,omitzero"` // as in the Run; zero unless the library keeps copies of the data

	Analysis *Analysis `json:"analysis,omitempty"` // RunAnalysis.Evidence at the end of the run

	// Cut is nil if no work was cut. In the history it may still grow after the end of the run.
	Cut *CutWork `json:"cut,omitempty"`

	Note Note `json:"note,omitzero"` // of By

	CancelledBy string `json:"cancelled_by,omitempty"`
	CancelNote  Note   `json:"cancel_note,omitzero"` // of CancelledBy

	// Installation names the server, cluster or fleet. It is set only for the hook Ended, and is never stored.
	Installation string `json:"installation,omitempty"`

	Extra Extra `json:"-"`
}

// What may have become of a run: the Result of its Ending.
const (
	EndFinished  = "finished"
	EndFailed    = "failed"
	EndCancelled = "cancelled"
)

// Took is how long the run has worked.
func (e Ending) Took() time.Duration {
	if e.Started.IsZero() {
		return 0
	}
	return e.Ended.Sub(e.Started)
}

// Ending returns how r has ended, false if it has not. It is known as long as nothing else
// is staged, also once r was removed.
func (r Run) Ending() (Ending, bool) {
	if r.ID == "" || r.Ended.IsZero() {
		return Ending{}, false
	}
	e := Ending{
		ID: r.ID, Product: r.Archive.Product, Kind: cmp.Or(r.Kind, KindUpgrade), By: shorten(oneLine(r.By)), From: r.From, To: r.Archive.Version,
		Started: r.Started, Ended: r.Ended, Result: EndFailed, Reason: r.Reason, FailedMember: r.FailedMember,
		Text: shorten(oneLine(r.FinalState)), Data: r.ownData(), Note: r.Note(), Analysis: r.Analyzed().Evidence,
		Cut: r.CutWork(),
	}
	switch {
	case r.Reason == reasons.Cancelled, r.wasCancelled():
		e.Result = EndCancelled
		e.CancelledBy, e.CancelNote = shorten(oneLine(r.CancelledBy)), r.noteOf(r.CancelledBy, true)
		e.Text = strings.TrimPrefix(e.Text, "failed: ") // as an earlier version writes it
	case r.Reason == "":
		e.Result = EndFinished
	}
	return e, true
}

// wasCancelled reports whether an operator has ended r, whatever came in between.
func (r Run) wasCancelled() bool {
	switch r.Status {
	case Failed:
		return r.Wish == Cancel
	case None: // the wish went with it
		return slices.ContainsFunc(r.Log, func(l Line) bool { return l.Type == "run.cancelling" })
	}
	return false
}

// Has reports whether h tells of the run id.
func (h History) Has(id string) bool {
	return slices.ContainsFunc(h.Runs, func(e Ending) bool { return e.ID == id })
}

// With returns h with e as its latest run, and without those for which there is no room.
func (h History) With(e Ending) History {
	keep := h.Runs[max(0, len(h.Runs)-(MaxHistory-1)):]
	h.Runs = append(slices.Clone(keep), e)
	return h
}

// DecodeHistory reads the value of KeyHistory. Its errors are those of DecodeRun.
func DecodeHistory(data []byte) (History, error) {
	if len(data) == 0 {
		return History{}, nil
	}
	format, err := checkFormat(data)
	if err != nil {
		return History{Format: format}, fmt.Errorf("tracking: decode %s: %w", KeyHistory, err)
	}
	var h History
	if h.Extra, err = decode(data, &h); err != nil {
		return History{}, damaged(KeyHistory, err)
	}
	return h, nil
}

// Encode returns h as the value of KeyHistory. Its errors are those of Run.Encode.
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

// MarshalJSON implements json.Marshaler; it adds e.Extra.
func (e Ending) MarshalJSON() ([]byte, error) { return encode(plainEnding(e)) }

// UnmarshalJSON implements json.Unmarshaler; it fills e.Extra.
func (e *Ending) UnmarshalJSON(data []byte) (err error) {
	*e = Ending{}
	e.Extra, err = decodeNested(data, (*plainEnding)(e))
	return err
}
