package daemon

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// booted returns a booted server whose binary is a temporary file.
func booted(t *testing.T) *Server {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "hello")
	if err := os.WriteFile(binary, []byte("program"), 0o755); err != nil {
		t.Fatal(err)
	}
	s := &Server{Config: Config{Product: "hello", Version: "1.0.0", Dir: filepath.Join(t.TempDir(), "u")}}
	s.Upgrade = upgrade.Config{AllowUnsigned: true, Watch: upgrade.WatchNever, Logger: hclog.NewNullLogger()}
	var err1, err2 error
	s.Started, err1 = enginetest.BootAt(binary, upgrade.Identity{Product: s.Product, Version: s.Version}, guard.Process{})
	s.Sockets, err2 = restart.New(s.Restart)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	return s
}

// briefly returns a context that ends as soon as s serves.
func briefly(t *testing.T, s *Server) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	s.Serving = func() error { cancel(); return nil }
	return ctx
}

// Each setting reaches the code that httpserver uses too.
func TestEverySettingIsPassedOn(t *testing.T) {
	s := &Server{Config: Config{
		Product: "p", Version: "v", Variant: "x", Keys: []string{"k"}, Dir: "d", Feed: "f", SyncTimeout: 1, ShutdownTimeout: 1, HealthDelay: 1,
		Serving: func() error { return nil }, HandOver: new(restart.HandOverConfig),
	}}
	s.Data.Path, s.Upgrade.StartLimit, s.Restart.CloseAfter = "data", 1, 1
	passed := reflect.ValueOf(*s.settings())
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Config]()) {
		if passed.FieldByName(field.Name).IsZero() {
			t.Errorf("%s is not passed on", field.Name)
		}
	}
}

