//go:build unix

package restart

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// invalidBinary returns the path of a file that the kernel cannot execute.
func invalidBinary(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "bad")
	writeExecutable(t, path, "\x7fELF nonsense")
	return path
}

// Failed hand-overs leave neither descriptors nor goroutines nor zombies.
func TestHandOverLeavesNothing(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	if _, err := os.Stat("/proc/self/fd"); err != nil {
		skip(t, "needs /proc")
	}
	p := run(t, quick(serverConfig{ReadyTimeout: 50 * time.Millisecond}), nil)
	binaries := []string{invalidBinary(t), script(t, "exit 1"), script(t, "exec sleep 600"), script(t, badVariable+`=leaves exec "$SELF"`)}
	for _, bad := range binaries { // warm up: the first attempt of each kind may open something permanently
		p.command("handover " + bad)
	}
	before := p.command("fds")
	for i := range 20 {
		if h := p.command("handover " + binaries[i%len(binaries)]); h.Err == "" {
			t.Fatal("no error")
		}
	}
	after := p.command("fds")
	for range 1000 { // the last goroutine may be about to return
		if after.Goroutines <= before.Goroutines {
			break
		}
		time.Sleep(time.Millisecond)
		after = p.command("fds")
	}
	if after.FDs != before.FDs || after.Goroutines > before.Goroutines || len(after.Kids) > 0 {
		t.Errorf("after 20 failed hand-overs %d descriptors, %d goroutines, children %v; before %d and %d", after.FDs, after.Goroutines, after.Kids, before.FDs, before.Goroutines)
	}
}

// A successor that fails to start does not remove the file of a Unix socket.
func TestHandOverKeepsFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "socket")
	p := run(t, quick(serverConfig{Raw: true, Network: "unix", Addr: path}), nil)
	if h := p.command("handover " + script(t, badVariable+`=closes exec "$SELF"`)); !strings.Contains(h.Err, "exited with status 3") {
		t.Fatal(h.Err)
	}
	if !exists(path) {
		t.Error("the socket of the server is gone")
	}
	p.command("close") // but the server's own Close does
	if exists(path) {
		t.Error("the socket outlives the server")
	}
}

// Once the hand-over is final, the old process closes its listeners. If the successor dies, clients are refused instead
// of waiting in the queue.
func TestHandOverLeavesQueue(t *testing.T) {
	t.Parallel()
	p := run(t, quick(serverConfig{Linger: forever}), nil)
	kept := dial(t, p.first.Addr)
	answeredBy(t, kept)
	p.handOver()
	p.command("confirm")
	p.send("quit")
	// The old process may not have read the confirmation yet.
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); {
		c, err := net.Dial("tcp", p.first.Addr)
		if errors.Is(err, syscall.ECONNREFUSED) {
			if pid := answeredBy(t, kept); pid != p.first.PID {
				t.Errorf("served by %d, want %d", pid, p.first.PID)
			}
			return
		}
		if errors.Is(err, syscall.ECONNRESET) { // it was in the queue at the very moment of the close
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
		time.Sleep(time.Millisecond)
	}
	t.Error("clients still wait in the queue")
}

// A confirmation counts even if the old process reads it only after the successor has exited.
func TestHandOverReadsLate(t *testing.T) {
	closed, open := make(chan struct{}), make(chan struct{})
	close(closed)
	for name, c := range map[string]struct {
		until     Until
		confirmed chan struct{}
		goesOn    bool
	}{
		"confirmed":           {UntilConfirmed, closed, true},
		"only ready":          {UntilConfirmed, open, false},
		"nobody waits for it": {UntilReady, closed, false},
	} {
		child := &successor{process: &os.Process{Pid: 1}, ready: closed, confirmed: c.confirmed, linkClosed: closed, exited: closed}
		h := &handOver{c: HandOverConfig{Until: c.until}, child: child, stopEarly: t.Context()}
		for range 50 { // select chooses at random
			if err := h.await(t.Context(), phase{done: child.ready, end: time.Now().Add(time.Hour)}); (err == nil) != c.goesOn {
				t.Fatalf("%s: %v", name, err)
			}
		}
	}
}

