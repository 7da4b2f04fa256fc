package handover

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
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

	"github.com/leaderlast/leaderlast/examples/internal/linktest"
	"github.com/leaderlast/leaderlast/internal/localpg"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const v0, v1, v2, v3, v4 = "1.0.0", "1.1.0", "1.2.0", "1.3.0", "1.4.0"

var (
	made     string // the directory of the binary, its archives and the key
	postgres *localpg.Server
)

func TestMain(m *testing.M) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(6)
	var err error
	if made, err = os.MkdirTemp("", "handover-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(made)
	if m.Run(); postgres != nil {
		postgres.Close()
	}
}

var build = sync.OnceValues(func() (*linktest.Binary, error) {
	binary, err := linktest.Link("./testdata/app", nil, "main.version")
	if err != nil {
		return nil, err
	}
	var releases []map[string]string
	for _, version := range []string{v1, v2, v3, v4} {
		releases = append(releases, map[string]string{"main.version": version})
	}
	_, err = binary.Releases(made, "app", releases...)
	return binary, errors.Join(err, binary.Write(filepath.Join(made, "app"), map[string]string{"main.version": v0}))
})

var startPostgres = sync.OnceValue(func() (err error) {
	postgres, err = localpg.Start(context.Background(), "")
	return err
})

// An app is one installation of testdata/app.
type app struct{ *servertest.Server }

// begin makes the test parallel, and starts a server.
func begin(t *testing.T, files ...string) app {
	if testing.Short() {
		t.Skip("links a program, and upgrades it")
	}
	t.Parallel()
	return start(t, v0, files...)
}

// start starts v0 with the files that control it, and waits until the version serves. With "fleet" it joins the
// fleet of the test.
func start(t *testing.T, version string, files ...string) app {
	s := app{servertest.New(t)}
	s.Tool = filepath.Join(made, "app")
	binary, err := build()
	s.Must(err)
	key, err := os.ReadFile(filepath.Join(made, "release.pub"))
	s.Must(err)
	s.WriteFile("release.pub", key, 0o644)
	s.Must(binary.Write(s.Path("app"), map[string]string{"main.version": v0}))
	s.touch(files...)
	s.Env = append(s.Env, "ADDR="+s.Addr)
	if slices.Contains(files, "fleet") {
		err := startPostgres()
		hosttest.Needs(t, !errors.Is(err, exec.ErrNotFound), "the programs of a PostgreSQL server")
		s.Must(err)
		s.Env = append(s.Env, "DB="+postgres.URL(), fmt.Sprintf("FLEET=%s-%p", filepath.Base(t.Name()), t))
	}
	s.Start(s.Command(s.Path("app")))
	s.awaitServing(version)
	return s
}

func (s app) touch(names ...string) {
	for _, name := range names {
		s.WriteFile(name, nil, 0o644)
	}
}

func (s app) remove(name string) { s.Must(os.Remove(s.Path(name))) }

// run runs a command of the operator, and returns its output.
func (s app) run(code int, args ...string) string {
	s.Helper()
	return s.Expect(s.Upgrade(args...))(code)
}

func (s app) install(code int, version string) string {
	s.Helper()
	return s.run(code, "--yes", filepath.Join(made, version+".zip"))
}

// beginTrial returns once the run that installs version has started.
func (s app) beginTrial(version string, flags ...string) {
	s.Helper()
	s.run(0, "stage", filepath.Join(made, version+".zip"))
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
	fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: app\r\nUpgrade: session\r\n\r\n")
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
