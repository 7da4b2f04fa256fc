package kernels

import (
	"io"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// longTrial is the setting of a trial that outlasts the test.
const longTrial = "MIN_HEALTHY=20m"

// underLoad calls action while clients send requests without a break, none of which may fail.
func (s server) underLoad(action func()) {
	s.Helper()
	const clients = 2
	var answered atomic.Int64
	var stops []func() servertest.Traffic
	for range clients {
		stops = append(stops, s.StartTraffic(func() error {
			_, err := s.Get("/page")
			answered.Add(1)
			return err
		}))
	}
	s.Await("the clients have begun", func() bool { return answered.Load() >= 10*clients })

	action()

	for _, stop := range stops {
		seen := stop()
		s.Logf("a client has sent %d requests; the longest gap was %v", seen.Sent, seen.LongestGap)
		if seen.Failed > 0 {
			s.Errorf("%d requests have failed, the first with: %v", seen.Failed, seen.FirstError)
		}
	}
}

// A server on a low port upgrades without a failed request, and keeps its file capabilities.
func upgradeWithCapabilities(t *testing.T, files releases) {
	s := newServer(t, files, standaloneProduct)
	host, _, err := net.SplitHostPort(s.Addr)
	s.Must(err)
	s.Addr = net.JoinHostPort(host, "81")
	s.install()
	s.grantCapabilities()
	s.start()
	before := s.serves(oldVersion)

	s.underLoad(s.upgrade)

	after := s.serves(newVersion)
	if after.PID != before.PID {
		t.Errorf("process %d serves, want %d", after.PID, before.PID)
	}
	s.checkInstalled(newVersion)
	s.checkCapabilities(after)
}

// In a hand-over no request fails, and the old process exits only after it has finished its session.
func handOver(t *testing.T, files releases) {
	s := startApp(t, files, "HAND_OVER=1")
	old := s.serves(oldVersion)
	body, session := io.Pipe()
	defer session.Close()
	answer := make(chan string, 1)
	go func() {
		version, err := s.Request(http.MethodPost, "/session", body)
		if err != nil {
			answer <- err.Error()
			return
		}
		answer <- version
	}()
	s.AwaitLog("a session has begun")

	s.underLoad(s.upgrade)

	if s.serves(newVersion).PID == old.PID {
		t.Error("the new version runs in the old process")
	}
	session.Close()
	if got := <-answer; got != oldVersion {
		t.Errorf("the session has ended with %q, want the answer of %s", got, oldVersion)
	}
	s.Await("the old process has exited", func() bool { return !slices.Contains(s.Processes(), old.PID) })
	s.serves(newVersion)
	s.checkInstalled(newVersion)
}

// The watchdog rolls back a release that exits in its trial.
func failedTrial(t *testing.T, files releases) {
	s := startApp(t, files, longTrial, "BROKEN="+newVersion)

	s.operate(upgradecmd.CodeFailed, "--yes", "./release.zip")

	s.serves(oldVersion)
	s.checkInstalled(oldVersion)
	s.checkFailure(s.awaitResult().Run)
}

// The command put-back ends a trial, and the old version serves again.
func putBack(t *testing.T, files releases) {
	s := startApp(t, files, longTrial)
	s.operate(upgradecmd.CodeOK, "stage", "--yes", "./release.zip")
	s.operate(upgradecmd.CodeOK, "start", "--yes")
	s.serves(newVersion)

	s.operate(upgradecmd.CodeOK, "put-back", "--yes")

	s.serves(oldVersion)
	s.checkInstalled(oldVersion)
	s.checkFailure(s.awaitResult().Run)
}
