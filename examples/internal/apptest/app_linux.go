package apptest

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/machinetest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/systemdtest"
)

// The versions of most tests.
const (
	Previous = "1.0.0"
	Release  = "1.1.0"
)

const source = "examples/internal/testapp"

// NewBuilds returns the builds of the test server, with further source files if any are given.
func NewBuilds(addedFiles ...string) *servertest.Builds {
	return &servertest.Builds{
		Product:    "app",
		Package:    "github.com/leaderlast/leaderlast/" + source,
		AddedFiles: addedFiles,
	}
}

// An App is one installation of the test server.
type App struct {
	*servertest.Server
	Builds *servertest.Builds
}

// New returns an App whose directory is still empty. Its trials are short, and env has its other settings. Later
// entries override earlier ones.
func New(t testing.TB, builds *servertest.Builds, env ...string) App {
	t.Helper()
	s := App{Server: servertest.New(t), Builds: builds}
	s.Env = slices.Concat([]string{"MIN_HEALTHY=100ms", "ADDR=" + s.Addr}, env)
	s.Tool = builds.Binary(t, Release)
	s.Release = builds.Archive(t, Release)
	return s
}

// Install is like New, and installs version Previous. It does not start the server.
func Install(t testing.TB, builds *servertest.Builds, env ...string) App {
	t.Helper()
	s := New(t, builds, env...)
	s.Install(builds, Previous)
	return s
}

// WithOldestLibrary returns the path of a binary of the test server that has the oldest supported library version.
func (s App) WithOldestLibrary(version string) string {
	s.Helper()
	return committest.BuildCurrent(s, s.Builds.Dir(s), committest.Oldest, source, "main.version="+version)
}

// Launch starts the installed binary without a supervisor, and waits until version Previous serves.
func (s App) Launch() {
	s.Helper()
	s.Start(s.Command("./app"))
	s.Serves(Previous)
}

// Serves waits until version answers, and returns its process.
func (s App) Serves(version string) (pid int) {
	s.Helper()
	return s.ServesInPlaceOf(version, 0)
}

// ServesInPlaceOf is like Serves, but ignores the process gone.
func (s App) ServesInPlaceOf(version string, gone int) (pid int) {
	s.Helper()
	s.Await(version+" serves", func() bool {
		answer, _ := s.GetWithin(time.Second, "/ping") // a process that hangs may have accepted it
		_, err := fmt.Sscanf(answer, version+" %d", &pid)
		return err == nil && pid != gone
	})
	return pid
}

// Set gives a version of the server a state, such as "1.1.0 is cold".
func (s App) Set(state string) (unset func()) {
	s.Helper()
	s.WriteFile(state, nil, 0o644)
	return func() { s.Unset(state) }
}

// Unset ends a state.
func (s App) Unset(state string) {
	s.Helper()
	s.Must(os.Remove(s.Path(state)))
}

// PauseAt makes the starts of a version wait at a stage, such as "1.1.0 boots". reached returns the process that waits
// there for the nth time.
func (s App) PauseAt(stage string) (reached func(n int) int, resume func()) {
	reached = func(n int) int {
		s.Helper()
		var lines [][]string
		s.Await(stage, func() bool {
			lines = regexp.MustCompile(stage+` (\d+)`).FindAllStringSubmatch(s.ServerLog(), -1)
			return len(lines) >= n
		})
		pid, _ := strconv.Atoi(lines[n-1][1])
		return pid
	}
	return reached, s.Set(stage)
}

// StartUnderSystemd boots a machine that has Dir as /opt/app, with the release in release.zip, and starts the server
// there as the unit app. settings are further lines of its section [Service]. Requests then go to that machine.
func (s App) StartUnderSystemd(settings string) *machinetest.Machine {
	s.Helper()
	s.Addr = "127.0.0.1:8080"
	var unit strings.Builder
	unit.WriteString("[Service]\nWorkingDirectory=/opt/app\nExecStart=/opt/app/app\n")
	for _, entry := range slices.Concat(s.Env, []string{"ADDR=" + s.Addr}) {
		fmt.Fprintf(&unit, "Environment=%q\n", entry)
	}
	s.WriteFile("app.service", []byte(unit.String()+settings+"\n"), 0o644)
	s.CopyFile("release.zip", s.Release)

	machine := systemdtest.Boot(s.TB, map[string]string{"/opt/app": s.Dir})
	machine.Must("cp /opt/app/app.service /run/systemd/system && systemctl daemon-reload && systemctl start app")
	s.Dial = machine.Dial
	return machine
}
