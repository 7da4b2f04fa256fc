package journal

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// Every combination of facts leads to a safe action, and the table in doc.go matches the code.
func TestRecoveryTable(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	var table []string
	for line := range strings.Lines(string(doc)) {
		table = append(table, strings.Join(strings.Fields(strings.TrimPrefix(line, "//")), " "))
	}
	rows := map[string][]recovery{}
	for _, phase := range []phase{PhaseNone, PhaseClaimed, PhaseReplacing, PhaseRunning, PhaseReturning} {
		for _, runs := range []swap.Origin{swap.OldBinary, swap.NewBinary, swap.Foreign} {
			for i := range 32 {
				for _, previous := range []swap.Origin{swap.OldBinary, swap.NewBinary, swap.Foreign, swap.Missing} {
					f := Found{Runs: runs, Phase: phase, Confirmed: i&1 > 0, Spent: i&2 > 0, NoWayBack: i&4 > 0, Unfit: i&8 > 0, Beside: i&16 > 0, Previous: previous}
					r := f.Recovery()
					row := fmt.Sprintf("%s %s", cmp.Or(string(phase), "(none)"), runs)
					if !slices.Contains(rows[row], r) {
						rows[row] = append(rows[row], r)
					}
					switch {
					case f.Beside && (r == StartRollsBack || r == StartOnTrial || r == StartStuck):
						t.Errorf("%+v: judges the binary of another process", f)
					case r == StartDuplicate && (!f.Beside || f.Runs != swap.NewBinary):
						t.Errorf("%+v: is not a duplicate of the binary on trial", f)
					case r == StartRollsBack && (f.Previous != swap.OldBinary || f.NoWayBack || f.Runs != swap.NewBinary):
						t.Errorf("%+v: rolls back although that is impossible or already done", f)
					case r == StartRollsBack && f.Phase != PhaseReturning && (f.Confirmed || !f.Spent && !f.Unfit):
						t.Errorf("%+v: rolls back a binary that is confirmed, or has starts left and is fit", f)
					case r == StartOnTrial && (f.Confirmed || f.Unfit || f.Runs != swap.NewBinary):
						t.Errorf("%+v: counts a start of a binary that is not on trial, or is unfit", f)
					case f.Phase == PhaseReturning && f.Runs == swap.OldBinary && r != StartRolledBack:
						t.Errorf("%+v: the rollback is not reported", f)
					}
				}
			}
		}
	}
	for row, all := range rows {
		var words []string
		for _, r := range all {
			words = append(words, string(r))
		}
		slices.Sort(words)
		if line := row + " " + strings.Join(words, "; "); !slices.Contains(table, line) {
			t.Errorf("doc.go has no line %q", line)
		}
	}
}
