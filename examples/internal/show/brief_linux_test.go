package show

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestBriefOutputKeepsProblems(t *testing.T) {
	const report = `echo '{"checks": [{"id": "a", "result": "pass"},
		{"member": "m1", "id": "b", "result": "fail", "severity": "warning", "title": "Slow."},
		{"member": "m2", "id": "c", "result": "fail", "severity": "blocker", "title": "Full.", "seen": "0 B"}]}'`
	for _, c := range []struct {
		check        bool
		script, want string
	}{
		{false, "echo done", ""},
		{false, "echo done; echo careful >&2", "careful\n"},
		{false, "echo warning: old", "warning: old\n"},
		{false, "echo refused; exit 3", "refused\n"},
		{true, "echo unreachable; exit 7", "unreachable\n"},
		{true, report + "; exit 3", "! m1 b: Slow.\n✗ m2 c: Full. (0 B)\n✗ checked   1 pass, 1 warn, 1 fail\n"},
	} {
		var out strings.Builder
		s := Scene{Out: &out, Dir: t.TempDir(), Binary: "/bin/sh"}
		err := os.WriteFile(filepath.Join(s.Dir, "upgrade"), []byte(c.script), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		if c.check {
			err = s.Check(t.Context(), "next.zip")
		} else {
			err = s.Quiet(t.Context(), "upgrade")
		}
		_, got, _ := strings.Cut(out.String(), "\n") // after the command line
		if got != c.want || (err != nil) != strings.Contains(c.script, "exit") {
			t.Errorf("%s: printed %q with error %v, want %q", c.script, got, err, c.want)
		}
	}
}
