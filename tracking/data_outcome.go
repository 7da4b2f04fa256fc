package tracking

import "slices"

// Values of [DataOutcome.Outcome]: what happened to a member's application data when it rolled back.
const (
	DataKept      = "kept"      // the backed-up files are unchanged, or the previous binary checked it can read them
	DataUnchecked = "unchecked" // the newer binary may have changed the data, and no check has passed
	DataReplaced  = "replaced"  // the backup was restored, and the newer data were moved aside
)

// A DataOutcome describes what happened to one member's application data when it rolled back.
type DataOutcome struct {
	// Run is the ID of the run that this value belongs to.
	Run string `json:"run"`

	// Member is the ID of the member that rolled back.
	Member string `json:"member"`

	// Outcome is [DataKept], [DataUnchecked] or [DataReplaced].
	Outcome string `json:"outcome"`

	// Text describes the outcome for the operator.
	Text string `json:"text"`

	// Rest is the path of the files that are left over: the unused backup, or the data that were moved aside.
	Rest string `json:"rest,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

// NoteData stores d, the effect of a rollback on one member's data, in r.Data. It keeps another member's outcome
// instead if that needs more attention: [DataUnchecked] ranks highest, then [DataReplaced].
func (r *Run) NoteData(d DataOutcome) {
	byAttention := []string{DataKept, DataReplaced, DataUnchecked}
	stored := r.Data
	storedRanksHigher := slices.Index(byAttention, stored.Outcome) > slices.Index(byAttention, d.Outcome)
	if stored.Member != d.Member && storedRanksHigher {
		return
	}

	d.Run = r.ID
	d.Text = shorten(oneLine(d.Text))
	d.Rest = shorten(oneLine(d.Rest))
	r.Data = d
}
