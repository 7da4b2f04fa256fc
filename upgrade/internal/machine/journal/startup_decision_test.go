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

// everyFound returns every combination of facts that a starting process can find.
func everyFound() []Found {
	var all []Found
	for _, phase := range []phase{PhaseNone, PhaseClaimed, PhaseReplacing, PhaseRunning, PhaseReturning} {
		for _, runs := range []swap.Origin{swap.OldBinary, swap.NewBinary, swap.Foreign} {
			for _, previous := range []swap.Origin{swap.OldBinary, swap.NewBinary, swap.Foreign, swap.Missing} {
				for bits := range 1 << 5 { // one bit for each boolean
					all = append(all, Found{
						Phase:     phase,
						Runs:      runs,
						Previous:  previous,
						Confirmed: bits&1 != 0,
						Spent:     bits&2 != 0,
						NoWayBack: bits&4 != 0,
						Unfit:     bits&8 != 0,
						Beside:    bits&16 != 0,
					})
				}
			}
		}
	}
	return all
}

// Every combination of facts leads to a safe action.
func TestRecoveryIsSafe(t *testing.T) {
	for _, found := range everyFound() {
		action := found.Recovery()
		check := func(holds bool, rule string) {
			t.Helper()
			if !holds {
				t.Errorf("%+v: action %q breaks the rule: %s", found, action, rule)
			}
		}

		runsNew := found.Runs == swap.NewBinary
		returning := found.Phase == PhaseReturning
		switch action {
		case StartDuplicate:
			check(found.Beside && runsNew, "only a second process of the new binary is a duplicate")

		case StartOnTrial:
			check(!found.Beside, "the binary of another process is not judged")
			check(runsNew && !found.Confirmed, "only the unconfirmed new binary is on trial")
			check(!found.Unfit, "an unfit binary gets no trial")

		case StartRollsBack:
			failed := found.Spent || found.Unfit
			failedTrial := failed && !found.Confirmed
			check(!found.Beside, "the binary of another process is not judged")
			check(runsNew, "only the new binary is rolled back")
			check(found.Previous == swap.OldBinary, "a rollback needs the previous binary")
			check(!found.NoWayBack, "NoWayBack forbids a rollback")
			check(returning || failedTrial, "only a failed trial begins a rollback")

		case StartStuck:
			check(!found.Beside, "the binary of another process is not judged")
		}

		if returning && found.Runs == swap.OldBinary {
			check(action == StartRolledBack, "a finished rollback is reported")
		}
	}
}

// The table in doc.go lists, for each phase and installed binary, exactly the actions that the code may take.
func TestRecoveryTable(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	var docLines []string // without comment markers and alignment
	for line := range strings.Lines(string(doc)) {
		words := strings.Fields(strings.TrimPrefix(line, "//"))
		docLines = append(docLines, strings.Join(words, " "))
	}

	actionsByRow := map[string][]string{}
	for _, found := range everyFound() {
		row := fmt.Sprintf("%s %s", cmp.Or(string(found.Phase), "(none)"), found.Runs)
		action := string(found.Recovery())
		if !slices.Contains(actionsByRow[row], action) {
			actionsByRow[row] = append(actionsByRow[row], action)
		}
	}

	for row, actions := range actionsByRow {
		slices.Sort(actions)
		want := row + " " + strings.Join(actions, "; ")
		if !slices.Contains(docLines, want) {
			t.Errorf("doc.go has no line %q", want)
		}
	}
}
