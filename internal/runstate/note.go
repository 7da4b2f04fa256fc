package runstate

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/oneline"
	"github.com/leaderlast/leaderlast/tracking"
)

// A RunNote is a caller's [tracking.Note] as stored in a [Run]. It is valid only while Of and By match the run, because
// a binary that does not know [Run.Notes] preserves them when another run begins, or when another caller starts the
// staged release.
type RunNote struct {
	// Of is the ID of the run that the note belongs to.
	Of string `json:"of"`

	// By identifies the caller that wrote the note.
	By string `json:"by,omitempty"`

	// Cancel is set if the note came with the run's cancellation rather than its start.
	Cancel bool `json:"cancel,omitempty"`

	// Note is the caller's comment.
	Note tracking.Note `json:"note"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// SetNote stores a caller's comment in r, replacing the one for the same run and kind of request. It drops the notes of
// other runs, except for the queued rollback in r.Back. Earlier copies of r are not changed.
func (r *Run) SetNote(n RunNote) {
	r.Notes = slices.DeleteFunc(slices.Clone(r.Notes), func(old RunNote) bool {
		replaced := old.Of == n.Of && old.Cancel == n.Cancel
		ofOtherRun := old.Of != r.ID && old.Of != r.Back.Run
		return replaced || ofOtherRun
	})
	if n.Note == (tracking.Note{}) {
		return
	}

	n.Note.Reason = shorten(oneline.Escape(n.Note.Reason))
	n.Note.LocalUser = shorten(oneline.Escape(n.Note.LocalUser))
	r.Notes = append(r.Notes, n)
}

// Note returns the comment of the caller that staged or started r, or the zero Note if there is none.
func (r Run) Note() tracking.Note { return r.noteOf(r.By, false) }

// noteOf returns the note that the caller by attached to the start of r or, if cancel is set, to its cancellation.
func (r Run) noteOf(by string, cancel bool) tracking.Note {
	for _, n := range r.Notes {
		if n.Of == r.ID && n.By == by && n.Cancel == cancel {
			return n.Note
		}
	}
	return tracking.Note{}
}