// With Release, idle connections are closed at once, because a request sent while the successor starts would be lost.
func TestHandOverClosesIdleConnections(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	c := quick(serverConfig{Silent: true})
	c.Store = filepath.Join(t.TempDir(), "store")
	p := run(t, c, nil)
	p.command("ready")
	idle := dial(t, p.first.Addr)
	answeredBy(t, idle)
	h := p.handOver()
	if n, err := idle.Read(make([]byte, 1)); n != 0 || !errors.Is(err, io.EOF) {
		t.Errorf("before the successor is ready an idle connection reads %d, %v, want its end", n, err)
	}
	p.command("ready")
	p.command("confirm")
	p.command("elder")
	if pid := servedBy(t, p.first.Addr); pid != h.PID {
		t.Errorf("served by %d, want %d", pid, h.PID)
	}
	if r := p.command("report").Last; r.Retired != 1 || r.Cut != 0 || r.Paused <= 0 || r.Waited <= 0 {
		t.Errorf("report %+v, want one retired, and a pause", r)
	}
}

// A successor that ignores SIGTERM is killed.
func TestHandOverKillsSuccessorThatIgnoresSIGTERM(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	p := run(t, quick(serverConfig{}), nil)
	hears := filepath.Join(t.TempDir(), "hears")
	if err := os.WriteFile(hears, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	h := p.command("handover until " + hears + " " + script(t, `trap "" TERM; rm `+hears+`; while :; do sleep 0.1; done`))
	if !strings.Contains(h.Err, "before it was ready the successor") || time.Since(began) < killGrace {
		t.Errorf("%q after %v", h.Err, time.Since(began))
	}
	if h := p.command("fds"); len(h.Kids) > 0 {
		t.Errorf("left: %v", h.Kids)
	}
}

func TestHandOverUnready(t *testing.T) {
	t.Parallel()
	p := run(t, quick(serverConfig{ReadyTimeout: 50 * time.Millisecond}), nil)
	h := p.command("handover " + script(t, "exec sleep 600"))
	if !strings.Contains(h.Err, "took longer than 50ms, before it was ready") ||
		!strings.Contains(h.Err, "raise HandOverConfig.ReadyTimeout") {
		t.Errorf("%q", h.Err)
	}
}

func TestHandOverUnconfirmed(t *testing.T) {
	t.Parallel()
	c := quick(serverConfig{ConfirmTimeout: 200 * time.Millisecond})
	p := run(t, c, nil)
	h := p.command("handover")
	if h.PID != p.first.PID { // a line from the successor, if it got that far
		h = p.readReply()
	}
	if h.PID != p.first.PID || !strings.Contains(h.Err, "took longer than 200ms, before it was confirmed") ||
		!strings.Contains(h.Err, "raise HandOverConfig.ConfirmTimeout") {
		t.Errorf("process %d says %q", h.PID, h.Err)
	}
	if pid := servedBy(t, p.first.Addr); pid != p.first.PID {
		t.Errorf("served by %d, want %d", pid, p.first.PID)
	}
}

func TestHandOverCancelled(t *testing.T) {
	t.Parallel()
	c := quick(serverConfig{})
	c.Store = filepath.Join(t.TempDir(), "store")
	p := run(t, c, nil)
	file := filepath.Join(t.TempDir(), "wish")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if h := p.command("handover until " + file); h.PID == p.first.PID {
		t.Fatal(h.Err)
	}
	os.Remove(file)
	// The test may read the successor's output before the old process reads its ready message.
	why := regexp.MustCompile("before it was (ready|confirmed) the successor .*" + context.Canceled.Error())
	if h := p.readReply(); h.PID != p.first.PID || !why.MatchString(h.Err) {
		t.Errorf("process %d says %q", h.PID, h.Err)
	}
	if pid := servedBy(t, p.first.Addr); pid != p.first.PID {
		t.Errorf("served by %d, want %d", pid, p.first.PID)
	}
}

// A server that cannot reacquire its store stays drained. The next binary serves the clients that waited.
func TestHandOverNotReacquired(t *testing.T) {
	t.Parallel()
	c := quick(serverConfig{})
	c.Store = filepath.Join(t.TempDir(), "store")
	p := run(t, c, nil)
	p.command("lose")
	h := p.command("handover " + script(t, "exit 3"))
	if !strings.Contains(h.Err, "exited with status 3") || !strings.Contains(h.Err, ErrNotReacquired.Error()) || !strings.Contains(h.Err, "permission denied") {
		t.Errorf("error %q", h.Err)
	}
	waits := dial(t, p.first.Addr)
	if h := p.command("become hand-over"); h.PID != p.first.PID || h.Err != "" {
		t.Fatalf("%+v", h)
	}
	if pid := answeredBy(t, waits); pid != p.first.PID {
		t.Error(pid)
	}
}
