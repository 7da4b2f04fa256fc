package tracking

import "slices"

// What may have become of the data of a member that went back to an earlier program.
const (
	DataKept      = "kept"      // the copied files are unchanged, or that program has checked that it can read them
	DataUnchecked = "unchecked" // the newer program may have changed them, and no check has passed
	DataReplaced  = "replaced"  // by their copy; what was written since was put aside
)

// A DataOutcome is what became of the data of one member.
type DataOutcome struct {
	Run     string `json:"run"` // a program that does not know it keeps it, perhaps in another run
	Member  string `json:"member"`
	Outcome string `json:"outcome"`        // DataKept, DataUnchecked or DataReplaced
	Text    string `json:"text"`           // the same for people
	Rest    string `json:"rest,omitempty"` // path of the copy that was not used, or of what was put aside

	Extra Extra `json:"-"`
}

// NoteData notes d in r, unless the data of another member need more attention: those that were
// not checked come first, then those that were replaced.
func (r *Run) NoteData(d DataOutcome) {
	order := []string{DataKept, DataReplaced, DataUnchecked}
	if was := r.ownData(); was.Member == d.Member || slices.Index(order, d.Outcome) >= slices.Index(order, was.Outcome) {
		d.Run, d.Text, d.Rest = r.ID, shorten(oneLine(d.Text)), shorten(oneLine(d.Rest))
		r.Data = d
	}
}

// ownData is Data if that belongs to r.
func (r Run) ownData() DataOutcome {
	if r.Data.Run != r.ID {
		return DataOutcome{}
	}
	return r.Data
}
