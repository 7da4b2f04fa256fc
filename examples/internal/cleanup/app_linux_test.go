package cleanup

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/linktest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

const (
	previous = "1.0.0"
	release  = "1.1.0"

	upgradeCommand = "--yes RELEASE"
)

var made, tool string // the directory of the archive and the key; the binary that runs the commands

func TestMain(m *testing.M) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(8)

	var err error
	if made, err = os.MkdirTemp("", "cleanup-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(made)
	m.Run()
}

var build = sync.OnceValues(func() (*linktest.Binary, error) {
	binary, err := linktest.Link("./testdata/app", nil, "main.version")
	if err == nil {
		tool, err = binary.Releases(made, "app", map[string]string{"main.version": release})
	}
	return binary, err
})

// An app is one installation of the previous version.
type app struct {
	*servertest.Server
	network, address string
	dial             func(ctx context.Context, network, address string) (net.Conn, error)
}

// install prepares a parallel test of a server with the given habits. It does not start the server.
func install(t *testing.T, habits string, env ...string) app {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()

	s := app{Server: servertest.New(t), network: "tcp", dial: new(net.Dialer).DialContext}
	s.address = s.Addr
	if strings.Contains(habits, "removes its socket") {
		s.network = "unix"
		s.address = s.Path("app.sock")
	}

	binary, err := build()
	s.Must(err)
	s.Must(binary.Write(s.Path("app"), map[string]string{"main.version": previous}))
	key, err := os.ReadFile(filepath.Join(made, "release.pub"))
	s.Must(err)
	s.WriteFile("release.pub", key, 0o644)

	s.Tool = tool
	s.Env = append(env, "HABITS="+habits, "ADDR="+s.Addr)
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

func (s app) get(path string) (string, error) {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return s.dial(ctx, s.network, s.address) }
	client := http.Client{Timeout: s.Timeout, Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	resp, err := client.Get("http://app" + path)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	return string(body), err
}

func (s app) vote() {
	s.Helper()
	_, err := s.get("/vote/ping")
	s.Must(err)
}

// wantVotes waits until version serves, and checks its count.
func (s app) wantVotes(version string, want int) {
	s.Helper()
	var got int
	s.Await(version+" serves", func() bool {
		answer, _ := s.get("/ping")
		_, err := fmt.Sscanf(answer, version+" %d", &got)
		return err == nil
	})
	if got != want {
		s.Fatalf("%s has %d votes, want %d", version, got, want)
	}
}

// begin starts an upgrade command, in which RELEASE stands for the archive.
func (s app) begin(command string) (wait func() (output string, code int)) {
	s.Helper()
	args := strings.Fields(strings.Replace(command, "RELEASE", filepath.Join(made, release+".zip"), 1))
	return s.Begin(s.Upgrade(args...))
}

// run runs an upgrade command, checks its exit code, and returns its output as one line.
func (s app) run(command string, wantCode int) string {
	s.Helper()
	output, code := s.begin(command)()
	if code != wantCode {
		s.Fatalf("%s: exit code %d, want %d:\n%s", command, code, wantCode, output)
	}
	return strings.Join(strings.Fields(output), " ")
}
