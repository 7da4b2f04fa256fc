//go:build linux

package recipes

import (
	"bufio"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A protocol is how a client asks for the version of the server.
type protocol struct{ network, query string }

var (
	overUDP  = protocol{"udp", "query"}
	overTCP  = protocol{"tcp", "query\n"}
	overHTTP = protocol{"tcp", "GET /query HTTP/1.0\r\n\r\n"}
)

// send sends one query, and never a second one. receive returns the version that has answered.
func (p protocol) send(addr string) (receive func() (string, error)) {
	c, err := net.Dial(p.network, addr)
	if err == nil {
		c.SetDeadline(time.Now().Add(servertest.DefaultTimeout))
		_, err = io.WriteString(c, p.query)
	}
	return func() (string, error) {
		if err != nil {
			return "", err
		}
		defer c.Close()
		if p != overHTTP {
			return versionIn(c)
		}
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			return "", err
		}
		return versionIn(resp.Body)
	}
}

func versionIn(r io.Reader) (string, error) {
	text, err := bufio.NewReader(r).ReadString('\n')
	return strings.TrimSpace(strings.TrimPrefix(text, "query")), err
}

var protocols = map[string][]protocol{"udp": {overUDP}, "tcp": {overTCP}, "framework": {overHTTP}, "httpserver": {overUDP, overHTTP}}

// ask sends a query in each protocol of a recipe. The returned function checks which version answers.
func (s *app) ask(recipe string) (answeredBy func(version string)) {
	var receivers []func() (string, error)
	for _, p := range protocols[recipe] {
		receivers = append(receivers, p.send(s.Addr))
	}
	return func(version string) {
		s.Helper()
		for _, receive := range receivers {
			if got, err := receive(); err != nil || got != version {
				s.Fatalf("%q has answered, want %s: %v", got, version, err)
			}
		}
	}
}

// load sends queries continuously until stop is called. None may fail.
func (s *app) load(recipe string) (stop func()) {
	var clients []func() servertest.Traffic
	for _, p := range protocols[recipe] {
		for range 3 {
			clients = append(clients, s.StartTraffic(func() error { _, err := p.send(s.Addr)(); return err }))
		}
	}
	return func() {
		for _, stop := range clients {
			if seen := stop(); seen.Failed > 0 {
				s.Errorf("%d of %d queries are lost: %v", seen.Failed, seen.Sent, seen.FirstError)
			}
		}
	}
}

// No query is lost in an upgrade, in the automatic rollback of a release that is never ready, or in a manual rollback.
// Queries that arrive after the stop functions have closed the sockets reach the next binary.
func TestNothingIsLost(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	matrix := tiertest.NewMatrix(t, "udp", "tcp", "framework")
	for recipe := range protocols {
		matrix.Run(recipe, func(t *testing.T) {
			s := start(t, recipe)
			stop := s.load(recipe)
			finish := s.upgradeUntil(good, "1.0.0 closes its database")
			late := s.ask(recipe)
			if out := finish(0); strings.Contains(out, "warning") {
				t.Error(out)
			}
			late(good)
			s.Expect(s.Upgrade("rollback", "--yes", "--watch"))(0)
			s.ask(recipe)("1.0.0")
			stop()
		})
		matrix.Run(recipe+" never ready", func(t *testing.T) {
			s := start(t, recipe, "CONFIRM=10s")
			stop := s.load(recipe)
			finish := s.upgradeUntil(neverReady, neverReady+" closes its database")
			late := s.ask(recipe)
			finish(upgradecmd.CodeFailed)
			late("1.0.0")
			stop()
		})
	}
}

// Queries that a release has not read when it crashes or fails are answered after the rollback.
func TestReleaseExits(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	matrix := tiertest.NewMatrix(t, "udp", "framework")
	for _, c := range []struct{ recipe, release, at string }{
		{"udp", crashes, "crashes"},
		{"tcp", fails, "closes its database"},
		{"framework", fails, "closes its database"}, // exits unexpectedly, but without an error
	} {
		matrix.Run(c.recipe, func(t *testing.T) {
			s := start(t, c.recipe)
			finish := s.upgradeUntil(c.release, c.release+" "+c.at)
			time.Sleep(500 * time.Millisecond) // long enough for the watchdog to release a closed socket
			late := s.ask(c.recipe)
			finish(upgradecmd.CodeFailed)
			late("1.0.0")
		})
	}
}

