package runstate

import (
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// The result of a run reports the data that need the most attention.
func TestNoteData(t *testing.T) {
	r := Run{ID: "A"}
	r.Ended = r.Ended.AddDate(2000, 0, 0)
	for _, c := range []struct{ member, outcome, want string }{
		{"m1", tracking.DataKept, "m1"}, {"m2", tracking.DataUnchecked, "m2"}, {"m3", tracking.DataReplaced, "m2"}, {"m2", tracking.DataKept, "m2"}, {"m4", tracking.DataReplaced, "m4"},
	} {
		r.NoteData(tracking.DataOutcome{Member: c.member, Outcome: c.outcome})
		if e, _ := r.Ending(); e.Data.Member != c.want {
			t.Errorf("after %s %s: %+v", c.member, c.outcome, e.Data)
		}
	}
}

func TestNoteDataKeepsWritesSetAside(t *testing.T) {
	replaced := tracking.DataOutcome{Member: "m1", Outcome: tracking.DataReplaced, SetAside: true}
	unchecked := tracking.DataOutcome{Member: "m2", Outcome: tracking.DataUnchecked}

	for _, order := range [][]tracking.DataOutcome{{replaced, unchecked}, {unchecked, replaced}} {
		r := Run{ID: "A"}
		for _, outcome := range order {
			r.NoteData(outcome)
		}
		if !r.Data.SetAside {
			t.Errorf("after %+v: %+v", order, r.Data)
		}
	}
}
