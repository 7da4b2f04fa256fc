package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A member may lose its binary while its accepted turn is still in the run. Its next report must not accept the
// replacement, and must withdraw the turn's result, since the coordinator may end the turn at any moment.
func TestBinaryLostInAnAcceptedTurn(t *testing.T) {
	for name, c := range map[string]struct {
		digest      string // of the running binary
		turn        LocalTurn
		hasReported bool // that its turn is done
		wantAccepts bool
		wantLost    string // the reason that it reports
	}{
		"runs the new binary": {
			digest:      "new",
			hasReported: true,
			wantAccepts: true,
		},
		"rolled back": {
			digest:      "old",
			turn:        LocalTurn{RollbackReason: "crashed"},
			hasReported: true,
			wantLost:    reasons.PutBack,
		},
		"replaced manually": {
			digest:      "other",
			turn:        LocalTurn{InstalledManually: true},
			hasReported: true,
			wantLost:    reasons.WrongDigest,
		},
		"rolled back before its result": {
			digest:      "old",
			turn:        LocalTurn{RollbackReason: "crashed"},
			wantAccepts: false,
			wantLost:    "", // there is no result to withdraw
		},
	} {
		v := three()
		v.Self = "m2"
		v.Local = Local{LocalBinary: LocalBinary{Digest: c.digest}, LocalTurn: c.turn}
		v.turnOf2(tracking.Accepted, nil)
		if c.hasReported {
			v.report("m2", func(r *runstate.Report) {
				r.Last = &runstate.LastWord{Run: "R", Attempt: 1, State: tracking.Done, Program: "new"}
			})
		}

		accepts := v.AcceptedTurn() != nil
		lost := ""
		if result := v.LostBinary(); result != nil {
			lost = result.Reason
		}

		if accepts != c.wantAccepts || lost != c.wantLost {
			t.Errorf("%s: accepts %t, lost %q; want %t, %q", name, accepts, lost, c.wantAccepts, c.wantLost)
		}
	}
}
