//go:build unix

package restart

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"
)

// unitVariable makes the test binary the server of a unit.
const unitVariable = "RESTART_TEST_UNIT"

const unitAddr = "127.0.0.1:8099"

// serveUnit runs a typical server under systemd: it sends watchdog keep-alives, and shuts down gracefully on request.
func serveUnit() error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	s, err := New(Config{AcceptWhenReady: true, Quiet: 10 * time.Millisecond, LameDuck: -1})
	if err != nil {
		return err
	}
	l, err := s.Listen(ctx, "tcp", unitAddr)
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	m := s.HandOver(HandOverConfig{Linger: time.Hour, Until: UntilReady})
	mux := http.NewServeMux()
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, os.Getpid())
	})
	mux.HandleFunc("/upgrade", func(w http.ResponseWriter, r *http.Request) {
		if err := m.Check(r.Context(), self); err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		go func() { fmt.Fprintln(os.Stderr, m.Restart(context.WithoutCancel(ctx), self)) }()
	})
	mux.HandleFunc("/check", func(w http.ResponseWriter, r *http.Request) { // every Method
		command, err := Command("/bin/true")
		if err != nil {
			fmt.Fprintln(w, err)
			return
		}
		for _, m := range []Method{s.Exec(), m, Exit(ExitConfig{Sockets: s}), command} {
			err := m.Check(r.Context(), self)
			if m.Policy != nil {
				err = errors.Join(err, m.Policy(r.Context()))
			}
			if err == nil && m.Name == "command" {
				err = m.Restart(r.Context(), self)
			}
			if err != nil {
				fmt.Fprintln(w, m.Name, err)
			}
		}
	})
	mux.HandleFunc("/warnings", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, m.Warnings(r.Context())) })
	mux.HandleFunc("/command", func(w http.ResponseWriter, r *http.Request) {
		if command, err := Command("sh -c 'kill $PPID'"); err != nil || command.Restart(r.Context(), self) != nil {
			http.Error(w, "no command", http.StatusConflict)
		}
	})
	srv := &http.Server{Handler: mux}
	if err := s.Attach(srv); err != nil {
		return err
	}
	go srv.Serve(l)
	if err := s.Ready(); err != nil {
		return err
	}
	// As sd_watchdog_enabled(3) has it.
	usec, _ := strconv.Atoi(os.Getenv(watchdogUsec))
	if pid := os.Getenv(watchdogPID); usec > 0 && (pid == "" || pid == strconv.Itoa(os.Getpid())) {
		go func() {
			for range time.Tick(time.Second) {
				sdNotify(notifyWatchdog)
			}
		}()
	}
	<-ctx.Done()
	return srv.Shutdown(context.Background())
}
