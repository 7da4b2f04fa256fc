package upgradecmd

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A late rollback and a withdrawal show in every form of the status. Only the withdrawal is critical.
func TestStrictStatus(t *testing.T) {
	rolledBack := func(s *script) { s.Begin.Status["rolled_back"] = "4.13.0" }
	withdrawn := func(s *script) {
		s.Begin.Status["feed"] = api.StatusFeed{Withdrawn: "4.13.0 was withdrawn: loses data"}
	}

	tests := []struct {
		script              string
		change              func(*script)
		plain, code, strict int
	}{
		{script: "alone-finished", code: CodeOK, strict: CodeOK},
		{script: "cluster-working", code: CodeWorking, strict: CodeWorking},
		{script: "alone-staged", code: CodeStaged, strict: CodeStaged},
		{script: "alone-finished", change: rolledBack, code: CodeOK, strict: CodeAlarm},
		{script: "alone-staged", change: rolledBack, code: CodeStaged, strict: CodeAlarm},
		{script: "alone-staged", change: withdrawn, plain: CodeAlarm, code: CodeStaged, strict: CodeAlarm},
		{script: "cluster-working", change: withdrawn, plain: CodeAlarm, code: CodeWorking, strict: CodeAlarm},
		{script: "cluster-retry", change: withdrawn, plain: CodeFailed, code: CodeFailed, strict: CodeFailed},
	}
	for _, tc := range tests {
		codes := map[string]int{"": tc.plain, "--fresh": tc.plain, "--exit-code": tc.code, "--strict": tc.strict, "--strict -o json": tc.strict}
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

// No form of the status succeeds with facts that may be out of date, or beside a member that is down.
func TestStatusFailsIfStaleOrCritical(t *testing.T) {
	stale := func(s *script) { s.Begin.Status["stale"] = true }
	tests := []struct {
		line   string
		change func(*script)
		want   int
	}{
		{line: "status", change: stale, want: CodeUnknown},
		{line: "status -o json", change: stale, want: CodeUnknown},
		{line: "status --fresh", change: stale, want: CodeUnknown},
		{line: "status --exit-code", change: stale, want: CodeUnknown},
		{line: "status --strict", change: stale, want: CodeUnknown},
		{line: "status --watch", change: keptAway, want: CodeNeedsHands},
		{line: "status --member m1", change: keptAway, want: CodeOK},
	}
	for _, tc := range tests {
		r := run(t, setup{script: "cluster-finished", change: tc.change, args: upgradeWords(tc.line)})
		if r.code != tc.want {
			t.Errorf("want the exit code %d:\n%s", tc.want, r.text())
		}
	}
}
