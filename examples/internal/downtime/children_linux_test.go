package downtime

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func TestCutChildrenAreReported(t *testing.T) {
	t.Parallel()
	const pipe, signal = "closed the pipes of 1 child process: piped", "killed 1 child process: tied"
	matrix := tiertest.NewMatrix(t, "upgrade")
	for name, c := range map[string]struct {
		env, first, command string
		want                []string
	}{
		"upgrade":   {command: upgradeCommand, want: []string{pipe, signal}},
		"restart":   {command: "restart --yes --watch", want: []string{pipe, signal}},
		"rollback":  {first: upgradeCommand, command: "rollback --yes --watch", want: []string{pipe, signal}},
		"hand-over": {env: handOver, command: upgradeCommand, want: []string{pipe}},
	} {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, c.env)
			if c.first != "" {
				s.run(c.first)
			}
			for _, kind := range []string{"piped", "tied", "independent"} {
				_, err := s.Get("/job/" + kind)
				s.Must(err)
			}
			s.run("check", "1 child process has a pipe to the server (piped")

			s.run(c.command)
			for _, text := range c.want {
				s.awaitStatus(text)
			}
			if out := s.run("status"); strings.Contains(out, "independent") {
				t.Errorf("the status names a child that has survived: %s", out)
			}
		})
	}
}
