//go:build linux

package recipes

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// startDeadlocking starts a server that obstructs its own rollback. It follows no recipe.
func startDeadlocking(t *testing.T, habit string) *app {
	return start(t, "", "HABITS="+habit, "EXITS_SILENTLY="+crashes,
		"DRAIN_BOUND=2s", "QUIET=100ms", "KEEPS_CONNECTIONS=1")
}

func TestRollbackOfDeadlock(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	const counted = "1 with an HTTP request in flight"
	matrix := tiertest.NewMatrix(t, "full log pipe")
	for fault, c := range map[string]struct{ habit, inStatus string }{
		"full log pipe": {habit: "fills its log pipe", inStatus: "the restart cuts 1 request"},
		"Release fails": {habit: "fails to release", inStatus: counted},
	} {
		matrix.Run(fault, func(t *testing.T) {
			s := startDeadlocking(t, c.habit)
			s.upgrade(good)(0)
			hanging, err := http.Get(s.URL("/deadlock"))
			s.Must(err)
			defer hanging.Body.Close()
			s.Run("rollback --yes --watch", 0, counted)
			// The event log keeps both notes about the request, but the summary has only the count.
			s.Run("status", 0, c.inStatus, "Work was cut: app: the restart closed 1 connection")
		})
	}
}

func TestWatchdogWithFullLogPipe(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	startDeadlocking(t, "fills its log pipe in the checks").upgrade(crashes)(upgradecmd.CodeFailed)
}

func TestPutBackWithoutEngine(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	s := startDeadlocking(t, "outlives Run")
	s.upgrade(good)(0)
	s.Must(s.cmd.Process.Signal(syscall.SIGTERM))
	s.AwaitLog("Run has returned")
	endpoint := "http://" + s.Addr
	client, err := httpapi.NewClient(httpapi.ClientConfig{Servers: []string{endpoint}})
	s.Must(err)
	for range s.Timeout / time.Second {
		status, err := client.Status(t.Context())
		if s.Must(err); status.Waiting != nil {
			break
		}
		time.Sleep(time.Second)
	}
	s.Run("rollback --yes --watch --endpoint "+endpoint, upgradecmd.CodeUnknown, "is not running", "put-back")
	out := s.Run("put-back --yes --program app --endpoint "+endpoint, 0, "1.1.0 is kept as")
	var pid int // PID of the new server, which has its own session
	_, rest, _ := strings.Cut(out, "put back 1.0.0, process ")
	_, err = fmt.Sscanf(rest, "%d", &pid)
	s.Must(err)
	s.Run("status", upgradecmd.CodeOK, "1.0.0")
}
