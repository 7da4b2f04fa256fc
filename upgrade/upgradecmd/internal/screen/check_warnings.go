package screen

import (
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// CheckWarningLines states what each of the checks in warnings has found. The check command has the fixes.
func CheckWarningLines(v term.View, warnings []api.Check) (lines []string) {
	if v.Brief {
		return briefProblems(v, warnings)
	}

	for _, c := range mergeIdentical(warnings) {
		text := c.Title
		if c.Seen != "" {
			text = strings.TrimSuffix(text, ".") + ": " + strings.TrimSuffix(c.Seen, ".") + "."
		}
		if c.Member != "" {
			text = c.Member + ": " + text
		}
		if v.Plain {
			text = "warning " + text
		}
		lines = append(lines, withSeveritySign(v, situation.Warning, term.Clean(text))...)
	}
	return lines
}
