package restart

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/systemdtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A unit is serveUnit under a systemd.
type unit struct {
	t   *testing.T
	m   *systemdtest.Machine
	dir string // the directory of the binary
}

// startUnit runs the test binary with the hand-over unit from docs/reference/systemd.md.
func startUnit(t *testing.T) *unit {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return startUnitOf(t, self, "kvd")
}

// startUnitOf runs the binary at path, which must behave like serveUnit, as the given user.
func startUnitOf(t *testing.T, path, user string) *unit {
	t.Helper()
	if testing.Short() {
		t.Skip("boots a systemd")
	}
	dir := t.TempDir()
	binary, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	text := systemdtest.Unit(t, "../../docs/reference/systemd.md", "kvd-handover.service")
	text = strings.Replace(text, "User=kvd", "User="+user, 1)
	// The watchdog must not expire: the servers of testdata send no keep-alives.
	start := "ExecStart=/opt/kvd/kvd\nEnvironment=" + unitVariable + "=yes\nWatchdogSec=1h"
	text = regexp.MustCompile(`(?m)^ExecStart=.*$`).ReplaceAllString(text, start)
	for name, b := range map[string][]byte{"kvd": binary, "app.service": []byte(text)} {
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	u := &unit{t, systemdtest.Boot(t, map[string]string{"/opt/kvd": dir}), dir}
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := u.m.Run("journalctl --no-pager -u app | tail -n 100")
			t.Logf("log of the unit:\n%s", log)
		}
	})
	u.m.Must("useradd --system --no-create-home kvd && chown -R kvd /opt/kvd && chmod 755 /opt/kvd && cp /opt/kvd/app.service /run/systemd/system && systemctl daemon-reload && systemctl start app")
	return u
}

func (u *unit) property(name string) string {
	u.t.Helper()
	return u.m.Must("systemctl show --value --property=" + name + " app")
}

// until waits for something to become true.
func (u *unit) until(what string, done func() bool) {
	u.t.Helper()
	for limit := time.Now().Add(time.Minute); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(limit) {
			u.t.Fatalf("it does not come to be so: %s", what)
		}
	}
}

// dial returns a connection to the process that currently serves, and leaves it open.
func (u *unit) dial() net.Conn {
	u.t.Helper()
	c, err := u.m.Dial(u.t.Context(), "tcp", unitAddr)
	if err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(2 * time.Minute))
	return c
}

// ask makes a request, and returns the status and the PID of the process that answered.
func (u *unit) ask(c net.Conn, path string) (status int, pid string) {
	u.t.Helper()
	fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: a\r\n\r\n", path)
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		u.t.Fatal(err)
	}
	b, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(b)
}

// begin starts a request whose handler then waits for five more bytes.
func (u *unit) begin() (net.Conn, *bufio.Reader) {
	u.t.Helper()
	c := u.dial()
	fmt.Fprint(c, "POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 5\r\n\r\n")
	answer := bufio.NewReader(c)
	if resp, err := http.ReadResponse(answer, nil); err != nil || resp.StatusCode != http.StatusContinue {
		u.t.Fatalf("%+v, %v", resp, err)
	}
	return c, answer
}

// handOver triggers a hand-over, waits until systemd has a new main process, and returns its PID.
func (u *unit) handOver() string {
	u.t.Helper()
	before := u.property("MainPID")
	u.until("a hand-over begins", func() bool { // refused while the previous process stands by
		c := u.dial()
		defer c.Close()
		status, _ := u.ask(c, "/upgrade")
		return status == http.StatusOK
	})
	u.until("there is another main process", func() bool { return u.property("MainPID") != before })
	return u.property("MainPID")
}

// After a hand-over, the main process is again systemd's own child. systemd monitors it, restarts it after a crash even
// if old processes have clients, and waits for it at a stop.
func TestSystemdHandOver(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	u := startUnit(t)
	first := u.property("MainPID")
	u.begin() // this request never ends
	second := u.handOver()
	if parent := u.m.Must("ps -o ppid= -p " + second); strings.TrimSpace(parent) != "1" {
		t.Errorf("the main process is a child of %s", parent)
	}
	for range 3 { // the keep-alives come from the new process, since systemd ignores the old one
		was := u.property("WatchdogTimestampMonotonic")
		u.until("the watchdog is fed", func() bool { return u.property("WatchdogTimestampMonotonic") != was })
	}
	third := u.handOver() // beside the first, which outlives its own successor
	u.until("the second has exited", func() bool { _, err := u.m.Run("kill -0 " + second); return err != nil })
	u.m.Must("kill -0 " + first) // still there, for the sake of one client
	u.m.Must("kill -KILL " + third)
	u.until("it is started again", func() bool {
		main := u.property("MainPID")
		return main != third && main != "0" && u.property("ActiveState") == "active"
	})
	if n := u.property("NRestarts"); n != "1" {
		t.Errorf("%s restarts, want 1", n)
	}

	u.handOver()
	u.stopsGracefully()
}

