package tracking

import "slices"

// A Note is what a caller says about a request. Nobody has verified it, so it stands beside
// the authenticated principal and never in its place.
type Note struct {
	Reason    string `json:"reason,omitempty"`     // why, in the caller's words
	LocalUser string `json:"local_user,omitempty"` // the caller's name on its own machine

	Extra Extra `json:"-"`
}

// A RunNote is a Note on record. It counts only for the run Of, and only while By is who has begun or cancelled that run:
// a program that does not know Run.Notes keeps them, perhaps in another run, and when somebody else starts what was staged.
type RunNote struct {
	Of     string `json:"of"`
	By     string `json:"by,omitempty"`
	Cancel bool   `json:"cancel,omitempty"` // it came with the cancellation
	Note   Note   `json:"note"`

	Extra Extra `json:"-"`
}

// SetNote puts n in the place of the note that r has for the same run and request. Notes of other runs go, except that of
// the rollback which is to follow. Copies of a Run made before the call do not change.
func (r *Run) SetNote(n RunNote) {
	r.Notes = slices.DeleteFunc(slices.Clone(r.Notes), func(old RunNote) bool {
		return old.Of == n.Of && old.Cancel == n.Cancel || old.Of != r.ID && old.Of != r.Back.Run
	})
	if n.Note != (Note{}) {
		n.Note.Reason, n.Note.LocalUser = shorten(oneLine(n.Note.Reason)), shorten(oneLine(n.Note.LocalUser))
		r.Notes = append(r.Notes, n)
	}
}

// Note returns what r.By has said.
func (r Run) Note() Note { return r.noteOf(r.By, false) }

func (r Run) noteOf(by string, cancel bool) Note {
	for _, n := range r.Notes {
		if n.Of == r.ID && n.By == by && n.Cancel == cancel {
			return n.Note
		}
	}
	return Note{}
}
