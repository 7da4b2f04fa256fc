package upgradecmd

import (
	"fmt"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// printIfUnprompted prints text, a warning from a confirmation prompt, if --yes suppresses that prompt. It writes to
// stderr, so that the warning also appears with -o json.
func (s *session) printIfUnprompted(text string) {
	if s.yes {
		s.reporter.Aside(func() { fmt.Fprintln(s.err, text) })
	}
}

// dataAfterPutBack returns lines that describe the application's data after a local rollback, and how to restore its
// pre-upgrade copy.
func (s *session) dataAfterPutBack(v term.View, p *putback.Plan, out putback.Outcome) []string {
	d := out.Data
	if d == nil || d.Outcome == "" {
		return nil
	}
	lines := screen.Row(v, "data", term.Clean(d.Text))
	when := "if " + term.Clean(p.To) + " cannot read the data"
	if out.Refused != "" {
		lines = screen.Row(v, "but", term.Clean(p.To)+" does not start: "+term.Clean(out.Refused))
		when = "to serve again"
	}
	if d.Outcome == tracking.DataUnchecked && !d.Replicated && d.CopyFor(p.To) != nil {
		lines = append(lines, screen.Row(v, "", when+", restore the copy:  "+s.putBackAgain("--"+restoreFlag))...)
	}
	return lines
}

// restoreFlag is the flag of rollback and put-back that restores the pre-upgrade copy of the data.
const restoreFlag = "restore-data"
