package downtime

import (
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

const (
	handOver = "HAND_OVER=1"

	// The status has this text while the new process leaves the clients to the old one.
	warmingUp = "the old process keeps serving"
)

func TestOldProcessServesDuringTheWarmUp(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "upgrade", "restart", "rollback")
	for name, c := range map[string]struct {
		first, command string
		next           string // the version of the new process
		env, until     string
	}{
		"upgrade":  {command: upgradeCommand, next: release},
		"restart":  {command: "restart --yes --watch", next: previous},
		"rollback": {first: upgradeCommand, command: "rollback --yes --watch", next: previous},
		"longer than ReadyTimeout": {
			command: upgradeCommand, next: release, env: "READY_TIMEOUT=10s", until: "cold after 20s",
		},
	} {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, handOver, c.env)
			if c.first != "" {
				s.run(c.first)
			}
			warm := s.Set(c.next + " starts cold")
			wantNoFailure := s.KeepRequesting("/page")

			ends := s.BeginRun(c.command)
			s.awaitStatus(warmingUp)
			s.awaitStatus(c.until)
			s.run("status", "serving=1", "serves from its old process")
			warm()
			ends(0)
			s.Serves(c.next)
			wantNoFailure()
		})
	}
}

func TestCancelledWarmUpIsNoOutage(t *testing.T) {
	s := start(t, handOver, "CONFIRM=1h")
	s.Set(release + " is cold")
	s.run("stage --yes RELEASE")
	s.run("start --yes")
	s.awaitStatus(warmingUp)

	s.run("cancel --yes")
	if out := s.run("status", "serving=1", "still on trial"); strings.Contains(out, "critical") {
		t.Errorf("the status reports an outage: %s", out)
	}
}

func TestReleaseThatIsNeverReadyGetsNoClient(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "deadline", "rollback")
	for name, c := range map[string]struct{ env, command string }{
		"deadline": {env: "CONFIRM=15s"},
		"rollback": {command: "rollback --now --yes --watch"},
	} {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, handOver, c.env)
			s.Set(release + " is cold")
			wantNoFailure := s.KeepRequesting("/page")

			ends := s.Begin(s.Upgrade("--yes", s.Release))
			if c.command != "" {
				s.awaitStatus(warmingUp)
				s.run(c.command)
			}
			if out, code := ends(); code == 0 {
				t.Errorf("the upgrade has succeeded: %s", out)
			}
			s.Serves(previous)
			wantNoFailure()
			s.run("status") // the commands reach a process again
		})
	}
}

// The release never becomes ready, so only the condition of the old process can give it the clients.
func TestUnfitOldProcessPassesItsClientsOn(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "unready", "failing", "frozen")
	for name, disturb := range map[string]func(s app, old int){
		"unready": func(s app, _ int) { s.Set(previous + " is cold") },
		"failing": func(s app, _ int) {
			s.Set(previous + " fails")
			s.KeepRequesting("/page")
		},
		"frozen": func(s app, old int) { s.Must(syscall.Kill(old, syscall.SIGSTOP)) },
		"killed": func(s app, old int) { s.Must(syscall.Kill(old, syscall.SIGKILL)) },
	} {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, handOver, "CONFIRM=1h")
			old := s.Serves(previous)
			s.Set(release + " is cold")
			s.run("stage --yes RELEASE")
			s.run("start --yes")
			s.awaitStatus(warmingUp)

			disturb(s, old)
			s.Serves(release)
		})
	}
}

func TestNewProcessAcceptsAtOnce(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "with Release")
	for name, c := range map[string]struct{ env, flags string }{
		"with Release":         {env: "HAND_OVER=release"},
		"without server-ready": {env: handOver, flags: "--skip-check server-ready"},
	} {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, c.env, "CONFIRM=1h")
			s.Set(release + " is cold")
			s.run("stage --yes RELEASE")
			s.run("start --yes " + c.flags)
			s.Serves(release)
		})
	}
}

// These Ready hooks pass only in a process that has got as far as serving.
var dependentHooks = []string{"asks its port", "waits for Serving"}

func TestReadyMayDependOnServing(t *testing.T) {
	t.Parallel()
	for _, state := range dependentHooks {
		t.Run(state, func(t *testing.T) {
			s := start(t, handOver)
			s.Set(release + " " + state)
			s.run(upgradeCommand)
			s.Serves(release)
		})
	}
}
