package screen

import (
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// planLibraries returns the lines of the plan command about what binaries with an older library version lack. An
// abridged screen shows only the first few lacks of each group.
func planLibraries(v term.View, groups []api.OlderLibrary) (lines []string) {
	const indent = "           "
	label := "Library"
	for i := range groups {
		group := &groups[i]
		heading := term.Clean(strings.Join(group.Versions, ", ")) + " in " + olderBinaries(v, group) + ":"
		lines = append(lines, term.Wrap(term.Pad(label, len(indent)), indent, heading, v.Width)...)
		label = ""

		lacks := group.Lacks
		if v.Brief && len(lacks) > maxParts {
			lacks = append(lacks[:maxParts:maxParts], fmt.Sprintf("and %d more; see --all", len(lacks)-maxParts))
		}
		for _, lack := range lacks {
			lines = append(lines, term.Wrap(indent+"- ", indent+"  ", term.Clean(lack), v.Width)...)
		}
	}
	return lines
}

// olderBinaries names the binaries of group. A group without names stands for the server that has made the plan.
func olderBinaries(v term.View, group *api.OlderLibrary) string {
	names := Cleaned(group.Members)
	if v.Brief && len(names) > 0 {
		names = []string{Abridged(group.Members)}
	}
	if group.Release != "" {
		names = append(names, "the new binary ("+term.Clean(group.Release)+")")
	}
	if group.RollbackTarget != "" {
		names = append(names, "the rollback target ("+term.Clean(group.RollbackTarget)+")")
	}

	if len(names) == 0 {
		return "the server that made this plan (inspect --binary shows which, and all that it lacks)"
	}
	return AndList(names)
}
