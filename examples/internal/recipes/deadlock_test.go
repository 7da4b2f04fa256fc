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

// prints runs an upgrade command, which must exit with code and print want.
func (s *app) prints(command string, code int, want ...string) string {
	s.Helper()
	out := s.Expect(s.Upgrade(strings.Fields(command)...))(code)
	for _, text := range want {
		if !strings.Contains(out, text) {
			s.Errorf("%s has not printed %q:\n%s", command, text, out)
		}
	}
	return out
}

func TestRollbackOfDeadlock(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	const counted = "1 with an HTTP request in flight"
	matrix := tiertest.NewMatrix(t, "full log pipe")
	for fault, inStatus := range map[string]string{
		"full log pipe": "the restart cuts 1 request",
		"Release fails": counted,
	} {
		matrix.Run(fault, func(t *testing.T) {
			s := start(t, "deadlock", "FAULT="+fault)
			s.upgrade(good)(0)
			hanging, err := http.Get("http://" + s.Addr)
			s.Must(err)
			defer hanging.Body.Close()
			s.prints("rollback --yes --watch", 0, counted)
			// The event log keeps both notes about the request, but the summary has only the count.
			s.prints("status", 0, inStatus, "Work was cut: app: the restart closed 1 connection")
		})
	}
}

func TestWatchdogWithFullLogPipe(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	start(t, "deadlock", "FAULT=log pipe fills in the checks").upgrade(crashes)(upgradecmd.CodeFailed)
}

func TestPutBackWithoutEngine(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	s := start(t, "deadlock", "FAULT=outlives Run")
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
	s.prints("rollback --yes --watch --endpoint "+endpoint, upgradecmd.CodeUnknown, "is not running", "put-back")
	out := s.prints("put-back --yes --program app --endpoint "+endpoint, 0, "1.1.0 is kept as")
	var pid int // PID of the new server, which has its own session
	_, rest, _ := strings.Cut(out, "put back 1.0.0, process ")
	_, err = fmt.Sscanf(rest, "%d", &pid)
	s.Must(err)
	s.prints("status", upgradecmd.CodeOK, "1.0.0")
}
