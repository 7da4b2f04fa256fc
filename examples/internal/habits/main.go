//go:build linux

// Command habits is a test server that imitates one habit of real servers, such as changing its directory or dropping
// root. The environment variable HABIT selects it. The tests upgrade, crash and roll back the server with each habit.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/upgrade/httpserver"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

var version, flaw string // the flaw of a release is "", "crashes" or "never ready"

// A start is the initial state of the process. Its strings are quoted, so that JSON preserves every byte.
type start struct {
	Args, Env []string
	Dir       string
	Umask     int
	Timers    int // number of armed interval timers
}

// An answer is the response to every request.
type answer struct {
	Version string
	PID     int
	Path    string // path of the request
	Value   string // set by the habit, for the test to check
	Start   start
}

// An application holds the parts of the server that a habit may change before it serves.
type application struct {
	*httpserver.Server
	srv   *http.Server
	serve func() error
	value string
}

// atStart is captured before the init function of a habit runs.
var atStart = func() (s start) {
	for _, arg := range os.Args {
		s.Args = append(s.Args, strconv.Quote(arg))
	}
	for _, entry := range slices.Sorted(slices.Values(os.Environ())) {
		if !strings.HasPrefix(entry, "LEADERLAST_") {
			s.Env = append(s.Env, strconv.Quote(entry))
		}
	}
	dir, _ := os.Getwd()
	s.Dir = strconv.Quote(dir)

	// The umask can be read only by setting it.
	s.Umask = syscall.Umask(0)
	syscall.Umask(s.Umask)

	for _, which := range []unix.ItimerWhich{unix.ItimerReal, unix.ItimerVirtual, unix.ItimerProf} {
		if timer, _ := unix.Getitimer(which); timer != (unix.Itimerval{}) {
			s.Timers++
		}
	}
	return s
}()

func main() {
	self := httpserver.New(httpserver.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	self.Upgrade.MinHealthy = 100 * time.Millisecond

	h := &application{Server: self, srv: &http.Server{Addr: os.Getenv("ADDR")}}
	h.serve = func() error { return self.ListenAndServe(h.srv) }
	h.srv.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if peer, _, err := net.SplitHostPort(r.RemoteAddr); err == nil && !net.ParseIP(peer).IsLoopback() {
			return // two habits listen on all addresses
		}
		json.NewEncoder(w).Encode(answer{version, os.Getpid(), r.URL.Path, h.value, atStart})
	})

	if limit, err := time.ParseDuration(os.Getenv("CONFIRM")); err == nil && version == "1.1.0" {
		self.Upgrade.ConfirmTimeout = limit
	}
	if os.Getenv("HAND_OVER") != "" {
		self.HandOver = &restart.HandOverConfig{}
	}
	if os.Getenv("LONG_TRIAL") != "" {
		self.Upgrade.MinHealthy = 10 * time.Minute
		self.Upgrade.ConfirmTimeout = 0
	}

	switch flaw {
	case "crashes":
		self.Serving = func() error { panic("this release is no good") }
	case "never ready":
		self.Upgrade.Ready = func(context.Context) error { return errors.New("this release is no good") }
	}

	if habit := habits[os.Getenv("HABIT")]; habit != nil {
		habit(h)
	}
	must(h.serve())
}

func must(err error) {
	if err != nil {
		log.Fatal(version, ": ", err)
	}
}
