package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

// haproxyConfig sends no request twice, and none to another server. Its listener is file descriptor 3. The limits are
// so long that a stalled machine does not make a server look dead.
const haproxyConfig = `
global
	nbthread 1
	maxconn 100
defaults
	mode http
	retries 0
	retry-on none
	no option redispatch
	timeout connect 1m
	timeout check 1m
	timeout client 1m
	timeout server 1m
listen shop
	bind fd@3
	balance roundrobin
	option httpchk GET /healthz
`

func haproxyTool(t testing.TB) string {
	const usual = "/usr/sbin/haproxy" // not on the PATH of every user
	if _, err := os.Stat(usual); err != nil {
		return hosttest.Tool(t, "haproxy")
	}
	return usual
}

// haproxy starts HAProxy in front of the fleet, with the given options for each server, and returns its address.
func (f *fleet) haproxy(tool, options string) (addr string) {
	config := haproxyConfig + "\tdefault-server check fall 1 rise 1 " + options + "\n"
	for _, m := range f.members {
		config += fmt.Sprintf("\tserver %s %s\n", m.ID, m.addr)
	}
	path := filepath.Join(f.dir, "haproxy.cfg")
	check(f.t, os.WriteFile(path, []byte(config), 0o644))
	l := proctest.Listen(f.t)
	defer l.Close()
	socket, err := l.(*net.TCPListener).File()
	check(f.t, err)
	defer socket.Close()
	cmd := exec.Command(tool, "-db", "-f", path)
	cmd.ExtraFiles = []*os.File{socket}
	process, err := show.Start(cmd, filepath.Join(f.dir, "haproxy.log"))
	check(f.t, err)
	f.t.Cleanup(process.Kill)
	addr = l.Addr().String()
	check(f.t, process.Await(f.t.Context(), patience, func(ctx context.Context) error { return order(ctx, addr) }))
	return addr
}

// Three servers behind a real HAProxy are upgraded repeatedly. No request fails, although none is retried.
func TestRollsBehindHAProxy(t *testing.T) {
	long(t)
	tool := haproxyTool(t)
	settings := quick
	settings.HealthDelay = 400 * time.Millisecond
	f := startFleet(t, 3, settings)
	addr := f.haproxy(tool, "inter 200ms")
	load := startLoad(t.Context(), 3, 100*time.Millisecond, func() error { return order(t.Context(), addr) })
	defer func() {
		seen := load.Stop()
		sent, failed := seen.Sent, seen.Failures
		if t.Logf("%d of %d requests failed", len(failed), sent); len(failed) > 0 {
			t.Errorf("the first that failed: %v", failed[0])
		}
	}()
	for i := 1; i <= rolls(); i++ {
		f.members[i%len(f.members)].roll(nth(i))
		f.settled(nth(i), f.members...)
	}

	// HAProxy has seen restarts coming. It may have missed some on a stalled machine, which costs a wait and no
	// request.
	log, err := os.ReadFile(filepath.Join(f.dir, "haproxy.log"))
	check(t, err)
	warned := strings.Count(string(log), "is DOWN, reason: Layer7 wrong status, code: 503")
	if t.Logf("HAProxy was warned %d times", warned); warned == 0 {
		t.Errorf("no health check was answered with 503:\n%s", log)
	}
}
