package tracking

import "testing"

// The result of a run reports the data that need the most attention.
func TestNoteData(t *testing.T) {
	r := Run{ID: "A"}
	r.Ended = r.Ended.AddDate(2000, 0, 0)
	for _, c := range []struct{ member, outcome, want string }{
		{"m1", DataKept, "m1"}, {"m2", DataUnchecked, "m2"}, {"m3", DataReplaced, "m2"}, {"m2", DataKept, "m2"}, {"m4", DataReplaced, "m4"},
	} {
		r.NoteData(DataOutcome{Member: c.member, Outcome: c.outcome})
		if e, _ := r.Ending(); e.Data.Member != c.want {
			t.Errorf("after %s %s: %+v", c.member, c.outcome, e.Data)
		}
	}
}
