package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// A member may lose its binary while its accepted turn is still in the run. Its next report must not accept the
// replacement, and must withdraw the turn's result, since the coordinator may end the turn at any moment.
func TestBinaryLostInAnAcceptedTurn(t *testing.T) {
	for name, c := range map[string]struct {
		digest   string
		turn     LocalTurn
		lastWord bool
		accepts  bool
		lost     string
	}{
		"runs the new binary":           {"new", LocalTurn{}, true, true, ""},
		"rolled back":                   {"old", LocalTurn{RollbackReason: "crashed"}, true, false, reasons.PutBack},
		"replaced manually":             {"other", LocalTurn{InstalledManually: true}, true, false, reasons.WrongDigest},
		"rolled back before its result": {"old", LocalTurn{RollbackReason: "crashed"}, false, false, ""},
	} {
		v := three()
		v.Self = "m2"
		v.Local = Local{LocalBinary: LocalBinary{Digest: c.digest}, LocalTurn: c.turn}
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
