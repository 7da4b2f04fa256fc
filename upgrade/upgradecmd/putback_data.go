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
	return "The data" + where + " are replaced by their copy " + fileText(f) +
		". All that was written since is put aside, and stays there until a commit."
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
	if d.Outcome == tracking.DataUnchecked && !d.Replicated && d.CopyFor(p.To) != nil {
		lines = append(lines, row(v, "", "if "+term.Clean(p.To)+" cannot read them, take that copy:  "+s.putBackAgain("--"+restoreFlag))...)
	}
	return lines
}
