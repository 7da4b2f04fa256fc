//go:build linux

package recipes

import (
	"os/exec"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/apptest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
)

// builds has the test server with the examples, and with the file that calls them.
var builds = apptest.NewBuilds(
	"testdata/recipes.go",
	"../../../upgrade/daemon/example_framework_test.go",
	"../../../upgrade/daemon/example_tcp_test.go",
	"../../../upgrade/daemon/example_udp_test.go",
	"../../../upgrade/daemon/example_worker_test.go",
	"../../../upgrade/httpserver/example_flags_test.go",
	"../../../upgrade/httpserver/example_listeners_test.go",
	"../../../upgrade/httpserver/example_logger_test.go",
)

func TestMain(m *testing.M) { servertest.Main(m, 4, builds) }

// The releases, by their flaws.
const (
	good       = "1.1.0"
	crashes    = "1.2.0"
	fails      = "1.3.0"
	neverReady = "1.4.0"
)

// An app is version 1.0.0 of one recipe, without a supervisor.
type app struct {
	apptest.App
	cmd *exec.Cmd // the command that started the server
}

func start(t *testing.T, recipe string, env ...string) *app {
	s := install(t, recipe, env...)
	s.serve()
	return s
}

func install(t *testing.T, recipe string, env ...string) *app {
	if testing.Short() {
		t.Skip("links a program, and upgrades it")
	}
	t.Parallel()
	settings := []string{"RECIPE=" + recipe, "PANICS=" + crashes, "BROKEN=" + fails, "NEVER_READY=" + neverReady}
	return &app{App: apptest.Install(t, builds, append(settings, env...)...)}
}

func (s *app) serve() {
	s.cmd = s.Command(s.Path("app"), "serve")
	s.Start(s.cmd)
	s.AwaitLog("serving")
}

// upgradeUntil begins an upgrade to a release, and returns when the server has logged line. It pauses
// there until finish is called, which wants the upgrade to end with code and returns its output.
func (s *app) upgradeUntil(release, line string) (finish func(code int) string) {
	resume := s.Set(line)
	wait := s.upgrade(release)
	s.AwaitLog(line)
	return func(code int) string {
		s.Helper()
		resume()
		return wait(code)
	}
}

// upgrade begins an upgrade to a release.
func (s *app) upgrade(version string) (wait func(code int) string) {
	return s.Expect(s.Upgrade(builds.Archive(s, version)))
}
