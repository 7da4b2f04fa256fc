package downtime

import (
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

const largeSize = 128 << 20

// A throttle passes on 4 KiB every 10 ms, until it is opened.
type throttle struct {
	io.Reader
	open atomic.Bool
}

func (t *throttle) Read(p []byte) (int, error) {
	if t.open.Load() {
		return t.Reader.Read(p)
	}
	time.Sleep(10 * time.Millisecond)
	return t.Reader.Read(p[:min(len(p), 4<<10)])
}

// createLarge creates the file that the server offers for download, and opens it.
func (s app) createLarge() *os.File {
	s.Helper()
	large, err := os.Create(s.Path("large"))
	s.Must(err)
	s.Cleanup(func() { large.Close() })
	s.Must(large.Truncate(largeSize))
	return large
}

// download begins a slow download of path. finish reads the rest quickly, and returns its error.
func (s app) download(path string) (finish func() error) {
	s.Helper()
	s.createLarge()
	resp, err := http.Get("http://" + s.Addr + path)
	s.Must(err)
	s.Cleanup(func() { resp.Body.Close() })

	body := &throttle{Reader: resp.Body}
	result := make(chan error, 1)
	go func() {
		_, err := io.Copy(io.Discard, body)
		result <- err
	}()
	return func() error {
		body.open.Store(true)
		return <-result
	}
}

// upload is like download, in the other direction.
func (s app) upload(path string) (finish func() error) {
	body := &throttle{Reader: s.createLarge()}
	result := make(chan error, 1)
	go func() {
		resp, err := http.Post("http://"+s.Addr+path, "application/zip", body)
		if err == nil {
			resp.Body.Close()
		}
		result <- err
	}()
	return func() error {
		body.open.Store(true)
		return <-result
	}
}

func TestRestartWaitsForATransfer(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "upgrade", "restart", "beside a stream that ends at Draining")
	for name, c := range map[string]struct {
		env     []string
		command string
		begin   func(s app, path string) (finish func() error)
		request string
		stream  bool
	}{
		"upgrade": {command: upgradeCommand, begin: app.download, request: "GET /download"},
		"upload":  {command: upgradeCommand, begin: app.upload, request: "POST /upload"},
		"restart": {command: "restart --yes --watch", begin: app.download, request: "GET /download"},
		"hand-over with Release": {
			env: []string{"HAND_OVER=release"}, command: upgradeCommand, begin: app.download, request: "GET /download",
		},
		"beside a stream that ends at Draining": {
			command: upgradeCommand, begin: app.download, request: "GET /download", stream: true,
		},
		"restart beside such a stream": {
			command: "restart --yes --watch", begin: app.download, request: "GET /download", stream: true,
		},
	} {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, c.env...)
			if c.stream {
				s.download("/feed")
			}
			finish := c.begin(s, strings.Fields(c.request)[1])
			if c.env != nil { // its only drain must not come before the download counts as long
				s.awaitWarning("long request is in progress")
			}
			wantNoFailure := s.KeepRequesting("/page")

			ends := s.BeginRun(c.command)
			s.awaitStatus("a long request is in progress: " + c.request)
			s.Must(finish())
			if out := ends(0); strings.Contains(out, "was cut") {
				t.Errorf("the output reports trouble: %s", out)
			}
			wantNoFailure()
		})
	}
}

// awaitWarning waits until check prints text.
func (s app) awaitWarning(text string) {
	s.Helper()
	s.Await("check warns: "+text, func() bool { return strings.Contains(s.run("check"), text) })
}

// The health route fails during the first phase of the drain, after the engine has looked for long requests.
func TestDownloadBeginsDuringTheDrain(t *testing.T) {
	s := start(t, "HEALTH=/lb")
	ends := s.BeginRun(upgradeCommand)
	s.Await("the drain has begun", func() bool {
		_, err := s.Get("/lb")
		return err != nil && strings.Contains(err.Error(), "draining")
	})
	finish := s.download("/download")
	wantNoFailure := s.KeepRequesting("/page")

	s.awaitStatus("GET /download")
	s.Must(finish())
	ends(0)
	wantNoFailure()
}

