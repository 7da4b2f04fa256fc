package restart

import (
	"net"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// portsTried keeps parallel callers of ownPort from getting the same port.
var portsTried atomic.Int64

// ownPort returns a port that is free on all addresses. It is below the ports of other tests and those that the
// kernel assigns, so it stays free until a server has started.
func ownPort(t *testing.T) string {
	t.Helper()
	const first, count = 9200, 800
	for range count {
		port := strconv.Itoa(first + (os.Getpid()+int(portsTried.Add(1)))%count)
		if l, err := net.Listen("tcp", ":"+port); err == nil {
			freeport.Release(l)
			return port
		}
	}
	t.Fatal("no port is free")
	return ""
}

// After a rollback, a binary built with the oldest library version can listen, however this one changed the address. It
// gets its original socket, unless that was closed to free the address.
func TestSocketSurvivesRollbackToOldestLibrary(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	earlier := committest.BuildWith(t, t.TempDir(), committest.Oldest, "testdata/listener/listener.go")
	for _, c := range []struct {
		first, now, then string // the listen host before the upgrade, after it, and after the rollback
		same             bool
	}{
		{"localhost", "127.0.0.1", "localhost", true}, // this version spells it otherwise
		{"localhost", "127.0.0.1", "127.0.0.1", true}, // the setting has changed
		{"", "127.0.0.1", "", false},
		{"127.0.0.1", "", "127.0.0.1", false},
	} {
		port := ownPort(t)
		p := run(t, serverConfig{Addr: c.now + ":" + port}, func(cmd *exec.Cmd) {
			cmd.Path, cmd.Env = earlier, append(cmd.Env, "RESTART_TEST_BEFORE="+c.first+":"+port)
		})
		if h := p.command(self); h.Err != "" {
			t.Fatalf("%+v: %s", c, h.Err)
		}
		p.command("setenv RESTART_TEST_BEFORE=" + c.then + ":" + port)
		if back := p.command("restart " + earlier); back.Addr != p.first.Addr || (back.Open == p.first.Open) != c.same {
			t.Errorf("%+v: it had %s at %s, and has %s at %s", c, p.first.Open, p.first.Addr, back.Open, back.Addr)
		}
	}
}