// stopsGracefully stops the unit during a request, and checks that the main process still answers it.
func (u *unit) stopsGracefully() {
	t := u.t
	t.Helper()
	main := u.property("MainPID")
	slow, answer := u.begin()
	stopped := make(chan string, 1)
	go func() {
		out, err := u.m.Run("systemctl stop app; systemctl show --property=Result --value app")
		stopped <- fmt.Sprint(out, err)
	}()
	u.until("systemd stops the unit", func() bool { return u.property("ActiveState") == "deactivating" })
	u.until("the server was asked to end", func() bool { // it has closed its listener
		c, err := u.m.Dial(t.Context(), "tcp", unitAddr)
		if err == nil {
			c.Close()
		}
		return err != nil
	})
	io.WriteString(slow, "whole")
	resp, err := http.ReadResponse(answer, nil)
	if err != nil {
		t.Fatalf("a request in flight when the unit was stopped: %v", err)
	}
	if b, _ := io.ReadAll(resp.Body); string(b) != main {
		t.Errorf("answered by %s, want %s", b, main)
	}
	if out := <-stopped; out != "success<nil>" {
		t.Errorf("systemctl stop: %s", out)
	}
}

// Every restart method passes its check and works in the sandbox of the documented units.
func TestSystemdSandbox(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	u := startUnit(t)
	if out, err := u.m.Run("systemctl show --value --property=ProtectSystem app"); err != nil || out != "strict" {
		t.Fatalf("no sandbox: %s, %v", out, err)
	}
	if _, reply := u.ask(u.dial(), "/check"); reply != "" {
		t.Error(reply)
	}
	before := u.property("MainPID")
	u.ask(u.dial(), "/command")
	u.until("the command has had it started again", func() bool {
		main := u.property("MainPID")
		return main != before && main != "0" && u.property("ActiveState") == "active"
	})
	if _, reply := u.ask(u.dial(), "/warnings"); reply != "[]" {
		t.Error(reply)
	}
	u.m.Must("sed -i '/^Type=/a ExitType=cgroup' /run/systemd/system/app.service && systemctl daemon-reload")
	if _, reply := u.ask(u.dial(), "/warnings"); !strings.Contains(reply, "app.service has ExitType=cgroup") {
		t.Error(reply)
	}
}

// Hand-overs work from and to the oldest library version.
func TestSystemdHandOverFromEarlier(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	if testing.Short() {
		t.Skip("builds earlier versions, and boots a systemd")
	}
	t.Parallel()
	earlier := committest.BuildWith(t, t.TempDir(), committest.Oldest, "testdata/unitserver.go")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	users := []string{"kvd"}
	if tiertest.Runs(t, tiertest.CI) {
		users = append(users, "root")
	}
	for _, user := range users {
		t.Run(user, func(t *testing.T) {
			t.Parallel()
			u := startUnitOf(t, earlier, user)
			u.handOverBothWays(earlier, self)
		})
	}
}

// handOverBothWays hands over to the current library version and back to the older one, twice.
func (u *unit) handOverBothWays(earlier, now string) {
	u.t.Helper()
	u.install(now)
	u.reparented()
	u.install(earlier)
	u.reparented()
	u.install(now)
	u.until("the one before has ended", func() bool { return u.m.Must("pgrep -c kvd") == "1" })
	u.reparented()
	u.stopsGracefully()
}

// reparented triggers a hand-over, and expects the successor to be systemd's own child from the start.
func (u *unit) reparented() {
	u.t.Helper()
	main := u.handOver()
	if parent := u.m.Must("ps -o ppid= -p " + main); strings.TrimSpace(parent) != "1" || u.foreign(main) {
		u.t.Errorf("the main process is a child of %s", parent)
	}
}

// foreign reports whether systemd last logged that its main process, main, is not its child.
func (u *unit) foreign(main string) bool {
	log := u.m.Must("journalctl --no-pager -o cat -u app")
	i := strings.LastIndex(log, "Supervising process ")
	return i >= 0 && strings.HasPrefix(log[i:], "Supervising process "+main+" which is not our child")
}

// install replaces the unit's binary with the one at path.
func (u *unit) install(path string) {
	u.t.Helper()
	binary, err := os.ReadFile(path)
	if err != nil {
		u.t.Fatal(err)
	}
	next := filepath.Join(u.dir, "next")
	if err := errors.Join(os.WriteFile(next, binary, 0o755), os.Rename(next, filepath.Join(u.dir, "kvd"))); err != nil {
		u.t.Fatal(err)
	}
}