func TestWaitForATransferEnds(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "resume", "resume of a restart")
	for name, c := range map[string]struct {
		env     []string
		command string
		resumes bool
	}{
		"resume":              {command: upgradeCommand, resumes: true},
		"resume of a restart": {command: "restart --yes --watch", resumes: true},
		"BusyTimeout":         {command: upgradeCommand, env: []string{"BUSY_TIMEOUT=2s"}},
		"skipped":             {command: "--skip-check busy " + upgradeCommand},
	} {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, c.env...)
			finish := s.download("/download")
			wantNoFailure := s.KeepRequesting("/page")

			ends := s.BeginRun(c.command)
			if c.resumes {
				s.awaitStatus("GET /download")
				s.awaitStatus("upgrade resume") // the log names the request before the run waits for it
				s.run("resume")
			}
			out := ends(upgradecmd.CodeFailed, "GET /download", "CloseAfter", "HandOver")
			if c.resumes && strings.Contains(out[strings.Index(out, "resumed")+1:], "keeps serving until") {
				t.Errorf("the wait is announced again: %s", out)
			}
			wantNoFailure()
			s.Must(finish())
		})
	}
}

// Waiting for any of these requests would take BusyTimeout, which is longer than the test allows.
func TestWhatADrainCanFinishIsNotAwaited(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "a stream that ends at Draining")
	for name, c := range map[string]struct {
		env   []string
		begin func(s app)
	}{
		"a stream that ends at Draining": {begin: func(s app) { s.download("/feed") }},
		"CutRequests": {
			env: []string{"CUT_REQUESTS=1", "DRAIN_BOUND=2s"}, begin: func(s app) { s.download("/download") },
		},
		"a command that watches": {begin: func(s app) {
			s.run("stage --yes RELEASE")
			s.Must(s.Upgrade("status", "--watch").Start())
		}},
	} {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, c.env...)
			c.begin(s)
			if out := s.run(upgradeCommand); strings.Contains(out, "long request is in progress:") {
				t.Errorf("the upgrade has waited: %s", out)
			}
			s.Serves(release)
		})
	}
}

func TestRollbackDoesNotWaitForATransfer(t *testing.T) {
	s := start(t, "DRAIN_BOUND=2s")
	s.run(upgradeCommand)
	finish := s.download("/download")
	s.awaitWarning("long request is in progress")

	s.run("rollback --yes --watch", "Work was cut")
	if finish() == nil {
		t.Error("the download looks complete")
	}
}

// startWithClients starts a server whose canary analysis has a baseline. A drain that waits for a hung request outlasts
// the test.
func startWithClients(t *testing.T, env ...string) app {
	s := start(t, slices.Concat(env, endlessDrain, []string{"MIN_HEALTHY=5s"})...)
	s.attractClients(func() (string, error) { return s.Get("/page") })
	return s
}

// An audience counts the results of its requests.
type audience struct {
	answered, failed atomic.Int64
	recovered        atomic.Bool // the previous version has answered a request that began after a failure
}

// attractClients calls request 20 times a second, without waiting for it. It returns once there is a baseline.
func (s app) attractClients(request func() (version string, err error)) *audience {
	var a audience
	s.StartTraffic(func() error {
		time.Sleep(50 * time.Millisecond)
		go func() {
			afterFailure := a.failed.Load() > 0
			version, err := request()
			if err != nil {
				a.failed.Add(1)
				return
			}
			a.answered.Add(1)
			if afterFailure && version == previous {
				a.recovered.Store(true)
			}
		}()
		return nil
	})
	s.Await("there is a baseline", func() bool { return a.answered.Load() >= 200 })
	return &a
}

func TestRollbackAfterAHangDoesNotWait(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "in the trial")
	matrix.Run("in the trial", func(t *testing.T) {
		s := startWithClients(t)
		s.Set(release + " hangs")
		s.BeginRun(upgradeCommand)(upgradecmd.CodeFailed)
		s.Serves(previous)
	})
	matrix.Run("in a hand-over", func(t *testing.T) {
		s := startWithClients(t, "HAND_OVER=1", "HEALTH=/lb")
		s.Set(release + " hangs")
		s.BeginRun(upgradeCommand)(upgradecmd.CodeFailed)
		s.Serves(previous)
	})
	for name, env := range map[string]string{"after the alarm": "HAND_OVER=", "with Release": "HAND_OVER=release"} {
		matrix.Run(name, func(t *testing.T) {
			s := startWithClients(t, env)
			s.run(upgradeCommand)
			s.Set(release + " hangs")
			s.awaitStatus("canary=degraded")
			s.run("rollback --yes --watch")
			s.Serves(previous)
		})
	}
}
