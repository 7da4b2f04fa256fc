package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// accepted starts a server with start and upgrades it to 1.1.0. If commit is not "", the previous binary is built from
// that commit.
func accepted(t *testing.T, commit string, start func(*deployment)) *deployment {
	if testing.Short() {
		t.Skip("builds two versions")
	}
	h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
	if commit != "" {
		copyFile(t, releasedBinary(t, commit, "1.0.0"), h.binary)
	}
	h.env = unsupervised(h.marked())
	start(h)
	h.upgradeTo(build{version: "1.1.0"}, 2)
	h.put("key", "written by 1.1.0")
	return h
}

// wantContains checks that out contains all of want, ignoring line breaks.
func wantContains(t testing.TB, out string, want ...string) {
	t.Helper()
	for _, text := range want {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			t.Fatalf("does not say %q:\n%s", text, out)
		}
	}
}

// checkRolledBack checks that 1.0.0 serves the data, was notified of the rollback from 1.1.0, and accepts a later
// release.
func (h *deployment) checkRolledBack(log int) {
	h.t.Helper()
	h.await(log, "failed after it was accepted")
	h.until("1.0.0 serves", func() bool { _, err := h.client().Status(h.t.Context()); return err == nil })
	if version, value := h.info().Version, h.get("key"); version != "1.0.0" || !strings.Contains(value, "written by 1.1.0") {
		h.t.Fatalf("%s serves %q", version, value)
	}
	if digestOf(h.t, h.beside(".kvd.previous")) != digestOf(h.t, built(h.t, "1.1.0")+"/kvd") {
		h.t.Error("1.1.0 is not kept")
	}
	h.upgradeTo(build{version: "1.2.0"}, 3)
}

// put-back does not touch a server that responds, or that it could not query. It rolls back a server that hangs.
func TestPutBackAcceptedHangs(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	for starter, args := range map[string][]string{"the watchdog": nil, "this command": {"--supervised"}} {
		t.Run(starter, func(t *testing.T) {
			t.Parallel()
			h := accepted(t, "", func(h *deployment) { h.args = args; h.serve() })
			h.await(0, "while it is observed")
			putBackHung(t, h, starter)
		})
	}
}

func putBackHung(t *testing.T, h *deployment, starter string) {
	words := []string{"put-back", "--yes", "--program", h.binary}
	wantContains(t, h.operate(upgradecmd.CodeRefused, words...), "(ServerAnswers)", "upgrade rollback")
	elsewhere := append(words, "--endpoint", "http://"+servertest.FreeAddr(t))
	wantContains(t, h.operate(upgradecmd.CodeRefused, elsewhere...), "(ServerNotAsked)")
	log := h.logged()
	h.cmd.Process.Signal(syscall.SIGSTOP)
	wantContains(t, h.operate(0, words...), starter+" has started it", "1.1.0 is kept as")
	h.holds("1.0.0")
	h.checkRolledBack(log)
}

// The command that a rollback prints for a dead server can be pasted.
func TestPutBackAcceptedDead(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	putBackDead(t, "")
}

func TestEarlierPutBackAcceptedDead(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	putBackDead(t, committest.Oldest)
}

func putBackDead(t *testing.T, commit string) {
	h := accepted(t, commit, (*deployment).serve)
	h.cmd.Process.Signal(syscall.SIGTERM) // the watchdog would restart a server that was killed
	h.gone()
	shell := func(line string) (string, int) {
		cmd := exec.Command("sh", "-c", line)
		cmd.Env = append(os.Environ(), "KVD_DATA="+h.data)
		out, _ := cmd.CombinedOutput()
		return string(out), cmd.ProcessState.ExitCode()
	}
	out, _ := shell(h.binary + " upgrade rollback --yes --timeout 1s")
	wantContains(t, out, "reached none on this machine", h.binary+" upgrade put-back")
	printed, _, _ := strings.Cut(out[strings.LastIndex(out, h.binary):], "\n")
	if out, code := shell(printed + " --yes"); code != upgradecmd.CodeNeedsHands {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	h.serve()
	h.checkRolledBack(0)
}

// The previous binary runs put-back while a supervisor keeps restarting the accepted one.
func TestPutBackAcceptedCrashLoop(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	var s *supervisor
	h := accepted(t, "", func(h *deployment) {
		// Once the file exists, 1.1.0 exits on an unknown flag.
		h.with = []string{"sh", "-c", `[ -e crash ] && [ "$("$0" version)" = 1.1.0 ] && exec "$0" "$@" --no-such-flag; exec "$0" "$@"`}
		h.env = append(h.env, "SUPERVISOR_ENABLED=1")
		s = h.supervise(0)
	})
	write(t, h.dir+"/crash", "")
	s.signal(syscall.SIGKILL)
	h.until("it has crashed again and again", func() bool { return len(s.ended()) > 3 })
	log := h.logged()
	out, err := exec.Command(h.beside(".kvd.previous"), "upgrade", "put-back", "--yes").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	wantContains(t, string(out), "has started it")
	h.holds("1.0.0")
	h.checkRolledBack(log)
}

// While put-back holds its lock, a server that is started opens nothing.
func TestStartWaitsForPutBack(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
	lock, err := os.Create(h.beside(".kvd.upgrade.lock"))
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	var file unix.Stat_t
	if err := errors.Join(unix.Fstat(int(lock.Fd()), &file),
		unix.FcntlFlock(lock.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})); err != nil {
		t.Fatal(err)
	}
	cmd := h.command()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	opened := func() bool { _, err := os.Stat(h.data + "/kv.log"); return err == nil }
	waits := regexp.MustCompile(fmt.Sprintf(`-> OFDLCK .*:%d `, file.Ino))
	h.until("it waits", func() bool { locks, _ := os.ReadFile("/proc/locks"); return waits.Match(locks) || opened() })
	if opened() {
		t.Fatal("it has opened its data")
	}
	lock.Close()
	h.until("it goes on", opened)
}
