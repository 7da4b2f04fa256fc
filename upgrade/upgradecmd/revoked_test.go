package upgradecmd

import (
	"strings"
	"testing"
)

// A rollback to a release whose key is no longer trusted is allowed, but warns first, with or without a prompt.
func TestRollbackToARevokedRelease(t *testing.T) {
	for _, c := range []struct {
		width  int
		stdin  string
		script string
		args   []string
		code   int
	}{
		{80, "y\n", "cluster-finished", []string{"rollback"}, CodeOK},
		{80, "n\n", "cluster-finished", []string{"rollback"}, CodeRefused},
		{0, "", "cluster-finished", []string{"rollback", "--yes"}, CodeOK},
		{0, "", "cluster-finished", []string{"rollback"}, CodeUsage},
		{80, "n\n", "cluster-working", []string{"rollback", "--now"}, CodeRefused},
	} {
		for _, revoked := range []bool{true, false} {
			change := func(s *script) {
				for _, m := range s.Begin.Members {
					if revoked {
						m["previous"], m["previous_revoked"] = "4.11.2", []any{"0123456789ABCDEF"}
					}
				}
			}
			r := run(t, setup{script: c.script, width: c.width, stdin: c.stdin, change: change, args: append([]string{"upgrade"}, c.args...)})
			text := strings.Join(strings.Fields(r.text()), " ")
			const warning = "warning: 4.11.2 was signed by 0123456789ABCDEF, which is no longer trusted on m1, m2, m3."
			if r.code != c.code || strings.Contains(text, warning) != revoked {
				t.Errorf("%q, revoked: %v: exit code %d\n%s", c.args, revoked, r.code, r.text())
			}
		}
	}
}
