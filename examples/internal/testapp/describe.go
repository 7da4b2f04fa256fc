//go:build linux

package main

import (
	"encoding/json"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/examples/internal/testapp/report"
)

// atStart is captured before the init function of a habit runs.
var atStart = func() (s report.Start) {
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

// describe answers with a report.Process.
func (a *app) describe(w http.ResponseWriter, r *http.Request) {
	if peer, _, err := net.SplitHostPort(r.RemoteAddr); err == nil && !net.ParseIP(peer).IsLoopback() {
		return // two habits listen on all addresses
	}

	var sets [2]unix.CapUserData // the low and the high 32 bits
	must(unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]))
	json.NewEncoder(w).Encode(report.Process{
		Version:      version,
		PID:          os.Getpid(),
		UID:          os.Geteuid(),
		Capabilities: uint64(sets[1].Permitted)<<32 | uint64(sets[0].Permitted),
		Path:         r.URL.Path,
		Value:        a.value,
		Start:        atStart,
	})
}
