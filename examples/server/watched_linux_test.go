package main

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// unsupervised returns env as it would be for a server started from a shell.
func unsupervised(env []string) []string {
	return slices.DeleteFunc(env, func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		return slices.Contains([]string{"INVOCATION_ID", "NOTIFY_SOCKET", "KUBERNETES_SERVICE_HOST", "SUPERVISOR_ENABLED", "XPC_SERVICE_NAME"}, name)
	})
}

// startUnsupervised installs and starts a server without a supervisor, set up for the fault next. It also returns how
// long the start took.
func startUnsupervised(t *testing.T, next faults.Kind, args ...string) (h *deployment, started time.Duration) {
	h = installWithAttributes(t, next)
	h.env = unsupervised(h.marked())
	h.args = args
	began := time.Now()
	h.serve()
	return h, time.Since(began)
}

// Without a supervisor, a faulty release still ends with the old version installed and serving.
func TestWatchdogRollsBack(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	needsRoot(t, "setcap")
	type meeting struct {
		fault  faults.Kind
		flags  []string
		why    string
		inside bool // the release rolls itself back, so the process survives
		unused bool // it has never accepted a client
	}
	matrix := tiertest.NewMatrix(t, "ends-at-once")
	for _, c := range []meeting{
		{fault: faults.ExitsBeforeBoot, why: `died before it became ready \(exit status 3\)`, unused: true},
		{fault: faults.ExitsAtOnce, why: `died before it was confirmed \(exit status 3\)`, unused: true},
		{fault: faults.Start, why: `died before it was confirmed \(exit status 1\)`},
		{fault: faults.ExitsLate, why: `died before it was confirmed \(exit status 3\)`, flags: []string{"--min-healthy", "10s"}},
		{fault: faults.Hangs, why: late, flags: []string{"--confirm-timeout", "10s"}, inside: true},
		{fault: faults.OtherVersion, why: lies, inside: true},
		{fault: faults.NoCapabilities, why: poor, inside: true},
		{fault: faults.NeverReady, why: never, flags: []string{"--confirm-timeout", "10s"}, inside: true},
	} {
		matrix.Run(string(c.fault), func(t *testing.T) {
			t.Parallel()
			h, started := startUnsupervised(t, c.fault, append([]string{"--confirm-timeout", "5m"}, c.flags...)...)
			before, pid := h.states(), h.pid
			h.put("color", "blue")
			clients := h.startRequests()
			log := h.begin(c.fault)
			if !c.inside {
				h.await(log, "spoilt")
				died := time.Now()
				h.next(log, "was rolled back to this one")
				h.next(log, "serving:")
				t.Logf("served %v after the new version said that it ends; the first start took %v", time.Since(died), started)
			}
			h.failed(log, c.why)
			counted := clients()
			t.Logf("clients: %v", counted)
			if (c.inside || c.unused) && counted.failed > 0 {
				t.Errorf("clients: %v", counted)
			}
			h.until("one process is left, the server", func() bool { return len(h.alive()) == 1 })
			h.checkRestored(before)
			if got := h.info(); got.Version != "1.0.0" || (got.PID == pid) != c.inside {
				t.Errorf("%+v serves; pid was %d", got, pid)
			}
			if got := h.get("color"); got != "blue" {
				t.Errorf("color is %q", got)
			}
		})
	}
}

// The watchdog exits once a version is committed, so a later crash causes no rollback. Nor does a requested stop during
// the trial.
func TestWatchdogExits(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	needsRoot(t, "setcap")
	t.Run("confirmed", func(t *testing.T) {
		t.Parallel()
		h, _ := startUnsupervised(t, faults.None)
		h.begin(faults.None)
		h.finished()
		h.operate(0, "commit", "--yes")
		h.until("one process is left, the server", func() bool { return len(h.alive()) == 1 })
		if got := h.info(); got.Version != "1.1.0" || got.PID != h.pid {
			t.Errorf("%+v serves; pid was %d", got, h.pid)
		}
		h.kill()
		if got := h.alive(); len(got) != 0 {
			t.Errorf("processes: %v", got)
		}
		h.holds("1.1.0")
	})
	t.Run("started again beside it", func(t *testing.T) {
		t.Parallel()
		h, _ := startUnsupervised(t, faults.None, "--min-healthy", "15s", "--start-limit", "2")
		log := h.begin(faults.None)
		h.await(log, "serving:")
		for range 3 {
			out, err := h.command().CombinedOutput()
			if err == nil || !strings.Contains(string(out), "another process of kvd 1.1.0 is on trial; this additional process is") {
				t.Errorf("a second start: %v\n%s", err, out)
			}
		}
		h.finished()
		h.holds("1.1.0")
		if got := h.info(); got.Version != "1.1.0" || got.PID != h.pid {
			t.Errorf("%+v serves; pid was %d", got, h.pid)
		}
	})
	t.Run("asked to end", func(t *testing.T) {
		t.Parallel()
		h, _ := startUnsupervised(t, faults.None, "--min-healthy", "1m", "--confirm-timeout", "5m")
		log := h.begin(faults.None)
		h.await(log, "serving:")
		if got := h.alive(); len(got) != 2 {
			t.Errorf("processes: %v", got)
		}
		h.cmd.Process.Signal(os.Interrupt)
		h.gone()
		h.holds("1.1.0")
	})
	t.Run("its watchdog is killed", func(t *testing.T) {
		t.Parallel()
		h, _ := startUnsupervised(t, faults.None, "--min-healthy", "3s")
		log := h.begin(faults.None)
		h.await(log, "serving:")
		for pid := range h.alive() {
			if pid != h.pid {
				killed(t, pid)
			}
		}
		h.finished()
		h.holds("1.1.0")
		h.do(http.MethodGet, "info", nil).ok(t, http.StatusOK)
	})
}

// A server that panics while stopping for an upgrade is restarted, even without a supervisor. After enough attempts the
// run fails, and the server keeps serving.
func TestWatchdogAfterPanicInStop(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	needsRoot(t, "setcap")
	h := installWithAttributes(t, faults.None)
	copyFile(t, filepath.Join(builtAs(t, build{version: "1.0.0", fault: faults.StopPanics}), "kvd"), h.binary)
	h.env, h.args = unsupervised(h.marked()), []string{"--min-healthy", "200ms"}
	h.serve()
	h.begin(faults.None)
	if s := h.outcome(); s.Status != "failed" {
		t.Errorf("the run ended as %s: %s", s.Status, describeRun(s))
	}
	h.until("one process is left, the server", func() bool { return len(h.alive()) == 1 })
	if got := h.info(); got.Version != "1.0.0" {
		t.Errorf("%+v serves", got)
	}
}
