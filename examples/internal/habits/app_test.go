//go:build linux

package habits

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/apptest"
	"github.com/leaderlast/leaderlast/examples/internal/testapp/report"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

var builds = apptest.NewBuilds()

// The good release follows version 1.0.0, and the bad one follows that.
const good, bad = apptest.Release, "1.2.0"

const nobody = 65534

func TestMain(m *testing.M) { servertest.Main(m, 6, builds) }

// An app is one installed server. A habit may change its fields before it is started.
type app struct {
	apptest.App
	name   string   // file name of the binary
	home   string   // where it is started; Dir if ""
	script string   // shell script that starts the server as "$@"
	env    []string // environment of the server only, besides HABITS, ADDR and SECRET

	handOver bool // it restarts by hand-over
}

func newApp(t *testing.T) *app {
	return &app{App: apptest.New(t, builds, "DESCRIBES=1"), name: "app", script: `exec "$@"`}
}

func (s *app) write(name, text string) { s.WriteFile(name, []byte(text), 0o644) }

// install puts version 1.0.0 and the key into Dir.
func (s *app) install() {
	s.CopyFile("release.pub", builds.KeyFile(s))
	s.CopyFile(s.name, builds.Binary(s, "1.0.0"))
}

// start starts the server from a shell, without a supervisor.
func (s *app) start(habit string) {
	cmd := s.Command("sh", "-c", "umask 027; "+s.script, "sh", s.Path(s.name), "--password=b\xfcro")
	if s.home != "" {
		cmd.Dir = s.home
	}
	cmd.Env = slices.Concat(cmd.Env, []string{"HABITS=" + habit, "ADDR=" + s.Addr, "SECRET=b\xfcro"})

	// The bad release crashes, and the watchdog rolls it back. In the proof tier it is never ready instead, and rolls
	// itself back.
	if tiertest.Runs(s, tiertest.Proof) {
		cmd.Env = append(cmd.Env, "NEVER_READY="+bad, "IMPATIENT="+good)
	} else {
		cmd.Env = append(cmd.Env, "PANICS="+bad)
	}
	if s.handOver {
		cmd.Env = append(cmd.Env, "HAND_OVER=1")
	}
	cmd.Env = append(cmd.Env, s.env...)
	s.Start(cmd)
	s.awaitAnswer()
}

func (s *app) awaitAnswer() {
	s.Helper()
	s.Await("the server answers", func() bool { _, err := s.get("/"); return err == nil })
}

func (s *app) get(path string) (a report.Process, err error) {
	body, err := s.Get(path)
	if err == nil {
		err = json.Unmarshal([]byte(body), &a)
	}
	return a, err
}

// upgrade runs a command of the operator, and returns what it has written.
func (s *app) upgrade(code int, args ...string) string {
	s.Helper()
	cmd := s.Upgrade(args...)
	cmd.Dir = builds.Dir(s)
	cmd.Env = append(cmd.Env, "APP_DIR="+s.Path("app-upgrades"))
	return s.Expect(cmd)(code)
}
