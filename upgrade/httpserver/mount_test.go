package httpserver

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// An application can grant each permission separately, and mount the whole API next to its own routes.
func TestPermissions(t *testing.T) {
	s := config(t)
	s.Mux = http.NewServeMux()
	s.Mux.Handle(httpapi.DefaultPrefix+"/info", appHandler)
	s.API.Authorize = func(_ *http.Request, right httpapi.Right) error {
		if right == httpapi.RightStatus || right == httpapi.RightPeer {
			return nil
		}
		return fmt.Errorf("you may not %s", right)
	}
	host, _ := begin(t, s, &http.Server{Handler: s.Mux})
	for path, want := range map[string]struct {
		code int
		text string
	}{
		"/system/upgrade/status?view=2": {http.StatusOK, `"hello"`},
		"/system/upgrade/peer/report":   {http.StatusForbidden, "members"}, // even if the application allows it
		"/profiles":                     {http.StatusOK, "[]"},
		"/info":                         {http.StatusOK, "host: /api/v3/info"},
		"/nothing":                      {http.StatusNotFound, `"Messages"`},
	} {
		if code, text := get(t, "http://"+host+httpapi.DefaultPrefix+path); code != want.code || !strings.Contains(text, want.text) {
			t.Errorf("%s: %d %s, want %d and %q", path, code, text, want.code, want.text)
		}
	}
	res, err := http.Post("http://"+host+httpapi.DefaultPrefix+"/system/upgrade/run", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	if res.StatusCode != http.StatusForbidden {
		t.Errorf("a start by who may look: %s", res.Status)
	}
}

// Peers serves only the routes for members. A starting member reports that it is starting, so that it is not mistaken
// for a server without those routes.
func TestPeers(t *testing.T) {
	s := config(t)
	l := proctest.Listen(t)
	go http.Serve(l, s.Peers())
	ask := func(path string, want int) {
		t.Helper()
		if code, text := get(t, "http://"+l.Addr().String()+httpapi.DefaultPrefix+path); code != want {
			t.Errorf("%s: %d %s, want %d", path, code, text, want)
		}
	}
	ask("/system/upgrade/peer/report", http.StatusServiceUnavailable)
	if got := s.Snapshot(); got.Product != "hello" || got.Version != "1.0.0" {
		t.Errorf("before it serves: %+v", got)
	}
	serves := make(chan struct{})
	s.Serving = func() error { close(serves); return nil }
	begin(t, s, &http.Server{Handler: appHandler})
	<-serves
	ask("/system/upgrade/peer/report", http.StatusOK)
	ask("/system/upgrade/status", http.StatusForbidden)
}

// With NoSocket, other users may access the directory. An error from Serving stops the server.
func TestNoSocket(t *testing.T) {
	s := config(t)
	if err := os.Mkdir(s.Dir, 0o755); err != nil {
		t.Fatal(err)
	}
	full := errors.New("the registry is full")
	s.NoSocket, s.Serving = true, func() error { return full }
	l := proctest.Listen(t)
	if err := s.Serve(t.Context(), &http.Server{Handler: appHandler}, l); !errors.Is(err, full) {
		t.Errorf("Serve returned %v", err)
	}
	if _, err := os.Stat(filepath.Join(s.Dir, socketName)); err == nil {
		t.Error("there is a socket")
	}
}

// A shutdown aborts a hanging request after its timeout, and does not report that as an error.
func TestShutdownCutsOff(t *testing.T) {
	s := config(t)
	s.ShutdownTimeout = 50 * time.Millisecond
	entered, freed := make(chan struct{}), make(chan struct{})
	defer close(freed)
	host, stop := begin(t, s, &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		close(entered)
		<-freed
	})})
	go http.Get("http://" + host)
	<-entered
	if err := stop(); err != nil {
		t.Errorf("Serve returned %v", err)
	}
}
