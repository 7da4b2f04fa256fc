package upgradecmd

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A late rollback and a withdrawal show in every form of the status, and change only the exit code of --strict.
func TestStrictStatus(t *testing.T) {
	rolledBack := func(s *script) { s.Begin.Status["rolled_back"] = "4.13.0" }
	withdrawn := func(s *script) {
		s.Begin.Status["feed"] = api.StatusFeed{Withdrawn: "4.13.0 was withdrawn: loses data"}
	}

	tests := []struct {
		script       string
		change       func(*script)
		code, strict int
	}{
		{script: "alone-finished", code: CodeOK, strict: CodeOK},
		{script: "alone-staged", code: CodeStaged, strict: CodeStaged},
		{script: "alone-finished", change: rolledBack, code: CodeOK, strict: CodeAlarm},
		{script: "alone-staged", change: rolledBack, code: CodeStaged, strict: CodeAlarm},
		{script: "alone-staged", change: withdrawn, code: CodeStaged, strict: CodeAlarm},
		{script: "cluster-working", change: withdrawn, code: CodeWorking, strict: CodeAlarm},
		{script: "cluster-retry", change: withdrawn, code: CodeFailed, strict: CodeFailed},
	}
	for _, tc := range tests {
		codes := map[string]int{"": CodeOK, "--exit-code": tc.code, "--strict": tc.strict, "--strict -o json": tc.strict}
		for flags, want := range codes {
			for _, width := range []int{0, 80} {
				args := upgradeWords("status " + flags)
				r := run(t, setup{script: tc.script, width: width, change: tc.change, args: args})
				if text := r.text(); r.code != want || strings.Contains(text, "4.13.0 was") != (tc.change != nil) {
					t.Errorf("%s: want the exit code %d:\n%s", tc.script, want, text)
				}
			}
		}
	}
}
