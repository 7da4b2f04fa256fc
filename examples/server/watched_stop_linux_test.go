package main

import (
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// Stopping and immediately starting a server, in any state of an upgrade, results in exactly one serving process.
func TestWatchdogWithStopAndStart(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	needsRoot(t, "setcap")
	matrix := tiertest.NewMatrix(t, "on trial")
	for _, state := range []struct {
		name, line string // the server is stopped when it logs line
		fault      faults.Kind
		minHealthy string
	}{
		{name: "while the watchdog starts", line: "member.restarting: ", minHealthy: "100ms"},
		{name: "before the restart", line: "monitors the new binary", minHealthy: "1m"},
		{name: "hangs", line: "way=hangs", fault: faults.Hangs, minHealthy: "1m"},
		{name: "on trial", line: "serving:", minHealthy: "1m"},
		{name: "accepted", line: "member.accepted: ", minHealthy: "100ms"},
		{name: "finished", line: "run.finished: ", minHealthy: "100ms"},
	} {
		matrix.Run(state.name, func(t *testing.T) {
			t.Parallel()
			h, _ := startUnsupervised(t, state.fault, "--confirm-timeout", "5m", "--min-healthy", state.minHealthy)
			h.put("color", "blue")
			h.await(h.begin(state.fault), state.line)
			if err := h.cmd.Process.Signal(syscall.SIGTERM); err != nil {
				t.Fatal(err)
			}
			// Does not wait for other writers of the log; an error means that it has exited.
			_, _ = h.cmd.Process.Wait()
			if state.fault != faults.None { // it would hang again
				copyFile(t, built(t, "1.0.0")+"/kvd", h.binary+".good")
				if err := syscall.Rename(h.binary+".good", h.binary); err != nil {
					t.Fatal(err)
				}
			}
			h.serve()
			h.until("one process is left, the server, or it and who watches it", func() bool { return len(h.alive()) <= 2 })
			if got := h.info(); got.PID != h.pid {
				t.Errorf("%+v serves; pid is %d", got, h.pid)
			}
			if got := h.get("color"); got != "blue" {
				t.Errorf("color is %q", got)
			}
			if state.minHealthy != "1m" { // a stop is no reason to fail
				if s := h.outcome(); s.Status != "finished" {
					t.Errorf("the run ended as %s: %s", s.Status, describeRun(s))
				}
			}
		})
	}
}
