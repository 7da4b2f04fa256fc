//go:build unix

package daemon

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// warnings makes s log its warnings to the buffer. Read it after Run has returned.
func warnings(s *Server) *bytes.Buffer {
	log := new(bytes.Buffer)
	s.Upgrade.Logger = hclog.New(&hclog.LoggerOptions{Output: log, Level: hclog.Warn})
	return log
}

// underFramework runs s under a framework that calls then once s serves, and returns the result of Main.
func underFramework(s *Server, then func() error) error {
	serving := make(chan struct{})
	s.Serving = func() error { close(serving); return nil }
	return s.Main(func() error {
		if err := s.Start(); err != nil {
			return err
		}
		<-serving
		return then()
	})
}

// terminate sends SIGTERM to the test, and receives it as a framework does.
func terminate() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	syscall.Kill(os.Getpid(), syscall.SIGTERM)
	<-signals
}

// AwaitDrain waits for HealthDelay, but not for the stop functions, which may call it too.
func TestAwaitDrain(t *testing.T) {
	for _, stops := range []bool{false, true} {
		s, returned := booted(t), make(chan struct{})
		log, health := warnings(s), s.Health()
		s.HealthDelay = 200 * time.Millisecond
		if stops {
			s.OnStop(func(context.Context) error { s.AwaitDrain(); <-returned; return nil })
		}
		err := underFramework(s, func() error {
			defer close(returned)
			began := time.Now()
			terminate()
			s.AwaitDrain()
			s.AwaitDrain()
			w := httptest.NewRecorder()
			health.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
			if waited := time.Since(began); waited < s.HealthDelay || w.Code != http.StatusServiceUnavailable {
				t.Errorf("returned after %v, and Health answers %d", waited, w.Code)
			}
			return nil
		})
		if err != nil || strings.Contains(log.String(), "AwaitDrain") {
			t.Errorf("Main returned %v, and logged:\n%s", err, log)
		}
	}
}

// Without a signal, AwaitDrain neither waits nor ends Run.
func TestAwaitDrainWithoutASignal(t *testing.T) {
	new(Server).AwaitDrain()
	s, broken := booted(t), errors.New("broken")
	log := warnings(s)
	s.Health()
	s.HealthDelay = time.Hour
	err := underFramework(s, func() error { s.AwaitDrain(); return broken })
	if !errors.Is(err, broken) || strings.Contains(log.String(), "AwaitDrain") {
		t.Errorf("Main returned %v, and logged:\n%s", err, log)
	}
	s.AwaitDrain()
}

// Run waits for Upgrade.Stop, so that hook must not wait for Run if a signal arrives during a restart.
func TestAwaitDrainInARestart(t *testing.T) {
	s := booted(t)
	stop := func(context.Context) error { s.AwaitDrain(); return nil }
	defer s.trackShutdown(t.Context(), &stop)()
	terminate()
	if !s.shuttingDown() {
		t.Error("the signal was missed")
	}
	stop(t.Context())
}

func TestFrameworkReturnsBeforeHealthDelay(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, balanced := range []bool{false, true} {
		s := booted(t)
		log := warnings(s)
		s.HealthDelay = 3 * time.Second
		if balanced {
			s.Health()
		}
		err := underFramework(s, func() error { terminate(); return nil })
		if err != nil || strings.Contains(log.String(), "call AwaitDrain") != balanced {
			t.Errorf("with Health: %v; Main returned %v, and logged:\n%s", balanced, err, log)
		}
	}
}

func TestServeDoesNotBlock(t *testing.T) {
	s := booted(t)
	log := warnings(s)
	s.Add(func() error { return nil }, func(context.Context) error { return nil })
	if err := s.Run(t.Context()); err != nil || !strings.Contains(log.String(), "make it block") {
		t.Errorf("Run returned %v, and logged:\n%s", err, log)
	}
}

// A serve function that fails, is stopped or returns later needs no explanation.
func TestServeReturnsForAReason(t *testing.T) {
	for _, reason := range []string{"fails", "is stopped", "returns later"} {
		synctest.Test(t, func(t *testing.T) {
			s, result := new(Server), make(chan error)
			log := warnings(s)
			s.Add(func() error { return <-result }, func(context.Context) error { close(result); return nil })
			go s.servers[0](t.Context())
			synctest.Wait()
			switch reason {
			case "fails":
				result <- errors.New("broken")
			case "is stopped":
				s.stops[0](t.Context())
			case "returns later":
				time.Sleep(time.Minute)
				result <- nil
			}
			if synctest.Wait(); log.Len() > 0 {
				t.Errorf("it %s: %s", reason, log)
			}
		})
	}
}

// With this ShutdownTimeout, a stream that is not ended outlasts the test.
func TestShutdownEndsEventStreams(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	s := booted(t)
	s.ShutdownTimeout = time.Hour
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		http.NewResponseController(w).Flush()
		<-t.Context().Done() // it ignores its own
	})}
	l, err := s.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(err, s.Sockets.Attach(srv)); err != nil {
		t.Fatal(err)
	}
	s.OnStop(func(ctx context.Context) error { // it runs after the server's stop, and keeps its time
		select {
		case <-ctx.Done():
			return errors.New("a later stop function is interrupted")
		case <-time.After(400 * time.Millisecond):
			return nil
		}
	})
	s.Add(func() error { return srv.Serve(l) }, srv.Shutdown)

	ctx, shutDown := context.WithCancel(t.Context())
	go func() {
		resp, err := http.Get("http://" + l.Addr().String())
		shutDown()
		if err != nil {
			t.Error(err)
			return
		}
		defer resp.Body.Close()
		io.Copy(io.Discard, resp.Body)
	}()
	if err := s.Run(ctx); err != nil {
		t.Error(err)
	}
}
