package downtime

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/linktest"
	"github.com/leaderlast/leaderlast/internal/testsupport/certtest"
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
	if made, err = os.MkdirTemp("", "downtime-"); err != nil {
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
	tls *tls.Config // of its clients, or nil
}

// start starts the previous version, in a parallel test.
func start(t *testing.T, env ...string) app {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	s := install(t, env...)
	s.launch()
	return s
}

// install does not start the server. Later entries of env override earlier ones.
func install(t testing.TB, env ...string) app {
	s := app{Server: servertest.New(t)}
	binary, err := build()
	s.Must(err)
	s.Must(binary.Write(s.Path("app"), map[string]string{"main.version": previous}))

	key, err := os.ReadFile(filepath.Join(made, "release.pub"))
	s.Must(err)
	s.WriteFile("release.pub", key, 0o644)

	s.Tool = tool
	s.Env = append([]string{"MIN_HEALTHY=100ms", "ADDR=" + s.Addr}, env...)
	return s
}

// useTLS makes a server that has not been launched serve HTTPS.
func (s *app) useTLS(t *testing.T) {
	authority := certtest.NewAuthority(t, time.Hour)
	files := certtest.FilesIn(s.Dir)
	authority.Issue(files)
	s.Env = append(s.Env, "CERT="+files.Cert, "KEY="+files.Key)

	s.tls = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	s.tls.RootCAs.AppendCertsFromPEM(authority.PEM())
}

func (s app) url(path string) string {
	if s.tls != nil {
		return "https://" + s.Addr + path
	}
	return "http://" + s.Addr + path
}

func (s app) launch() {
	s.Helper()
	s.Start(s.Command("./app"))
	s.serves(previous)
}

// set gives a version of the server a state, such as "1.1.0 is cold".
func (s app) set(state string) (unset func()) {
	s.WriteFile(state, nil, 0o644)
	return func() { s.Must(os.Remove(s.Path(state))) }
}

// get requests path on a new connection.
func (s app) get(path string) (string, error) {
	return get(&http.Transport{DisableKeepAlives: true, TLSClientConfig: s.tls}, s.url(path))
}

// get fails unless the server answers with status 200. Its patience is less than a drain that waits in vain.
func get(transport http.RoundTripper, url string) (string, error) {
	client := http.Client{Timeout: 9 * time.Second, Transport: transport}
	resp, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", resp.Status, body)
	}
	return string(body), err
}

// serves waits until version answers, and returns its process.
func (s app) serves(version string) (pid int) {
	s.Helper()
	s.Await(version+" serves", func() bool {
		answer, _ := s.get("/ping")
		_, err := fmt.Sscanf(answer, version+" %d", &pid)
		return err == nil
	})
	return pid
}

// keepRequesting requests path again and again. wantNoFailure ends that.
func (s app) keepRequesting(path string) (wantNoFailure func()) {
	stop := s.StartTraffic(func() error {
		_, err := s.get(path)
		return err
	})
	return func() {
		s.Helper()
		if seen := stop(); seen.Failed > 0 {
			s.Errorf("%d of %d requests have failed: %v", seen.Failed, seen.Sent, seen.FirstError)
		}
	}
}

// begin starts an upgrade command, in which RELEASE stands for the archive. ends waits for it, and checks its exit code
// and that it has printed each of want.
func (s app) begin(command string) (ends func(code int, want ...string) string) {
	s.Helper()
	args := strings.Fields(strings.Replace(command, "RELEASE", filepath.Join(made, release+".zip"), 1))
	wait := s.Expect(s.Upgrade(args...))
	return func(code int, want ...string) string {
		s.Helper()
		out := strings.Join(strings.Fields(wait(code)), " ")
		for _, text := range want {
			if !strings.Contains(out, text) {
				s.Errorf("%s has not printed %q:\n%s", command, text, out)
			}
		}
		return out
	}
}

// run runs an upgrade command that must succeed.
func (s app) run(command string, want ...string) string {
	s.Helper()
	return s.begin(command)(0, want...)
}

// awaitStatus waits until the status has text.
func (s app) awaitStatus(text string) {
	s.Helper()
	s.Await("the status has "+text, func() bool {
		out, _ := s.Begin(s.Upgrade("status"))()
		return strings.Contains(strings.Join(strings.Fields(out), " "), text)
	})
}
