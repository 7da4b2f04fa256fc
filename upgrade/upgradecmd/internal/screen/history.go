package screen

import (
	"fmt"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// HistoryText returns the output of the history command: a heading, the result and any details for each run.
func HistoryText(runs []tracking.Ending) []string {
	if len(runs) == 0 {
		return []string{"No upgrade has ended yet."}
	}
	var lines []string

	for _, e := range runs {
		head := fmt.Sprintf("%s  %s %s -> %s",
			term.Stamp(e.Ended), term.Clean(e.Product), term.Clean(e.From), term.Clean(e.To))
		if e.Kind == tracking.KindRollback {
			head += "  rollback"
		}
		if who := notedText(e.By, e.Note); who != "" {
			head += "  " + who
		}
		lines = append(lines, head, "  "+term.Clean(e.Text))

		if a := e.Analysis; a != nil {
			lines = append(lines, "  canary "+verdictText(*a)+": "+term.Clean(situation.Comparison(*a)))

			// An alarm's cause, such as a change on one route, may not show in the figures above, so it gets a line.
			// Only a verdict that is not final needs it: for a final one, Comparison has returned the cause itself.
			if a.Verdict == tracking.VerdictDegraded && !a.Final {
				lines = append(lines, "  "+term.Clean(a.Version+" "+a.Text))
			}
		}

		if setAside := situation.SetAsideText(&e.Data); setAside != "" {
			if e.Data.Outcome == tracking.DataReplaced && e.Data.Rest != "" {
				setAside += ": " + term.Clean(e.Data.Rest)
			}
			lines = append(lines, "  "+setAside)
		}
		if e.Cut != nil {
			lines = append(lines, "  work was cut on "+term.Clean(situation.CutText(e.Cut)))
		}
		if e.CancelNote != (tracking.Note{}) {
			lines = append(lines, "  cancelled "+notedText(e.CancelledBy, e.CancelNote))
		}
	}
	return lines
}
