package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// A member may lose its binary while its accepted turn is still in the run. Its next report must not accept what runs
// instead, and has to withdraw its last word, since the coordinator may end the turn at any moment.
func TestBinaryLostInAnAcceptedTurn(t *testing.T) {
	for name, c := range map[string]struct {
		local    Local
		lastWord bool
		accepts  bool
		lost     string
	}{
		"runs the new binary":              {Local{Program: "new"}, true, true, ""},
		"rolled back":                      {Local{Program: "old", PutBack: "crashed"}, true, false, reasons.PutBack},
		"replaced manually":                {Local{Program: "other", ByHand: true}, true, false, reasons.WrongDigest},
		"rolled back before its last word": {Local{Program: "old", PutBack: "crashed"}, false, false, ""},
	} {
		v := three()
		v.Self, v.Local = "m2", c.local
		v.turnOf2(tracking.Accepted, nil)
		if c.lastWord {
			v.report("m2", func(r *tracking.Report) {
				r.Last = &tracking.LastWord{Run: "R", Attempt: 1, State: tracking.Done, Program: "new"}
			})
		}
		lost := ""
		if w := v.LostBinary(); w != nil {
			lost = w.Reason
		}
		if accepts := v.AcceptedTurn() != nil; accepts != c.accepts || lost != c.lost {
			t.Errorf("%s: accepts %t, lost %q; want %t, %q", name, accepts, lost, c.accepts, c.lost)
		}
	}
}
