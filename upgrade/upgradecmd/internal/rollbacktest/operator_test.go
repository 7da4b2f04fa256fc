package rollbacktest

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

func TestMain(m *testing.M) {
	// The commands catch signals, whose goroutines must not start inside a bubble.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt)
	signal.Stop(signals)
	m.Run()
}

// serveAPI serves the API of each member's current process. A request ends with its process.
func (s *scene) serveAPI() {
	for _, id := range s.ids {
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			p := s.at(id)
			api, err := httpapi.New(httpapi.Config{
				Upgrader:  p.Orchestrator,
				Authorize: func(*http.Request, httpapi.Right) error { return nil },
				Principal: func(*http.Request) string { return "operator" },
			})
			if err != nil || p.Ctx.Err() != nil {
				panic(http.ErrAbortHandler)
			}

			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			defer context.AfterFunc(p.Ctx, cancel)()
			api.ServeHTTP(w, r.WithContext(ctx))
		})}
		go server.Serve(s.network.Listen(id + ":80"))
		s.t.Cleanup(func() { server.Close() })
	}
}

// A result is that of one command.
type result struct {
	code   int
	output string // stdout and stderr
}

// run runs a command line. Every question is answered with yes.
func (s *scene) run(line string) result { return s.execute(line + " --yes") }

// execute runs a command line without a terminal.
func (s *scene) execute(line string) result {
	transport := &http.Transport{DialContext: s.network.Dial, DisableKeepAlives: true}
	cmd := upgradecmd.New(upgradecmd.Config{
		Endpoints: []string{"http://m1"},
		Connect: func(_ context.Context, to upgradecmd.Target) (httpapi.ClientConfig, error) {
			return httpapi.ClientConfig{Servers: to.Endpoints, HTTP: &http.Client{Transport: transport}}, nil
		},
	})

	var output strings.Builder
	cmd.SetIn(strings.NewReader(""))
	cmd.SetOut(&output)
	cmd.SetErr(&output)
	cmd.SetArgs(append(strings.Fields(line), "--timeout", "20m"))
	code := upgradecmd.Execute(s.t.Context(), cmd)
	s.t.Logf("%s $ %s\n%sexit %d", time.Now().Format(time.TimeOnly), line, &output, code)
	return result{code, output.String()}
}

// want runs a command line, and checks its exit code and that its output has all texts.
func (s *scene) want(code int, line string, texts ...string) string {
	s.t.Helper()
	got := s.run(line)
	if got.code != code {
		s.t.Fatalf("%s: exit code %d, want %d", line, got.code, code)
	}
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(got.output), " "), text) {
			s.t.Fatalf("%s: the output lacks %q", line, text)
		}
	}
	return got.output
}

// release writes the archive of version, and returns its path.
func (s *scene) release(version string) string {
	var archive []byte
	if s.fleet != nil {
		archive = s.fleet.Release(version)
	} else {
		archive = enginetest.Packed(s.t, version)
	}

	path := filepath.Join(s.t.TempDir(), version+".zip")
	if err := os.WriteFile(path, archive, 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

// install upgrades all members to a release that raises no alarm, and lets clients use it for a while.
func (s *scene) install(version string, flags ...string) {
	s.t.Helper()
	s.want(0, s.release(version)+" "+strings.Join(flags, " "))
	s.after(2 * time.Minute)
}

// advice returns the commands that the status command suggests, in their order.
func (s *scene) advice() (commands []string) {
	s.t.Helper()
	var d api.Status
	if err := json.Unmarshal([]byte(s.run("status -o json").output), &d); err != nil {
		s.t.Fatal(err)
	}
	for _, step := range d.Situation.Next {
		if len(step.Command) > 0 {
			commands = append(commands, strings.Join(step.Command, " "))
		}
	}
	return commands
}

// follow checks that want is the first command that the status suggests, and runs it to its end. It installs the
// version fix for the placeholder of a file.
func (s *scene) follow(want, fix string) {
	s.t.Helper()
	advice := s.advice()
	if len(advice) == 0 || advice[0] != want || slices.Contains(advice, "commit") {
		s.t.Fatalf("the status suggests %q, want %q first, and no commit", advice, want)
	}

	switch {
	case strings.HasPrefix(want, situation.File):
		want = strings.Replace(want, situation.File, s.release(fix), 1)
	case strings.HasPrefix(want, "rollback"):
		want += " --watch"
	}
	s.want(0, want)
}
