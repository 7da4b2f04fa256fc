package downtime

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

const restartCommand = "restart --yes --watch"

// requestReport begins a request that is silent until the server has the state "has the report". The channel gets its
// error.
func (s app) requestReport(method string) <-chan error {
	s.Helper()
	r, err := http.NewRequest(method, "http://"+s.Addr+"/report?secret", nil)
	s.Must(err)

	result := make(chan error, 1)
	go func() {
		resp, err := new(http.Transport).RoundTrip(r) // a new connection, so that the request is not repeated
		if err == nil {
			resp.Body.Close()
		}
		result <- err
	}()
	s.AwaitLog("a report has begun")
	return result
}

// With this DrainBound, a drain that waits for the report outlasts the patience of the other clients.
var endlessDrain = []string{"DRAIN_BOUND=1h", "DRAIN_TIMEOUT=1h"}

// A departure is a way in which the server is restarted.
type departure struct {
	env     string
	command string
	stream  bool // a stream that ends at Draining is open
}

var departures = map[string]departure{
	"upgrade":                        {command: upgradeCommand},
	"restart":                        {command: restartCommand},
	"hand-over with Release":         {command: upgradeCommand, env: "HAND_OVER=release"},
	"restart with Release":           {command: restartCommand, env: "HAND_OVER=release"},
	"with Shutdown as the Stop hook": {command: upgradeCommand, env: "SHUTDOWN_IN_STOP=1"},
	"with its own Drain hook":        {command: upgradeCommand, env: "OWN_DRAIN=1"},
	"beside a stream":                {command: upgradeCommand, stream: true},
	"with Release, beside a stream":  {command: upgradeCommand, env: "HAND_OVER=release", stream: true},
}

func (d departure) start(t *testing.T, env ...string) app {
	if d.env != "" {
		env = append(env, d.env)
	}
	s := start(t, append(env, endlessDrain...)...)
	if d.stream {
		s.download("/feed")
	}
	return s
}

func TestRestartWaitsForASilentRequest(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "upgrade", "with its own Drain hook", "with Release, beside a stream")
	for name, d := range departures {
		matrix.Run(name, func(t *testing.T) {
			s := d.start(t)
			report := s.requestReport(http.MethodPost)
			wantNoFailure := s.KeepRequesting("/page")

			ends := s.BeginRun(d.command)
			s.awaitStatus("a long request is in progress: POST /report")
			s.Set(previous + " has the report")
			s.Must(<-report)
			if out := ends(0); strings.Contains(out, "was cut") {
				t.Errorf("the output reports trouble: %s", out)
			}
			wantNoFailure()
		})
	}
}

func TestSilentReadIsAbortedAfterItsWait(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "restart", "hand-over with Release", "with Shutdown as the Stop hook")
	for name, d := range departures {
		matrix.Run(name, func(t *testing.T) {
			s := d.start(t, "BUSY_TIMEOUT=1s")
			report := s.requestReport(http.MethodGet)
			wantNoFailure := s.KeepRequesting("/page")

			s.run(d.command, "Work was cut", "1 with an HTTP request in flight")
			if <-report == nil {
				t.Error("the report looks complete")
			}
			wantNoFailure()
		})
	}
}

func TestSilentWriteFailsTheRestart(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "upgrade")
	for name, d := range departures {
		matrix.Run(name, func(t *testing.T) {
			s := d.start(t, "BUSY_TIMEOUT=1s")
			report := s.requestReport(http.MethodPost)
			wantNoFailure := s.KeepRequesting("/page")

			out := s.BeginRun(d.command)(upgradecmd.CodeFailed,
				"could not drain", "POST /report", "CloseAfter", "HandOver")
			if strings.Contains(out, "held up") || strings.Contains(out, "secret") {
				t.Errorf("the output reports a pause, or has the query: %s", out)
			}
			wantNoFailure()

			// The request is intact, until the operator has it cut.
			select {
			case err := <-report:
				t.Fatalf("the request has ended with %v", err)
			default:
			}
			s.run(d.command+" --skip-check busy", "Work was cut")
			if <-report == nil {
				t.Error("the report looks complete")
			}
		})
	}
}

// At any time one of the polls is slow. A wait for each of them would take longer than the test allows.
func TestOverlappingLongPollsFinish(t *testing.T) {
	s := start(t)
	for range 3 {
		s.Cleanup(s.KeepRequesting("/poll"))
		time.Sleep(time.Second) // staggers them
	}
	s.run(upgradeCommand)
	s.Serves(release)
}

// The handlers that have begun to hang never return.
func TestRestartUnderAnAlarmDoesNotWait(t *testing.T) {
	s := startWithClients(t)
	s.run(upgradeCommand)
	unset := s.Set(release + " hangs")
	s.awaitStatus("canary=degraded")
	unset()

	out, _ := s.Begin(s.Upgrade(strings.Fields(restartCommand)...))()
	if strings.Contains(out, "long request") || !strings.Contains(out, "Work was cut") {
		t.Errorf("want the requests cut without a wait: %s", out)
	}
}
