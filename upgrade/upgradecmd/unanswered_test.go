package upgradecmd

import (
	"strings"
	"testing"
)

func m1Hangs(s *script) { s.Begin.Hang = []string{"m1"} }

// A member that accepts connections but hangs is named on stderr, and another one responds. Machine-readable output is
// unchanged.
func TestSilentMemberIsNamed(t *testing.T) {
	const line = "no response yet from https://10.0.0.11:8092; asking https://10.0.0.12:8092 too\n"
	for _, args := range []string{
		"status", "status -o json", "status --progress=none", "check", "plan", "status --watch --timeout 20s", "pause", "unstage --yes",
	} {
		change := func(s *script) { m1Hangs(s); mayPause(s) }
		r := run(t, setup{script: "cluster-working", args: append([]string{"upgrade"}, strings.Fields(args)...), change: change})
		if r.code == CodeUnknown || r.code == CodeError {
			t.Errorf("%s: exit code %d", args, r.code)
		}
		if got := r.err.String(); strings.Count(got, line) != 1 {
			t.Errorf("%s: stderr is %q", args, got)
		}
		if out := r.out.String(); strings.Contains(out, "no response yet") {
			t.Errorf("%s: stdout is %q", args, out)
		}
	}
	r := run(t, setup{script: "cluster-finished", width: 100, change: m1Hangs, args: []string{"upgrade", "status"}})
	if got := r.screen.Text(); !strings.HasPrefix(got, "✓ provd") || r.code != CodeOK {
		t.Errorf("on a terminal, exit code %d:\n%s", r.code, got)
	}
}
