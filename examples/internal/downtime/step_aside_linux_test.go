package downtime

import (
	"bufio"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

const (
	// The status has one of these texts while the new process has stepped aside.
	relapsed  = "with " + previous + ", because the new one is no longer ready"
	suspected = "with " + previous + ", because the new one has failed its last requests"

	// This trial outlasts the time in which a version that "turns cold" is ready.
	longTrial = "MIN_HEALTHY=8s"
)

// relapse upgrades to a release that is ready at first, and returns once that has stepped aside. The release stays
// unready until warm is called.
func (s app) relapse() (ends func(code int, want ...string) string, warm func()) {
	s.Helper()
	old := s.Serves(previous)
	s.Set(release + " turns cold")
	ends = s.BeginRun(upgradeCommand)

	s.awaitStatus(relapsed)
	if now := s.Serves(previous); now != old {
		s.Errorf("process %d serves, want the old process %d", now, old)
	}
	return ends, s.Set(release + " is cold")
}

func TestReleaseThatIsReadyAgainIsKept(t *testing.T) {
	s := start(t, handOver, longTrial, "HEALTH=/lb", "API=1")
	ends, warm := s.relapse()
	s.run("status", "serving=1")

	// Load balancers and the HTTP API reach the old process.
	s.Await("the API names the process that serves", func() bool {
		status, _ := s.Get(httpapi.DefaultPrefix + "/system/upgrade/status?view=2")
		return strings.Contains(status, "serves from its old process")
	})
	_, err := s.Get("/lb")
	s.Must(err)

	// A stream that ends at Draining lasts until the release takes the clients again.
	feed, err := http.Get(s.URL("/feed"))
	s.Must(err)
	defer feed.Body.Close()
	lines := bufio.NewReader(feed.Body)
	for range 5 {
		if _, err := lines.ReadString('\n'); err != nil {
			t.Fatal("the stream of the old process has ended at once:", err)
		}
	}

	wantNoFailure := s.KeepRequesting("/page")
	warm()
	_, _ = io.Copy(io.Discard, feed.Body) // only the end of the stream matters
	ends(0)
	s.Serves(release)
	wantNoFailure()
}

// The hook fails for as long as the old process answers on the port.
func TestReadyMayAskItsPortAfterARelapse(t *testing.T) {
	s := start(t, handOver, longTrial)
	s.Set(release + " asks its port")
	ends, warm := s.relapse()

	warm()
	ends(0)
	s.Serves(release)
}

// pidOf returns the process that was the first to run version.
func (s app) pidOf(version string) int {
	text, err := os.Readlink(s.Path(version + ".pid"))
	s.Must(err)
	pid, err := strconv.Atoi(text)
	s.Must(err)
	return pid
}

func TestEventsWhileAside(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "the new process crashes", "the old process is unready", "NoWayBack")

	for name, c := range map[string]struct {
		env   string
		event func(s app, successor int)
	}{
		"the deadline passes":     {env: "CONFIRM=25s", event: func(app, int) {}},
		"a rollback":              {event: func(s app, _ int) { s.run("rollback --now --yes --watch") }},
		"the new process crashes": {event: func(s app, pid int) { s.Must(syscall.Kill(pid, syscall.SIGKILL)) }},
		"the new process stops":   {event: func(s app, pid int) { s.Must(syscall.Kill(pid, syscall.SIGTERM)) }},
	} {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, handOver, longTrial, c.env)
			old := s.Serves(previous)
			s.relapse()

			c.event(s, s.pidOf(release))
			s.awaitStatus("rolled back")
			if now := s.Serves(previous); now != old {
				t.Errorf("process %d serves, want the old process %d", now, old)
			}
		})
	}

	// The release is not ready, but nothing else can serve.
	for name, event := range map[string]func(s app, old int){
		"the old process is unready": func(s app, _ int) { s.Set(previous + " is cold") },
		"the old process freezes":    func(s app, old int) { s.Must(syscall.Kill(old, syscall.SIGSTOP)) },
		"the old process crashes":    func(s app, old int) { s.Must(syscall.Kill(old, syscall.SIGKILL)) },
		"NoWayBack":                  func(s app, _ int) { s.Set(release + " migrates") },
	} {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, handOver, longTrial, "CONFIRM=1h")
			old := s.Serves(previous)
			s.relapse()

			event(s, old)
			s.AwaitLog("serves the clients again")
			s.Serves(release)
		})
	}

	matrix.Run("the new process freezes", func(t *testing.T) {
		s := start(t, handOver, longTrial)
		ends, warm := s.relapse()

		s.Must(syscall.Kill(s.pidOf(release), syscall.SIGSTOP))
		s.Serves(previous)
		warm()
		s.Must(syscall.Kill(s.pidOf(release), syscall.SIGCONT))
		ends(0)
	})

	matrix.Run("the service stops", func(t *testing.T) {
		s := start(t, handOver, longTrial, "CONFIRM=1h")
		s.relapse()

		s.Must(syscall.Kill(s.pidOf(previous), syscall.SIGTERM))
		s.Await("all processes have exited", func() bool { return len(s.Processes()) == 0 })
	})
}

