package runstate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/extrajson"
	"github.com/leaderlast/leaderlast/internal/oneline"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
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
	Runs []tracking.Ending `json:"runs"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// Ending returns the result of r, or false if r has not ended. Discarding an ended run resets its Status to None, but
// its result remains available until another release is staged.
func (r Run) Ending() (tracking.Ending, bool) {
	if r.ID == "" || r.Ended.IsZero() {
		return tracking.Ending{}, false
	}

	ending := tracking.Ending{
		ID:           r.ID,
		Product:      r.Archive.Product,
		Kind:         cmp.Or(r.Kind, tracking.KindUpgrade),
		By:           shorten(oneline.Escape(r.By)),
		From:         r.From,
		To:           r.Archive.Version,
		Started:      r.Started,
		Ended:        r.Ended,
		Reason:       r.Reason,
		FailedMember: r.FailedMember,
		Text:         shorten(oneline.Escape(r.FinalState)),
		Data:         r.Data,
		Note:         r.Note(),
		Analysis:     r.Analyzed().Evidence,
		Cut:          r.CutWork(),
	}

	switch {
	case r.Reason == reasons.Cancelled, r.wasCancelled(): // a cancelled run may have failed with another Reason
		ending.Result = tracking.EndCancelled
		ending.CancelledBy = shorten(oneline.Escape(r.CancelledBy))
		const ofCancellation = true
		ending.CancelNote = r.noteOf(r.CancelledBy, ofCancellation)
		ending.Text = strings.TrimPrefix(ending.Text, "failed: ") // stored runs may have this prefix
	case r.Reason == "":
		ending.Result = tracking.EndFinished
	default:
		ending.Result = tracking.EndFailed
	}
	return ending, true
}

// wasCancelled reports whether an operator cancelled r, even if r then failed for another reason.
func (r Run) wasCancelled() bool {
	switch r.Status {
	case tracking.Failed:
		return r.Wish == tracking.Cancel
	case tracking.None: // removing the run has reset Wish
		return slices.ContainsFunc(r.Log, func(l tracking.Line) bool { return l.Type == "run.cancelling" })
	}
	return false
}

// Has reports whether h contains the run with the given ID.
func (h History) Has(id string) bool {
	return slices.ContainsFunc(h.Runs, func(e tracking.Ending) bool { return e.ID == id })
}

// With returns a copy of h with e appended. It drops the oldest runs beyond [MaxHistory].
func (h History) With(e tracking.Ending) History {
	keep := h.Runs[max(0, len(h.Runs)-(MaxHistory-1)):]
	h.Runs = append(slices.Clone(keep), e)
	return h
}

// DecodeHistory decodes the value stored under [KeyHistory]. It handles empty data and errors like [DecodeRun].
func DecodeHistory(data []byte) (History, error) {
	return decodeValue[History](KeyHistory, data)
}

// Encode returns h as JSON, for storing under [KeyHistory]. The error wraps [tracking.ErrFormat] if h was read in a
// newer format.
func (h History) Encode() ([]byte, error) {
	if err := checkWritable(KeyHistory, h.Format); err != nil {
		return nil, err
	}
	h.Format = Format
	if h.Runs == nil {
		h.Runs = []tracking.Ending{}
	}
	return extrajson.Encode(h)
}
