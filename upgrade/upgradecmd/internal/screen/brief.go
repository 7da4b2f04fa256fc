package screen

import (
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// Limits of a brief status in plain output.
const (
	plainRows  = 8 // members
	plainLines = 2 // of the transcript
)

// briefPlain abridges the status of a large cluster for scripts. It returns a few members that have problems or are
// upgrading, and a key=value line that counts the others.
func briefPlain(s *api.Status) (members []api.StatusMember, more []string) {
	members, rest := notables(s, plainRows)
	line := fmt.Sprintf("more=%d", len(s.Members)-len(members))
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