// The clients keep their connections, which the release has to make them leave.
func TestReleaseThatFailsTwoTriesIsRolledBack(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "fails behind a proxy", "hangs with HTTP/2")

	for _, fault := range []string{"fails", "hangs"} {
		for _, clients := range []string{"with HTTP/1.1", "with HTTP/2", "behind a proxy"} {
			matrix.Run(fault+" "+clients, func(t *testing.T) {
				tiertest.Need(t, tiertest.CI)
				t.Parallel()
				s := install(t, handOver, longTrial)
				if clients == "with HTTP/2" {
					s.useTLS(t)
				}
				s.Launch()

				address := s.URL("/page")
				if clients == "behind a proxy" {
					address = s.startProxy() + "/page"
				}
				transport := &http.Transport{TLSClientConfig: s.TLS.Clone(), ForceAttemptHTTP2: true}
				client := http.Client{Timeout: patience, Transport: transport}
				audience := s.attractClients(func() (string, error) {
					return servertest.ReadResponse(client.Get(address))
				})

				s.Set(release + " " + fault)
				ends := s.BeginRun(upgradeCommand)
				s.Await("the clients are served again", audience.recovered.Load)
				s.awaitStatus("serves from its old process")
				ends(upgradecmd.CodeFailed, "in two tries")
				s.Serves(previous)
			})
		}
	}
}

// startProxy starts a reverse proxy that keeps many connections to the server, and returns its URL.
func (s app) startProxy() string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.Addr})
	proxy.Transport = &http.Transport{MaxIdleConnsPerHost: 100}
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }

	server := httptest.NewServer(proxy)
	s.Cleanup(server.Close)
	return server.URL
}

func TestReleaseThatPassesItsSecondTryIsKept(t *testing.T) {
	s := startWithClients(t, handOver)
	warm := s.Set(release + " fails")
	ends := s.BeginRun(upgradeCommand)

	s.awaitStatus(suspected)
	warm()
	ends(0)
	s.Serves(release)
}

// The release needs more failed requests than two tries would give it.
func TestStillStartingKeepsTheClients(t *testing.T) {
	s := startWithClients(t, handOver)
	s.Set(release + " learns from failures")
	s.run(upgradeCommand)

	if strings.Contains(s.ServerLog(), "leaves the clients") {
		t.Error("the release has stepped aside")
	}
}

// That process accepts no clients after the warm-up, so the release must not stop accepting them.
func TestOldProcessOfTheOldestLibraryOnlyStandsBy(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	s := install(t, handOver, longTrial)
	s.CopyFile("app", s.WithOldestLibrary(previous))
	s.Launch()

	wantNoFailure := s.KeepRequesting("/ping")
	s.Set(release + " turns cold")
	ends := s.BeginRun(upgradeCommand)
	s.awaitStatus("the cache is cold")
	s.Serves(release)

	s.Must(os.Remove(s.Path(release + " is cold")))
	ends(0)
	wantNoFailure()
	if strings.Contains(s.ServerLog(), "leaves the clients") {
		t.Error("the release has stepped aside")
	}
}

func TestSteppingAsideUnderSystemd(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "the release recovers")

	for name, c := range map[string]struct {
		event  string // a command in the server's directory
		serves string
	}{
		"the release recovers":    {event: "rm *cold", serves: release},
		"a rollback":              {event: "./app upgrade rollback --now --yes --watch", serves: previous},
		"the new process crashes": {event: "kill -KILL $(readlink 1.1.0.pid)", serves: previous},
		"the old process crashes": {event: "kill -KILL $(readlink 1.0.0.pid) && rm *cold", serves: release},
		"the unit is restarted":   {event: "systemctl stop app && rm *cold && systemctl start app", serves: release},
	} {
		matrix.Run(name, func(t *testing.T) {
			t.Parallel()
			s := install(t, handOver, longTrial)
			m := s.StartUnderSystemd(handOverUnit)
			statusHas := func(text string) func() bool {
				return func() bool {
					out, _ := m.Run("cd /opt/app && ./app upgrade status")
					return strings.Contains(servertest.OneLine(out), text)
				}
			}
			mainServes := func(version string) func() bool {
				return func() bool {
					answer, _ := s.Get("/ping")
					main := m.Must("systemctl show --property=MainPID --value app")
					return strings.HasPrefix(answer, version) && strings.HasSuffix(answer, " "+main)
				}
			}

			s.Set(release + " turns cold")
			m.Must("cd /opt/app && ./app upgrade stage --yes release.zip && ./app upgrade start --yes")
			m.Await("the release has stepped aside", statusHas(relapsed))
			m.Await("the old process serves", mainServes(previous))

			m.Must("cd /opt/app && " + c.event)
			m.Await("the run has ended", func() bool { return statusHas("finished")() || statusHas("rolled back")() })
			m.Await("the main process serves", mainServes(c.serves))
		})
	}
}

const handOverUnit = `Type=notify
NotifyAccess=main
Restart=always
TimeoutStartSec=40min
OOMPolicy=continue
`
