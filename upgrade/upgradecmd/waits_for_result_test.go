package upgradecmd

import (
	"strings"
	"testing"
)

func TestWatchByDefault(t *testing.T) {
	tests := []struct {
		name, script, line, answer string
		waits                      bool
	}{
		{name: "confirmed at a prompt", script: "cluster-finished", line: "rollback", answer: "y\n", waits: true},
		{name: "confirmed by a flag", script: "cluster-finished", line: "rollback --yes", waits: true},
		{name: "asked to wait", script: "cluster-finished", line: "rollback --yes --watch", waits: true},
		{name: "asked not to wait", script: "cluster-finished", line: "rollback --watch=false", answer: "y\n", waits: false},
		{name: "start on a script's terminal", script: "alone-staged", line: "start", waits: false},
		{name: "retry on a script's terminal", script: "cluster-retry", line: "retry", waits: true},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			r := run(t, setup{script: tc.script, width: 80, stdin: tc.answer, args: upgradeWords(tc.line)})
			text := r.text()

			returnedEarly := strings.Contains(text, "has not finished")
			hasResult := strings.Contains(text, "rolled back: ") || strings.Contains(text, "finished: ")
			if r.code != CodeOK || hasResult != tc.waits || returnedEarly == tc.waits {
				t.Errorf("exit code %d, want 0 with waiting %v:\n%s", r.code, tc.waits, text)
			}
		})
	}
}

func TestFailedRollbackFailsInEveryOutput(t *testing.T) {
	for _, flags := range []string{"", "-o json", "--progress none"} {
		r := run(t, setup{script: "cluster-finished", change: rollbackFails, args: upgradeWords("rollback --yes " + flags)})
		if r.code != CodeFailed {
			t.Errorf("want the exit code %d:\n%s", CodeFailed, r.text())
		}
	}
}
