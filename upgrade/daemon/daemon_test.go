package daemon

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// booted returns a server whose program is a file of the test.
func booted(t *testing.T) *Server {
	t.Helper()
	program := filepath.Join(t.TempDir(), "hello")
	if err := os.WriteFile(program, []byte("program"), 0o755); err != nil {
		t.Fatal(err)
	}
	s := &Server{Config: Config{Product: "hello", Version: "1.0.0", Dir: filepath.Join(t.TempDir(), "u")}}
	s.Upgrade = upgrade.Config{AllowUnsigned: true, Watch: upgrade.WatchNever, Logger: hclog.NewNullLogger()}
	var err1, err2 error
	s.Started, err1 = upgrade.BootAt(program, upgrade.Identity{Product: s.Product, Version: s.Version}, upgrade.Process{})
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
		Product: "p", Version: "v", Variant: "x", Keys: []string{"k"}, Dir: "d", SyncTimeout: 1, ShutdownTimeout: 1,
		Serving: func() error { return nil },
	}}
	s.Data.Path, s.Upgrade.StartLimit, s.Restart.CloseAfter = "data", 1, 1
	passed := reflect.ValueOf(*s.settings())
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Config]()) {
		if passed.FieldByName(field.Name).IsZero() {
			t.Errorf("%s is not passed on", field.Name)
		}
	}
}

// The stops run the last one first, each when the server before has returned, and give their errors.
// Upgrade.Stop is for restarts alone.
func TestStopsAtTheEnd(t *testing.T) {
	s, events, full := booted(t), make(chan string, 10), errors.New("the disk is full")
	s.Upgrade.Stop = func(context.Context) error { events <- "Upgrade.Stop"; return nil }
	s.OnStop(func(ctx context.Context) error { events <- "database"; return errors.Join(ctx.Err(), full) })
	stopped := make(chan struct{})
	s.Add(func() error {
		<-stopped
		time.Sleep(50 * time.Millisecond) // answers what it has read
		events <- "returned"
		return errors.New("closed")
	}, func(context.Context) error { events <- "stop"; close(stopped); return nil })
	if err := s.Run(briefly(t, s)); err == nil || err.Error() != full.Error() {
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

// A server that returns by itself ends Run, after the stops.
func TestServerReturns(t *testing.T) {
	for _, returns := range []error{nil, errors.New("too many open files")} {
		s, stopped := booted(t), false
		s.Add(func() error { return returns }, func(context.Context) error { stopped = true; return nil })
		if err := s.Run(t.Context()); !errors.Is(err, returns) || !stopped {
			t.Errorf("Run returned %v, want %v; stopped: %v", err, returns, stopped)
		}
	}
}

// A server that its stop does not end is cut off, and the end is no failure.
func TestStopIsTooSlow(t *testing.T) {
	s := booted(t)
	s.ShutdownTimeout = time.Millisecond
	s.Add(func() error { <-t.Context().Done(); return nil }, func(context.Context) error { return nil })
	if err := s.Run(briefly(t, s)); err != nil {
		t.Error(err)
	}
}

// A program that cannot serve reads nothing: what waits is for the one that comes back.
func TestNothingIsServedBeforeItIsReady(t *testing.T) {
	s := booted(t)
	s.Keys = []string{"nosuch.pub"}
	s.Add(func() error { t.Error("it serves"); return nil }, func(context.Context) error { return nil })
	if err := s.Run(t.Context()); err == nil || !strings.HasPrefix(err.Error(), "daemon: the key that signs releases") {
		t.Errorf("Run returned %v", err)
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
