package recovery

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/linktest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

const (
	previous = "1.0.0"
	release  = "1.1.0"
	both     = previous + "," + release

	// The settings of a trial that outlasts the test, and of the shortest ConfirmTimeout that a busy machine can meet.
	longTrial    = "MIN_HEALTHY=10m"
	shortConfirm = "CONFIRM=15s"
	confirm      = 15 * time.Second
)

var made, tool string // the directory of the archive and the key; the binary that runs the commands

func TestMain(m *testing.M) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(8)
	var err error
	if made, err = os.MkdirTemp("", "recovery-"); err != nil {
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
type app struct{ *servertest.Server }

// install does not start the server. Later entries of env override earlier ones.
func install(t *testing.T, env ...string) app {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	return newApp(t, env...)
}

// newApp is install for a test that already runs in parallel.
func newApp(t *testing.T, env ...string) app {
	s := app{servertest.New(t)}
	binary, err := build()
	s.Must(err)
	key, err := os.ReadFile(filepath.Join(made, "release.pub"))
	s.Must(err)
	s.Tool, s.Env = tool, append([]string{"MIN_HEALTHY=100ms", "ADDR=" + s.Addr}, env...)
	s.Must(binary.Write(s.Path("app"), map[string]string{"main.version": previous}))
	s.WriteFile("release.pub", key, 0o644)
	return s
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
	s.serves(previous)
}

func (s app) get(path string) string {
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + s.Addr + path)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

// serves waits until version answers, and returns its process.
func (s app) serves(version string) int { s.Helper(); return s.servesInPlaceOf(version, 0) }

func (s app) servesInPlaceOf(version string, gone int) (pid int) {
	s.Helper()
	s.Await(version+" serves", func() bool {
		_, err := fmt.Sscanf(s.get("/healthz"), version+" %d", &pid)
		return err == nil && pid != gone
	})
	return pid
}

// fault triggers the named fault in the server.
func (s app) fault(name string) {
	s.Helper()
	client := http.Client{Timeout: s.Timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	if resp, err := client.Get("http://" + s.Addr + "/" + name); err == nil { // it may die before it answers
		resp.Body.Close()
	}
}

// prints runs an upgrade command, which must exit with code and print each of want. RELEASE stands for the archive.
func (s app) prints(command string, code int, want ...string) string {
	s.Helper()
	args := strings.Fields(strings.Replace(command, "RELEASE", filepath.Join(made, release+".zip"), 1))
	out := strings.Join(strings.Fields(s.Expect(s.Upgrade(args...))(code)), " ")
	for _, text := range want {
		if !strings.Contains(out, text) {
			s.Errorf("%s has not printed %q:\n%s", command, text, out)
		}
	}
	return out
}

// awaitStatus waits until the status has text.
func (s app) awaitStatus(text string) {
	s.Helper()
	s.Await("the status has "+text, func() bool {
		out, _ := s.Begin(s.Upgrade("status", "-o", "json"))()
		return strings.Contains(out, text)
	})
}

// beginUpgrade returns once the run has started.
func (s app) beginUpgrade(flags ...string) {
	s.Helper()
	s.prints("stage --yes RELEASE", 0)
	s.prints("start --yes "+strings.Join(flags, " "), 0)
}

// onTrial returns the process of the release, whose trial has begun. In a hand-over both processes accept connections
// for a moment, so it also waits until only the release does.
func (s app) onTrial() int {
	s.Helper()
	old := s.serves(previous)
	s.beginUpgrade()
	pid := s.serves(release)
	if pid != old {
		s.AwaitLog(previous + " has stopped accepting")
	}
	return pid
}

// baking returns the process of the release, which has been accepted and has a watchdog.
func (s app) baking() int {
	s.Helper()
	s.prints("--yes --bake-time 1h RELEASE", 0)
	return s.serves(release)
}

// pauseAt makes the starts of a version wait at a stage. reached returns the process that waits there for the nth time.
func (s app) pauseAt(stage string) (reached func(n int) int, resume func()) {
	s.WriteFile(stage, nil, 0o644)
	return func(n int) int {
		s.Helper()
		var lines [][]string
		s.Await(stage, func() bool {
			lines = regexp.MustCompile(stage+` (\d+)`).FindAllStringSubmatch(s.ServerLog(), -1)
			return len(lines) >= n
		})
		pid, _ := strconv.Atoi(lines[n-1][1])
		return pid
	}, func() { s.Must(os.Remove(s.Path(stage))) }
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
