package recovery

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/apptest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

const (
	previous = apptest.Previous
	release  = apptest.Release
	both     = previous + "," + release

	// The settings of a trial that outlasts the test, and of the shortest ConfirmTimeout that a busy machine can meet.
	longTrial    = "MIN_HEALTHY=10m"
	shortConfirm = "CONFIRM=15s"
	confirm      = 15 * time.Second
)

var builds = apptest.NewBuilds()

func TestMain(m *testing.M) { servertest.Main(m, 8, builds) }

// An app is one installation of the previous version.
type app struct{ apptest.App }

// install does not start the server. Later entries of env override earlier ones.
func install(t *testing.T, env ...string) app {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	return newApp(t, env...)
}

// newApp is install for a test that already runs in parallel.
func newApp(t *testing.T, env ...string) app {
	settings := []string{"HABITS=daemon", "STOP_FUNCTION=1", "READABLE=schema", "LAME_DUCK=-1ns", "DRAIN_BOUND=2s"}
	return app{apptest.Install(t, builds, append(settings, env...)...)}
}

func start(t *testing.T, env ...string) app {
	s := install(t, env...)
	s.startAfter("true")
	return s
}

// startAfter starts the previous version from a shell that first runs script.
func (s app) startAfter(script string) {
	s.Helper()
	s.Start(s.Command("sh", "-c", script+" && exec ./app"))
	s.Serves(previous)
}

// get returns the answer to a request, or "" if none comes at once.
func (s app) get(path string) string {
	answer, _ := s.GetWithin(time.Second, path)
	return answer
}

// fault triggers the named fault in the server, which may die before it answers.
func (s app) fault(name string) { s.Get("/" + name) }

// awaitStatus waits until the status has text.
func (s app) awaitStatus(text string) {
	s.Helper()
	s.AwaitOutput("status -o json", text)
}

// beginUpgrade returns once the run has started.
func (s app) beginUpgrade(flags ...string) {
	s.Helper()
	s.Run("stage --yes RELEASE", 0)
	s.Run("start --yes "+strings.Join(flags, " "), 0)
}

// onTrial returns the process of the release, whose trial has begun. In a hand-over both processes accept connections
// for a moment, so it also waits until only the release does.
func (s app) onTrial() int {
	s.Helper()
	old := s.Serves(previous)
	s.beginUpgrade()
	pid := s.Serves(release)
	if pid != old {
		s.AwaitLog(previous + " has stopped accepting")
	}
	return pid
}

// baking returns the process of the release, which has been accepted and has a watchdog.
func (s app) baking() int {
	s.Helper()
	s.Run("--yes --bake-time 1h RELEASE", 0)
	return s.Serves(release)
}

func (s app) signal(sig syscall.Signal, pids ...int) {
	s.Helper()
	for _, pid := range pids {
		s.Must(syscall.Kill(pid, sig))
	}
}

// staysStopped waits until no process is left, and wants the release still installed.
func (s app) staysStopped() {
	s.Helper()
	s.Await("all processes have exited", func() bool { return len(s.Processes()) == 0 })
	text, err := os.ReadFile(s.Path(".app.upgrade.json"))
	if s.Must(err); strings.Contains(string(text), `"returning"`) {
		s.Errorf("the release was rolled back: %s", text)
	}
}
