package handover

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/apptest"
	"github.com/leaderlast/leaderlast/internal/localpg"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const v0, v1, v2, v3, v4 = "1.0.0", "1.1.0", "1.2.0", "1.3.0", "1.4.0"

var (
	builds   = apptest.NewBuilds("testdata/driver.go")
	postgres *localpg.Server
)

func TestMain(m *testing.M) {
	servertest.Main(m, 6, builds)
	if postgres != nil {
		postgres.Close()
	}
}

var startPostgres = sync.OnceValue(func() (err error) {
	postgres, err = localpg.Start(context.Background(), "")
	return err
})

// An app is one installation of the test server.
type app struct{ apptest.App }

// begin makes the test parallel, and starts a server.
func begin(t *testing.T, switches ...string) app {
	if testing.Short() {
		t.Skip("links a program, and upgrades it")
	}
	t.Parallel()
	return start(t, v0, switches...)
}

// kinds has the settings of each kind of server. All have sessions and record their events.
var kinds = map[string][]string{
	"daemon": {"HABITS=daemon", "STOP_FUNCTION=1", "WORKER=1", "RAW_TCP=1", "QUIET=100ms"},
	"fleet":  {}, // a daemon, for which start adds the database
	"stream": {"RAW_TCP="},
	"http":   {"HABITS=", "QUIET=10s"}, // a client that stalls for longer before its request counts as idle
}

// start starts v0, and waits until version serves. Each switch is a kind of server, a setting with "=", or a file to
// create. The kind is "daemon" by default, and with "fleet" the server joins the fleet of the test.
func start(t *testing.T, version string, switches ...string) app {
	s := app{apptest.Install(t, builds, kinds["daemon"]...)}
	s.Env = append(s.Env, "HAND_OVER=1", "LINGER=1h", "MIN_HEALTHY=200ms", "STOP_TIMEOUT=5m", "DRAIN_BOUND=500ms",
		"READY_HOOK=1", "EVENTS=1")
	for _, name := range switches {
		if settings, isKind := kinds[name]; isKind {
			s.Env = append(s.Env, settings...)
		} else if strings.Contains(name, "=") {
			s.Env = append(s.Env, name)
		} else {
			s.Set(name)
		}
	}

	if slices.Contains(switches, "fleet") {
		err := startPostgres()
		hosttest.Needs(t, !errors.Is(err, exec.ErrNotFound), "the programs of a PostgreSQL server")
		s.Must(err)
		s.Env = append(s.Env, "DB="+postgres.URL(), fmt.Sprintf("FLEET=%s-%p", filepath.Base(t.Name()), t))
	}
	s.Start(s.Command(s.Path("app")))
	s.awaitServing(version)
	return s
}

// run runs a command of the operator, and returns its output.
func (s app) run(code int, args ...string) string {
	s.Helper()
	return s.Expect(s.Upgrade(args...))(code)
}

func (s app) install(code int, version string) string {
	s.Helper()
	return s.run(code, "--yes", builds.Archive(s, version))
}

// beginTrial returns once the run that installs version has started.
func (s app) beginTrial(version string, flags ...string) {
	s.Helper()
	s.run(0, "stage", builds.Archive(s, version))
	s.Begin(s.Upgrade(append([]string{"start"}, flags...)...))
}

func (s app) status() (status api.Status) {
	out, _ := s.Begin(s.Upgrade("status", "-o", "json"))()
	_ = json.Unmarshal([]byte(out), &status) // callers wait for what they expect
	return status
}

// awaitOld waits until the status lists exactly these old processes, each as "VERSION STATE CONNECTIONS JOBS".
func (s app) awaitOld(want ...string) {
	s.Helper()
	var got []string
	if !servertest.Poll(s.Timeout, func() bool {
		status := s.status()
		got = nil
		for _, m := range status.Members {
			for _, p := range m.Old {
				got = append(got, fmt.Sprint(p.Version, " ", p.State, " ", p.Connections, " ", p.Jobs))
			}
		}
		return len(status.Members) > 0 && slices.Equal(got, want)
	}) {
		s.Fatalf("the old processes are %q, want %q", got, want)
	}
}

func (s app) events() string {
	text, _ := os.ReadFile(s.Path("events"))
	return string(text)
}

func (s app) awaitEvent(parts ...string) {
	s.Helper()
	s.Await(fmt.Sprintf("there is an event with %q", parts), func() bool {
		return slices.ContainsFunc(strings.Split(s.events(), "\n"), func(line string) bool {
			return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
		})
	})
}

func (s app) noEvent(text string) {
	s.Helper()
	if strings.Contains(s.events(), text) {
		s.Errorf("there is an event with %q:\n%s", text, s.events())
	}
}

// A session is a connection that stays with the process that has accepted it.
type session struct {
	net.Conn
	answers *bufio.Reader
	version string
	pid     int
}

func (s app) dial() (*session, error) {
	conn, err := net.Dial("tcp", s.Addr)
	if err != nil {
		return nil, err
	}
	conn.SetDeadline(time.Now().Add(5 * s.Timeout))
	fmt.Fprint(conn, "GET /hijack HTTP/1.1\r\nHost: app\r\nUpgrade: session\r\n\r\n")
	c := &session{Conn: conn, answers: bufio.NewReader(conn)}
	if err := c.ask(); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return c, nil
}

func (c *session) ask() error {
	fmt.Fprintln(c)
	_, err := fmt.Fscanln(c.answers, &c.version, &c.pid)
	return err
}

// open returns a new session, which version has to accept.
func (s app) open(version string) *session {
	s.Helper()
	c, err := s.dial()
	s.Must(err)
	s.Cleanup(func() { c.Close() })
	if c.version != version {
		s.Fatalf("a new client gets %s, want %s", c.version, version)
	}
	return c
}

func (s app) awaitServing(version string) {
	s.Helper()
	s.Await(version+" serves", func() bool {
		c, err := s.dial()
		return err == nil && c.Close() == nil && c.version == version
	})
}

// openStream requests a response that never ends.
func (s app) openStream() *http.Response {
	s.Helper()
	res, err := http.Get("http://" + s.Addr + "/stream")
	s.Must(err)
	s.Cleanup(func() { res.Body.Close() })
	return res
}

// reconnectStream opens a stream to the version that is being installed. An earlier stream counts as traffic after
// five seconds, and the trial would wait a minute for its client to return.
func (s app) reconnectStream(version string) {
	s.Helper()
	s.AwaitLog("serving: version=" + version) // polling the old process could hold up the drain
	s.Await(version+" has accepted a stream", func() bool {
		stream := s.openStream()
		if stream.Header.Get("Version") == version {
			return true
		}
		stream.Body.Close() // both processes accept for a moment
		return false
	})
}

func (s app) alive(sessions ...*session) {
	s.Helper()
	for _, c := range sessions {
		if err := c.ask(); err != nil {
			s.Fatalf("the session with %s has ended: %v", c.version, err)
		}
	}
}

// awaitExit waits until the process of c has exited.
func (s app) awaitExit(c *session) {
	s.Helper()
	s.Await("the process of "+c.version+" has exited", func() bool { return !slices.Contains(s.Processes(), c.pid) })
}
