package upgradecmd

import (
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// outputLines shows what the failed program wrote last, on the first member that tells. Lines are not
// wrapped, so that they can be copied and searched for.
func outputLines(s api.Status) (lines []string) {
	var shown *api.StatusMember
	for i, m := range s.Members {
		if len(m.Output) > 0 && (shown == nil || s.Run != nil && m.ID == deref(s.Run.FailedMember)) {
			shown = &s.Members[i]
		}
	}
	if shown == nil {
		return nil
	}
	lines = []string{"  output of the failed binary on " + term.Clean(shown.ID) + ":"}
	for _, line := range shown.Output {
		lines = append(lines, "    | "+term.Clean(line))
	}
	return lines
}

// outputPlain is the output of every member that tells, for programs.
func outputPlain(s api.Status) (lines []string) {
	for _, m := range s.Members {
		for _, line := range m.Output {
			lines = append(lines, "output member="+term.Clean(m.ID)+" text="+term.Quote(line))
		}
	}
	return lines
}
