package screen

import (
	"slices"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// DownLines formats s, a status from the journal, to follow the error of a command that has got no answer.
func DownLines(v term.View, s *api.Status) []string {
	sit := situation.In(s)
	v.Plain = false // the finding continues the error, and needs no keyword
	finding := term.Wrap("  ", "  ", term.OneLine(findingText(v, sit.Findings[0])), v.Width)
	return slices.Concat(finding, LastOutputLines(v, s.Members[0].Output), StepLines(v, s, sit.Next))
}

// LastOutputLines formats the last output of a server, or says where to find it.
func LastOutputLines(v term.View, output []string) []string {
	if len(output) == 0 {
		return Row(v, "output", "none could be read from here; check the server's log")
	}
	return append([]string{lastOutputHeading}, QuotedOutput(output)...)
}

const lastOutputHeading = "  last output of the server:"

// FirstStep returns the first of the next steps in s on one line.
func FirstStep(v term.View, s *api.Status) string {
	command, text := stepText(v, s, situation.In(s).Next[0])
	if command == "" {
		return text
	}
	return text + ":  " + command
}
