package tracking

import "slices"

// A Note is a caller's comment on a request, such as starting or cancelling an upgrade. It is unverified, so it
// accompanies the authenticated identity and never replaces it.
type Note struct {
	// Reason is the caller's free-text explanation of the request.
	Reason string `json:"reason,omitempty"`

	// LocalUser is the caller's user name on its own machine.
	LocalUser string `json:"local_user,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

// A RunNote is a caller's [Note] as stored in a [Run]. It is valid only while Of and By match the run, because a binary
// that does not know [Run.Notes] preserves them when another run begins, or when another caller starts the staged
// release.
type RunNote struct {
	// Of is the ID of the run that the note belongs to.
	Of string `json:"of"`

	// By identifies the caller that wrote the note.
	By string `json:"by,omitempty"`

	// Cancel is set if the note came with the run's cancellation rather than its start.
	Cancel bool `json:"cancel,omitempty"`

	// Note is the caller's comment.
	Note Note `json:"note"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

// SetNote stores a caller's comment in r, replacing the one for the same run and kind of request. It drops the notes of
// other runs, except for the queued rollback in r.Back. Earlier copies of r are not changed.
func (r *Run) SetNote(n RunNote) {
	r.Notes = slices.DeleteFunc(slices.Clone(r.Notes), func(old RunNote) bool {
		replaced := old.Of == n.Of && old.Cancel == n.Cancel
		ofOtherRun := old.Of != r.ID && old.Of != r.Back.Run
		return replaced || ofOtherRun
	})
	if n.Note == (Note{}) {
		return
	}

	n.Note.Reason = shorten(oneLine(n.Note.Reason))
	n.Note.LocalUser = shorten(oneLine(n.Note.LocalUser))
	r.Notes = append(r.Notes, n)
}

// Note returns the comment of the caller that staged or started r, or the zero Note if there is none.
func (r Run) Note() Note { return r.noteOf(r.By, false) }

// noteOf returns the note that the caller by attached to the start of r or, if cancel is set, to its cancellation.
func (r Run) noteOf(by string, cancel bool) Note {
	for _, n := range r.Notes {
		if n.Of == r.ID && n.By == by && n.Cancel == cancel {
			return n.Note
		}
	}
	return Note{}
}
