package screen

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// briefScreen lays out the status of a large cluster in height lines: head, the upgrade's batches (waves) and member
// counts, a table of members, and tail. The table gets the remaining space.
func briefScreen(v term.View, s *api.Status, head, tail []string, height int) []string {
	waves := wavesLines(v, s)
	counts := countLines(v, s)

	forWavesAndTail := height - len(head) - len(counts)
	if !situation.Ended(s) {
		// The run has no result yet that would name failed members, so reserve space for the table of members.
		forWavesAndTail -= len(rowLines(v, s, 0)) // a height of 0 gives the smallest table
	}

	// If waves and tail do not fit, drop the blank lines of tail first, and then paragraphs about the waves.
	if len(waves)+len(tail) > forWavesAndTail {
		tail = slices.DeleteFunc(tail, func(line string) bool { return line == "" })
	}
	for len(waves) > 0 && len(waves)+len(tail) > forWavesAndTail {
		waves = withoutLastParagraph(waves)
	}

	lines := slices.Concat(head, waves, counts)
	lines = append(lines, briefTableLines(v, s, height-len(lines)-len(tail))...)
	return append(lines, tail...)
}

// briefTableLines returns the table of members for height lines, after a blank line if there is space for one. If space
// is short, a run that has ended gets no table, because its result already names the members that have failed.
func briefTableLines(v term.View, s *api.Status, height int) []string {
	const minTable = minRows + 2 // with the table's heading, and the line that counts the members not shown
	if height <= minTable {
		if situation.Ended(s) {
			return nil
		}
		return rowLines(v, s, height)
	}

	rows := rowLines(v, s, height-1)
	if len(rows) == 0 {
		return nil
	}
	return append([]string{""}, rows...)
}

// withoutLastParagraph drops the last line that is not indented, with the indented lines that continue it.
func withoutLastParagraph(lines []string) []string {
	start := len(lines) - 1
	for start > 0 && strings.HasPrefix(lines[start], " ") {
		start--
	}
	return lines[:start]
}

// Limits of a brief status in plain output.
const (
	plainRows  = 8 // members
	plainLines = 2 // of the transcript
)

// briefPlain abridges the status of a large cluster for scripts. It returns a few members that have problems or are
// upgrading, and a key=value line that counts the others.
func briefPlain(v term.View, s *api.Status) (members []api.StatusMember, more []string) {
	shown, rest := notables(v, s, plainRows)
	for _, m := range shown {
		members = append(members, *m.StatusMember)
	}
	line := fmt.Sprintf("more=%d", len(s.Members)-len(shown))
	for _, kind := range rest.keys() {
		line += fmt.Sprintf("  %s=%d", strings.ReplaceAll(kind, " ", "_"), rest[kind])
	}
	return members, []string{line + "  # --all lists them"}
}

// briefDataFiles summarizes the application data that a large cluster retains, with total sizes instead of paths: the
// pre-upgrade copies, and newer data that was set aside when a rollback restored such a copy.
func briefDataFiles(s *api.Status) (texts []string) {
	var aside, copies dataTotal
	for _, m := range s.Members {
		if m.Data != nil {
			aside.add(m.ID, m.Data.Aside)
			copies.add(m.ID, m.Data.Copies)
		}
	}

	if len(aside.members) > 0 {
		texts = append(texts, fmt.Sprintf("data that was set aside on %s, and exists nowhere else (%s)",
			Abridged(aside.members), term.SizeText(aside.size)))
	}
	if len(copies.members) > 0 {
		texts = append(texts, fmt.Sprintf("the copies of the data on %s (%s)",
			CountOf(s, copies.members), term.SizeText(copies.size)))
	}
	return texts
}

// A dataTotal sums up data files of one kind across members.
type dataTotal struct {
	members []string // those that have such files
	size    int64
}

func (t *dataTotal) add(id string, files []api.DataFile) {
	if len(files) > 0 {
		t.members = append(t.members, term.Clean(id))
	}
	for _, f := range files {
		t.size += f.Size
	}
}

// screenRows returns how many lines an abridged screen may use, leaving one for the shell prompt.
func screenRows(v term.View) int { return max(v.Height, 24) - 1 }
