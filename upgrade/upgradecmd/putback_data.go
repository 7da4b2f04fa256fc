package upgradecmd

import (
	"fmt"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard/putback"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// restoreText says what becomes of the data when the copy f is restored.
func restoreText(where string, f api.DataFile) string {
	text := "The data" + where + " are replaced by their copy " + fileText(f) + "."
	if f.Size == 0 {
		return text + " That copy is EMPTY: all data are put aside, and stay there until a commit."
	}
	return text + " All that was written since is put aside, and stays there until a commit."
}

// sayFirst tells the operator before anything is changed what a question would have told, had --yes
// not answered it. It goes to stderr, so that -o json shows it too.
func (s *session) sayFirst(text string) {
	if s.yes {
		s.reporter.aside(func() { fmt.Fprintln(s.err, text) })
	}
}

// dataAfterPutBack says what has become of the data, and how to get their copy.
func (s *session) dataAfterPutBack(v term.View, p *putback.Plan, out putback.Outcome) []string {
	d := out.Data
	if d == nil || d.Outcome == "" {
		return nil
	}
	lines := row(v, "data", term.Clean(d.Text))
	when := "if " + term.Clean(p.To) + " cannot read them"
	if out.Refused != "" {
		lines, when = row(v, "but", term.Clean(p.To)+" does not start: "+term.Clean(out.Refused)), "to serve again"
	}
	if d.Outcome == tracking.DataUnchecked && !d.Replicated && d.CopyFor(p.To) != nil {
		lines = append(lines, row(v, "", when+", take that copy:  "+s.putBackAgain("--"+restoreFlag))...)
	}
	return lines
}
