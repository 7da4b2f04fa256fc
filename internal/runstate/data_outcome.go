package runstate

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/oneline"
	"github.com/leaderlast/leaderlast/tracking"
)

// NoteData stores d, the effect of a rollback on one member's data, in r.Data. It keeps another member's outcome
// instead if that needs more attention: [tracking.DataUnchecked] ranks highest, then [tracking.DataReplaced].
// Either way, it keeps that writes were set aside.
func (r *Run) NoteData(d tracking.DataOutcome) {
	byAttention := []string{tracking.DataKept, tracking.DataReplaced, tracking.DataUnchecked}
	stored := r.Data
	storedRanksHigher := slices.Index(byAttention, stored.Outcome) > slices.Index(byAttention, d.Outcome)
	d.SetAside = d.SetAside || stored.SetAside
	if stored.Member != d.Member && storedRanksHigher {
		r.Data.SetAside = d.SetAside
		return
	}

	d.Run = r.ID
	d.Text = shorten(oneline.Escape(d.Text))
	d.Rest = shorten(oneline.Escape(d.Rest))
	r.Data = d
}
