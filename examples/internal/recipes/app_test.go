//go:build linux

package recipes

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/linktest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
)

var (
	made string // the directory of the binaries, their archives and the key
	tool string // the binary that runs the operator's commands; set by build
)

func TestMain(m *testing.M) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(4)
	var err error
	if made, err = os.MkdirTemp("", "recipes-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(made)
	m.Run()
}

// The releases, by their flaws.
const (
	good       = "1.1.0"
	crashes    = "1.2.0"
	fails      = "1.3.0"
	neverReady = "1.4.0"
)

var build = sync.OnceValues(func() (*linktest.Binary, error) {
	overlay, err := overlayExamples(made)
	if err != nil {
		return nil, err
	}
	env := []string{"GOFLAGS=" + os.Getenv("GOFLAGS") + " " + overlay}
	binary, err := linktest.Link("./"+appDir, env, "main.version", "main.flaw")
	if err != nil {
		return nil, err
	}
	var releases []map[string]string
	for _, r := range [][2]string{{good, ""}, {crashes, "crashes"}, {fails, "fails"}, {neverReady, "never ready"}} {
		releases = append(releases, map[string]string{"main.version": r[0], "main.flaw": r[1]})
	}
	tool, err = binary.Releases(made, "app", releases...)
	return binary, err
})

// An app is version 1.0.0 of one recipe, without a supervisor.
type app struct {
	*servertest.Server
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
	s := &app{Server: servertest.New(t)}
	binary, err := build()
	s.Must(err)
	s.Tool, s.Env = tool, append(env, "RECIPE="+recipe, "ADDR="+s.Addr)
	s.Must(binary.Write(s.Path("app"), map[string]string{"main.version": "1.0.0"}))
	s.Must(os.Symlink(filepath.Join(made, "release.pub"), s.Path("release.pub")))
	return s
}

func (s *app) serve() {
	s.cmd = s.Command(s.Path("app"), "serve")
	s.Start(s.cmd)
	s.AwaitLog("serving")
}

// upgradeUntil begins an upgrade to a release, and returns when the server has logged line. It pauses
// there until finish is called, which wants the upgrade to end with code and returns its output.
func (s *app) upgradeUntil(release, line string) (finish func(code int) string) {
	s.Must(os.WriteFile(s.Path(line), nil, 0o600))
	wait := s.upgrade(release)
	s.AwaitLog(line)
	return func(code int) string {
		s.Helper()
		s.Must(os.Remove(s.Path(line)))
		return wait(code)
	}
}

// upgrade begins an upgrade to a release.
func (s *app) upgrade(version string) (wait func(code int) string) {
	return s.Expect(s.Upgrade(filepath.Join(made, version+".zip")))
}
