package cleanup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/apptest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

const (
	previous = apptest.Previous
	release  = apptest.Release

	upgradeCommand = "--yes RELEASE"
)

var builds = apptest.NewBuilds()

func TestMain(m *testing.M) { servertest.Main(m, 8, builds) }

// An app is one installation of the previous version.
type app struct{ apptest.App }

// install prepares a parallel test of a server with the given habits. It does not start the server.
func install(t *testing.T, habits string, env ...string) app {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()

	s := app{apptest.Install(t, builds, append(env, "VOTES=1", "READABLE=always", "HABITS="+habits)...)}
	if strings.Contains(habits, "removes its socket") {
		s.Network = "unix"
		s.Addr = s.Path("app.sock")
	}
	return s
}

// start installs the server, starts it without a supervisor, and gives it one vote.
func start(t *testing.T, habits string, env ...string) app {
	s := install(t, habits, env...)
	s.Start(s.Command("./app"))
	s.wantVotes(previous, 0)
	s.vote()
	return s
}

func (s app) vote() {
	s.Helper()
	_, err := s.Get("/vote/ping")
	s.Must(err)
}

// wantVotes waits until version serves, and checks its count.
func (s app) wantVotes(version string, want int) {
	s.Helper()
	var got int
	s.Await(version+" serves", func() bool {
		answer, _ := s.Get("/votes/ping")
		_, err := fmt.Sscanf(answer, version+" %d", &got)
		return err == nil
	})
	if got != want {
		s.Fatalf("%s has %d votes, want %d", version, got, want)
	}
}
