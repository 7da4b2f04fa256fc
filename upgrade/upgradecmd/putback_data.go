package upgradecmd

import (
	"fmt"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// printIfUnprompted tells the operator before anything is changed what a question would have told, had --yes
// not answered it. It goes to stderr, so that -o json shows it too.
func (s *session) printIfUnprompted(text string) {
	if s.yes {
		s.reporter.Aside(func() { fmt.Fprintln(s.err, text) })
	}
}

// dataAfterPutBack says what has become of the data, and how to get their copy.
func (s *session) dataAfterPutBack(v term.View, p *putback.Plan, out putback.Outcome) []string {
	d := out.Data
	if d == nil || d.Outcome == "" {
		return nil
	}
	lines := screen.Row(v, "data", term.Clean(d.Text))
	when := "if " + term.Clean(p.To) + " cannot read the data"
	if out.Refused != "" {
		lines, when = screen.Row(v, "but", term.Clean(p.To)+" does not start: "+term.Clean(out.Refused)), "to serve again"
	}
	if d.Outcome == tracking.DataUnchecked && !d.Replicated && d.CopyFor(p.To) != nil {
		lines = append(lines, screen.Row(v, "", when+", restore the copy:  "+s.putBackAgain("--"+restoreFlag))...)
	}
	return lines
}

// restoreFlag is that of rollback and put-back with which the operator chooses the copy of the data.
const restoreFlag = "restore-data"
