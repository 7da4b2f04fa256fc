package runstate

import (
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// A binary that does not know the notes keeps them when it begins another run, or when another caller starts the
// staged release.
func TestNoteStaysWithItsRunAndPrincipal(t *testing.T) {
	r, note := Run{ID: "A", By: "jane"}, tracking.Note{Reason: "CHG-1"}
	r.SetNote(RunNote{Of: "A", By: "jane", Note: note})
	next, other := r, r
	next.ID, other.By = "B", "joe"
	if r.Note() != note || next.Note() != (tracking.Note{}) || other.Note() != (tracking.Note{}) {
		t.Errorf("own: %v, next run: %v, other principal: %v", r.Note(), next.Note(), other.Note())
	}
	if next.SetNote(RunNote{Of: "B", By: "jane"}); len(next.Notes) > 0 || r.Note() != note {
		t.Errorf("next run: %v, the one before: %v", next.Notes, r.Notes)
	}
}
