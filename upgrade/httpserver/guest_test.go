package httpserver

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// With Admin set, all other requests reach the application's handler unchanged.
func TestRequestsUntouched(t *testing.T) {
	s := config(t)
	s.Admin = func(*http.Request) error { return errors.New("no") }
	host, _ := begin(t, s, &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Got", r.Method+" "+r.RequestURI+r.Pattern)
	})})
	for _, request := range []string{
		"PUT /bucket/a//b", "GET /fetch/https://example.invalid/x", "GET /a/../b", "GET /a%2Fb", "CONNECT " + host, "PRI *",
		"GET " + httpapi.DefaultPrefix + "/system/upgrades", "GET /" + httpapi.DefaultPrefix + "/system/upgrade",
	} {
		c, err := net.Dial("tcp", host)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if request == "PRI *" {
			io.WriteString(c, "PRI * HTTP/2.0\r\n\r\n")
		} else {
			io.WriteString(c, request+" HTTP/1.1\r\nHost: x\r\n\r\n")
		}
		res, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil || res.Header.Get("Got") != request {
			t.Errorf("%s: %+v, %v", request, res, err)
		}
	}
}

// serving starts s, and returns once it serves. ended receives the result of Serve.
func serving(t *testing.T, s *Server, srv *http.Server) (host string, ended <-chan error) {
	t.Helper()
	l, serves, result := proctest.Listen(t), make(chan struct{}), make(chan error, 1)
	s.Serving = func() error { close(serves); return nil }
	go func() { result <- s.Serve(t.Context(), srv, l); close(result) }()
	t.Cleanup(func() { <-result })
	select {
	case <-serves:
	case err := <-result:
		t.Fatalf("Serve returned %v", err)
	}
	return l.Addr().String(), result
}

// The application's own Shutdown or Close ends Serve, and its requests are left to it.
func TestOwnShutdown(t *testing.T) {
	for _, how := range []string{"Shutdown", "Close"} {
		var hooks atomic.Int32
		entered, freed, hooked := make(chan struct{}), make(chan struct{}), make(chan struct{}, 2)
		srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			close(entered)
			<-freed
		})}
		srv.RegisterOnShutdown(func() { hooks.Add(1); hooked <- struct{}{} })
		s := config(t)
		s.ShutdownTimeout = 1
		host, ended := serving(t, s, srv)
		answered := make(chan error, 1)
		go func() { _, err := http.Get("http://" + host); answered <- err }()
		<-entered
		if how == "Close" {
			srv.Close()
		} else {
			go srv.Shutdown(context.Background())
			<-hooked
		}
		if err := <-ended; err != nil {
			t.Errorf("%s: Serve returned %v", how, err)
		}
		close(freed)
		if err := <-answered; how == "Shutdown" && (err != nil || hooks.Load() != 1) {
			t.Errorf("its request: %v; its hook ran %d times", err, hooks.Load())
		}
	}
}

// A lines is the output of a logger.
type lines chan string

func (l lines) Write(p []byte) (int, error) { l <- string(p); return len(p), nil }

func (l lines) await(text string) {
	for !strings.Contains(<-l, text) {
	}
}

// If the command socket cannot be created, the server still serves, logs the reason, and creates it later.
func TestSocketTrouble(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, block := range map[string]func(path string) (io.Closer, error){
		"a file": func(path string) (io.Closer, error) { return os.Create(path) },
		"another server": func(path string) (io.Closer, error) {
			return net.Listen("unix", path)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, log := config(t), make(lines, 100)
			s.Upgrade.Logger = hclog.New(&hclog.LoggerOptions{Output: log})
			t.Chdir(t.TempDir()) // the whole path may be too long for a socket
			s.Dir = "u"
			path := filepath.Join(s.Dir, socketName)
			if err := os.Mkdir(s.Dir, 0o700); err != nil {
				t.Fatal(err)
			}
			other, err := block(path)
			if err != nil {
				t.Fatal(err)
			}
			host, _ := serving(t, s, &http.Server{Handler: appHandler})
			log.await("no socket for the operator's commands")
			if code, _ := get(t, "http://"+host); code != http.StatusOK {
				t.Error(code)
			}
			other.Close()
			os.Remove(path)
			log.await("recreated the socket for the operator's commands")
			if code, text := command(t, s, "status"); code != 0 {
				t.Errorf("%d %s", code, text)
			}
		})
	}
}