// Stop functions run in reverse order. Each waits for the previous server to return, even if its stop failed.
// Upgrade.Stop is called only in restarts.
func TestStopsAtTheEnd(t *testing.T) {
	s, events, full := booted(t), make(chan string, 10), errors.New("the disk is full")
	s.Upgrade.Stop = func(context.Context) error { events <- "Upgrade.Stop"; return nil }
	s.OnStop(func(ctx context.Context) error { events <- "database"; return errors.Join(ctx.Err(), full) })
	ctx, cancel := context.WithCancel(t.Context())
	stopped, clumsy := make(chan struct{}), errors.New("closed twice")
	s.Add(func() error {
		cancel()
		<-stopped
		time.Sleep(50 * time.Millisecond) // answers what it has read
		events <- "returned"
		return errors.New("closed")
	}, func(context.Context) error { events <- "stop"; close(stopped); return clumsy })
	if err := s.Run(ctx); err == nil || err.Error() != errors.Join(clumsy, full).Error() {
		t.Errorf("Run returned %v", err)
	}
	close(events)
	var got []string
	for event := range events {
		got = append(got, event)
	}
	if want := []string{"stop", "returned", "database"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// A SIGTERM in the middle of a restart does not hurry the stops, which keep their deadline.
func TestStopsBeforeARestart(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	cancel()
	var order []string
	err := beforeRestart(func(ctx context.Context) error {
		if _, ok := ctx.Deadline(); ok {
			order = append(order, "stops")
		}
		return ctx.Err()
	}, func(context.Context) error { order = append(order, "Upgrade.Stop"); return nil })(ctx)
	if err != nil || !slices.Equal(order, []string{"stops", "Upgrade.Stop"}) {
		t.Errorf("%q, %v", order, err)
	}
}

// The permission to restart outlasts stops that take all of their time.
func TestStopsFitIntoTheLease(t *testing.T) {
	for _, timeout := range []time.Duration{0, time.Second, time.Hour} {
		c := upgrade.Config{StopTimeout: timeout}
		if fitIntoLease(&c); c.StopTimeout == 0 || c.RestartLease < max(30*time.Second, c.StopTimeout+5*time.Second) {
			t.Errorf("StopTimeout %v has become %v, with a lease of %v", timeout, c.StopTimeout, c.RestartLease)
		}
	}
}

// If a server returns without being stopped, Run calls the stop functions and returns.
func TestServerReturns(t *testing.T) {
	for _, returns := range []error{nil, errors.New("too many open files")} {
		s, stopped := booted(t), false
		s.Add(func() error { return returns }, func(context.Context) error { stopped = true; return nil })
		if err := s.Run(t.Context()); !errors.Is(err, returns) || !stopped {
			t.Errorf("Run returned %v, want %v; stopped: %v", err, returns, stopped)
		}
	}
}

// A server that ignores its stop function is abandoned. That is not an error, and hides no other error.
func TestStopIsTooSlow(t *testing.T) {
	for _, other := range []error{nil, errors.New("the disk is full")} {
		s := booted(t)
		s.ShutdownTimeout = time.Millisecond
		ctx, cancel := context.WithCancel(t.Context())
		s.Add(func() error { cancel(); <-t.Context().Done(); return nil }, func(context.Context) error { return nil })
		s.OnStop(func(context.Context) error { return other })
		if err := s.Run(ctx); !errors.Is(err, other) {
			t.Errorf("Run returned %v, want %v", err, other)
		}
	}
}

// A process that fails or shuts down before serving leaves queued clients for the next one. It calls only the stop
// functions of OnStop.
func TestEndBeforeServing(t *testing.T) {
	tiertest.Slow(t)
	for _, keys := range [][]string{nil, {os.Args[0]}} {
		s, closed := booted(t), false
		ctx, cancel := context.WithCancel(t.Context())
		s.Keys = keys
		if keys == nil {
			cancel()
		}
		s.OnStop(func(context.Context) error { closed = true; return nil })
		s.Add(func() error { t.Error("it serves"); return nil }, func(context.Context) error { return errors.New("not started") })
		err := s.Run(ctx)
		cancel()
		if !closed || (err != nil) != (keys != nil) || err != nil && !strings.Contains(err.Error(), "public key") {
			t.Errorf("keys %q: Run returned %v; the database is closed: %v", keys, err, closed)
		}
	}
}

// After Run has failed, Close really closes a socket, unless the binary is on trial.
func TestCloseAfterAFailure(t *testing.T) {
	tiertest.Slow(t)
	for _, from := range []string{"", "0.9.0"} {
		s, addr := booted(t), proctest.Listen(t).Addr().String()
		s.Started.UpgradedFrom, s.Keys = from, []string{os.Args[0]} // not a valid key
		pc, err := s.ListenPacket("udp", addr)
		if err != nil {
			t.Fatal(err)
		}
		s.OnStop(func(context.Context) error { return pc.Close() })
		s.Run(t.Context())
		again, err := net.ListenPacket("udp", addr)
		if (err == nil) != (from == "") {
			t.Errorf("upgraded from %q: %v", from, err)
		}
		if err == nil {
			again.Close()
		}
		runtime.KeepAlive(s)
	}
}

// The log explains why clients wait if Run is never called.
func TestRunIsForgotten(t *testing.T) {
	var log bytes.Buffer
	s, addr := booted(t), proctest.Listen(t).Addr().(*net.TCPAddr).IP.String()
	s.Upgrade.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
	synctest.Test(t, func(t *testing.T) {
		l, err := s.Listen("tcp", addr+":0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		time.Sleep(2 * runWithin)
	})
	if !strings.Contains(log.String(), "until the server calls Run or Start") {
		t.Errorf("the log has: %s", &log)
	}
}

// Under a framework, an implicit Boot comes too late for Config.Data. The server starts all the same.
func TestLateDataStopNoStart(t *testing.T) {
	s := &Server{Config: Config{Product: "hello", Version: "1.0.0", Dir: t.TempDir()}}
	s.Data.Path = filepath.Join(t.TempDir(), "data")
	var listenErr error
	_ = s.Main(func() error {
		_, listenErr = s.Listen("tcp", "127.0.0.1:0")
		return errors.New("the test is over")
	})
	if listenErr != nil {
		t.Error(listenErr)
	}
}

// Other members are answered once this one serves.
func TestPeers(t *testing.T) {
	s := booted(t)
	ask := func() int {
		w := httptest.NewRecorder()
		s.Peers().ServeHTTP(w, httptest.NewRequest(http.MethodGet, upgrade.DefaultPeerPath+"/report", nil))
		return w.Code
	}
	if code := ask(); code != http.StatusServiceUnavailable || s.Snapshot().Version != "1.0.0" {
		t.Errorf("before Run: %d, %+v", code, s.Snapshot())
	}
	s.Add(func() error {
		if code := ask(); code != http.StatusOK {
			t.Errorf("in Run: %d", code)
		}
		return nil
	}, func(context.Context) error { return nil })
	if err := s.Run(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestCallsInTheWrongOrder(t *testing.T) {
	s, nothing := booted(t), func(context.Context) error { return nil }
	if err := s.Start(); err == nil || !strings.Contains(err.Error(), "without one call Run") {
		t.Errorf("Start without Main: %v", err)
	}
	if err := s.Run(briefly(t, s)); err != nil {
		t.Fatal(err)
	}
	for what, err := range map[string]error{"Run": s.Run(t.Context()), "Main": s.Main(func() error { return nil })} {
		if err == nil || !strings.Contains(err.Error(), "called before") {
			t.Errorf("%s after Run: %v", what, err)
		}
	}
	for want, call := range map[string]func(){
		"before Run":       func() { s.OnStop(nothing) },
		"needs a function": func() { new(Server).OnStop(nil) },
		"makes it return":  func() { new(Server).Add(func() error { return nil }, nil) },
	} {
		func() {
			defer func() {
				if got, _ := recover().(string); !strings.Contains(got, want) {
					t.Errorf("panics with %q, want %q", got, want)
				}
			}()
			call()
		}()
	}
}

// Main returns the error of whichever ends first, the framework or Run, and never before the stops.
func TestMainEnds(t *testing.T) {
	broken := errors.New("broken")
	if err := booted(t).Main(func() error { return broken }); !errors.Is(err, broken) {
		t.Errorf("another command of the framework: %v", err)
	}

	s, stopped := booted(t), false
	s.OnStop(func(context.Context) error { stopped = true; return nil })
	if err := s.Main(func() error { return errors.Join(s.Start(), broken) }); !errors.Is(err, broken) || !stopped {
		t.Errorf("the framework fails: %v; stopped: %v", err, stopped)
	}

	failing := booted(t)
	failing.Serving = func() error { return broken }
	err := failing.Main(func() error { defer func() { <-t.Context().Done() }(); return failing.Start() })
	if !errors.Is(err, broken) {
		t.Errorf("Run fails: %v", err)
	}

	deaf := booted(t)
	deaf.ShutdownTimeout = time.Millisecond
	ctx := briefly(t, deaf)
	if err := deaf.Main(func() error { defer func() { <-t.Context().Done() }(); return deaf.Run(ctx) }); err != nil {
		t.Errorf("the framework does not end with Run: %v", err)
	}
}

func TestApplicationQueriesTheFeed(t *testing.T) {
	s := booted(t)
	if s.Orchestrator() != nil {
		t.Error("there is an orchestrator before Run")
	}
	key, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	s.Feed, s.Keys, s.Upgrade.AllowUnsigned = t.TempDir(), []string{key.Public().String()}, false
	ctx, cancel := context.WithCancel(t.Context())
	s.Serving = func() error {
		go func() {
			defer cancel()
			got, err := s.Orchestrator().Feed().Available(ctx, true)
			if err != nil || got.Source != filepath.Join(s.Feed, "hello.feed") || got.Problem == nil {
				t.Errorf("%v, %+v", err, got)
			}
		}()
		return nil
	}
	if err := s.Run(ctx); err != nil {
		t.Fatal(err)
	}
}
