package upgradecmd

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const forever = 24 * time.Hour

// A scriptedServer has a process, and a supervisor that may restart it, for given times after the command's start.
type scriptedServer struct {
	process, restarter time.Duration
	output             []string
}

func (s scriptedServer) HasProcess() bool                { return time.Since(begun) < s.process }
func (s scriptedServer) Output(context.Context) []string { return s.output }
func (s scriptedServer) Close()                          {}

func (s scriptedServer) Restarter(context.Context) string {
	if time.Since(begun) < s.restarter {
		return "systemd (provd.service)"
	}
	return ""
}

var typo = []string{"provd.conf: \x1b[2Jsyntax error"}

// runLocally runs a command against server, and returns how long it took. A nil server is remote.
func runLocally(t *testing.T, s setup, server localServer) (r *running, took time.Duration) {
	s.single = true
	s.config = func(c *Config) { c.localServer = server }
	synctest.Test(t, func(t *testing.T) {
		r = start(t, s)
		r.wait(t)
		took = time.Since(begun)
	})
	return r, took
}

// staysAway makes the first restart of a script take so long.
func staysAway(outage time.Duration) func(*script) {
	return func(s *script) {
		for _, changes := range [][]change{s.Run, s.Back} {
			if i := slices.IndexFunc(changes, func(c change) bool { return c.Up != nil }); i >= 0 {
				changes[i].After = outage.String()
			}
		}
	}
}

func TestCommandsEndWhenTheLocalServerIsDown(t *testing.T) {
	goesDown := func(s *script) { s.AtOnce = []change{{After: "5s", Down: []string{"m1"}}} }
	restarts := func(s *script) {
		goesDown(s)
		restart := map[string]any{"id": "s1", "status": "working", "total": 1}
		s.Before = []change{{Status: map[string]any{"rolling_restart": restart}}}
	}
	for name, c := range map[string]struct {
		script, args string
		change       func(*script)
	}{
		"start":                  {"alone-staged", "start --yes --watch", staysAway(forever)},
		"rollback":               {"alone-finished", "rollback --yes --watch", staysAway(forever)},
		"status of a member":     {"cluster-working", "status --watch", func(s *script) { s.AtOnce = allDown() }},
		"status of a restart":    {"alone", "status --watch", restarts},
		"a command in the queue": {"alone-staged", "start --yes", restarts},
	} {
		t.Run(name, func(t *testing.T) {
			s := setup{script: c.script, change: c.change, args: strings.Fields("upgrade " + c.args)}
			r, took := runLocally(t, s, scriptedServer{process: 10 * time.Second, output: typo})
			if r.code != CodeNeedsHands || took < 40*time.Second || took > 42*time.Second {
				t.Errorf("exit code %d after %v", r.code, took)
			}
			for _, want := range []string{"is down", `| provd.conf: \x1b[2Jsyntax error`, "start the server"} {
				if !strings.Contains(r.err.String(), want) {
					t.Errorf("stderr lacks %q:\n%s", want, r.err.String())
				}
			}
		})
	}
}

func allDown() []change { return []change{{After: "5s", Down: []string{"m1", "m2", "m3"}}} }

func TestWhenALocalCommandGivesUp(t *testing.T) {
	const slow = 20 * time.Minute
	for name, c := range map[string]struct {
		server localServer
		outage time.Duration
		code   int
		took   time.Duration
		warns  bool
	}{
		"a slow start":           {scriptedServer{process: forever}, slow, CodeOK, slow, false},
		"a slow supervisor":      {scriptedServer{restarter: forever}, slow, CodeOK, slow, true},
		"a manual start in time": {scriptedServer{}, 20 * time.Second, CodeOK, 20 * time.Second, false},
		"a supervisor that gives up": {
			scriptedServer{restarter: slow}, forever, CodeNeedsHands, slow + 30*time.Second, true,
		},
		"a remote server": {nil, forever, CodeUnknown, patience, false},
	} {
		t.Run(name, func(t *testing.T) {
			args := strings.Fields("upgrade start --yes --watch")
			r, took := runLocally(t, setup{script: "alone-staged", change: staysAway(c.outage), args: args}, c.server)
			if r.code != c.code || took < c.took || took > c.took+10*time.Second {
				t.Errorf("exit code %d after %v, want %d after %v:\n%s", r.code, took, c.code, c.took, r.err.String())
			}
			if n := strings.Count(r.err.String(), "(provd.service)"); n > 1 || (n == 1) != c.warns {
				t.Errorf("%d warnings:\n%s", n, r.err.String())
			}
		})
	}
}

// The time limit of a restart applies to a process that does not answer, and not to a server without one.
func TestLocalRestartOutlastsItsTimeLimit(t *testing.T) {
	const limit = 20 * time.Second
	restarts := func(s *script) {
		turn := map[string]any{"member": "m1", "state": "restarting", "since": "@0s", "confirm": limit}
		restart := map[string]any{"id": "s1", "status": "working", "total": 1, "turn": turn}
		s.Before = []change{{Status: map[string]any{"rolling_restart": restart}}}
		s.AtOnce = []change{{After: "1s", Down: []string{"m1"}}}
	}
	for name, c := range map[string]struct {
		server scriptedServer
		code   int
		took   time.Duration
	}{
		"a process that hangs": {scriptedServer{process: forever}, CodeUnknown, limit},
		"no process":           {scriptedServer{}, CodeNeedsHands, 30 * time.Second},
		"a pending restart":    {scriptedServer{restarter: 5 * time.Minute}, CodeNeedsHands, 330 * time.Second},
	} {
		args := strings.Fields("upgrade status --watch")
		r, took := runLocally(t, setup{script: "alone", change: restarts, args: args}, c.server)
		if r.code != c.code || took < c.took || took > c.took+10*time.Second {
			t.Errorf("%s: exit code %d after %v, want %d after %v", name, r.code, took, c.code, c.took)
		}
	}
}

func TestServerDownInJSON(t *testing.T) {
	args := strings.Fields("upgrade start --yes --watch -o json")
	r, _ := runLocally(t, setup{script: "alone-staged", change: staysAway(forever), args: args},
		scriptedServer{output: typo})

	lines := strings.Split(strings.TrimSpace(r.out.String()), "\n")
	var result jsonResult
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &result); err != nil || result.Error == nil {
		t.Fatalf("%v:\n%s", err, r.out.String())
	}
	e := result.Error
	if result.ExitCode != CodeNeedsHands || e.Reason != "ServerDown" || e.Remedy == "" || !slices.Equal(e.Output, typo) {
		t.Errorf("exit code %d, error %+v", result.ExitCode, e)
	}
}