// If the new binary cannot be installed after the stop functions have run, the old one restarts with its sockets.
func TestRestartFailsAfterTheStops(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	s := start(t, "tcp")
	finish := s.upgradeUntil(good, "1.0.0 closes its database")
	late := s.ask("tcp")
	s.Must(os.Remove(s.Path(".app.upgrade")))
	finish(upgradecmd.CodeFailed)
	late("1.0.0")
}

// A client that never stops sending does not fail the upgrade, and is served again by the next binary.
func TestBusyClient(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	s := start(t, "tcp")
	c, err := net.Dial("tcp", s.Addr)
	s.Must(err)
	defer c.Close()
	upgraded := s.upgrade(good)
	for c.SetDeadline(time.Now().Add(s.Timeout)); err == nil; _, err = versionIn(c) {
		fmt.Fprintln(c, "query")
	}
	s.ask("tcp")(good)
	upgraded(0)
}

// A worker runs until the restart, and finishes its job before its database closes.
func TestWorker(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	s := start(t, "worker")
	finish := s.upgradeUntil(good, "1.0.0 finishes its job")
	if log := s.ServerLog(); strings.Contains(log, "closes its database") || !strings.Contains(log, "restarting into") {
		s.Fatalf("the worker stopped before the restart, or its database closed during the job")
	}
	finish(0)
}

// On SIGTERM the stop functions run, and the process exits cleanly. That does not fail a trial, and the watchdog exits
// too.
func TestSIGTERM(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, recipe := range []string{"udp", "framework"} {
		t.Run(recipe, func(t *testing.T) {
			s := start(t, recipe, "MIN_HEALTHY=10m")
			s.Expect(s.Upgrade("stage", s.Release))(0)
			s.Expect(s.Upgrade("start"))(0)
			s.AwaitLog("serving: version=" + good)
			s.Must(s.Terminate())
			log := s.ServerLog()
			if strings.Count(log, good+" closes its database") != 1 || strings.Contains(log, "that watched") {
				t.Error("the stop has not run once, or the watcher has acted")
			}
		})
	}
}

// The commands keep their exit codes under a root command that discards errors.
func TestExitCodesUnderAFramework(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	s := start(t, "framework")
	for line, code := range map[string]int{
		"status": 0, "rollback --yes": upgradecmd.CodeRefused, "status --nosuch": upgradecmd.CodeUsage, "nosuch": upgradecmd.CodeUsage,
	} {
		s.Expect(s.Command(s.Tool, strings.Fields("--dir data upgrade "+line)...))(code)
	}
}

// The recipes for two listeners, for another command line and for log/slog.
func TestTwoListeners(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	secure := httptest.NewUnstartedServer(nil) // for its certificate, and a client that trusts it
	secure.EnableHTTP2 = true
	secure.StartTLS()
	secure.Close()
	port := proctest.Listen(t)
	s := install(t, "two listeners", "TLS_ADDR="+port.Addr().String())
	s.Must(freeport.Release(port))
	pair := secure.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	s.Must(err)
	s.WriteFile("cert.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}), 0o600)
	s.WriteFile("key.pem", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600)
	s.serve()
	client := secure.Client()
	client.Transport.(*http.Transport).TLSClientConfig.ServerName = "example.com"
	stopPlain, stopTLS := s.load("framework"), s.StartTraffic(func() error {
		resp, err := client.Get("https://" + port.Addr().String() + "/query")
		if err == nil && resp.Body.Close() == nil && resp.ProtoMajor != 2 {
			return errors.New("not HTTP/2")
		}
		return err
	})
	s.Expect(s.Command(s.Tool, "--debug", "upgrade", s.Release))(0)
	s.Expect(s.Command(s.Tool, "--debug", "upgrade", "status", "--nosuch"))(upgradecmd.CodeUsage)
	s.ask("framework")(good)
	stopPlain()
	s.Must(stopTLS().FirstError)
	for line := range strings.Lines(s.ServerLog()) {
		if !strings.Contains(line, `"component":"upgrade"`) {
			t.Errorf("not from the application's logger: %s", line)
		}
	}
}
