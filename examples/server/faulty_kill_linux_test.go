package main

import (
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func (h *deployment) awaitClosed(c <-chan struct{}) {
	h.t.Helper()
	select {
	case <-c:
	case <-time.After(patience):
		h.t.Fatal("it does not happen")
	}
}

// pidIn returns the PID in a log line such as "... pid=1".
func (h *deployment) pidIn(line string) int {
	h.t.Helper()
	_, rest, _ := strings.Cut(line, "pid=")
	pid, err := strconv.Atoi(strings.Fields(rest + " ")[0])
	if err != nil {
		h.t.Fatalf("%q: %v", line, err)
	}
	return pid
}

// begin stages a build of 1.1.0 and starts the run. It returns the index of the next log line.
func (h *deployment) begin(w faults.Kind) (log int) {
	h.t.Helper()
	h.upload("system/upgrade/stage", packedAs(h.t, build{version: "1.1.0", fault: w}, 2, h.key, nil)).ok(h.t, http.StatusCreated)
	log = h.logged()
	h.run()
	return log
}

// Killing the process that is responsible for a rollback does not change the outcome.
func TestFaultyReleaseKilled(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	needsRoot(t, "strace")
	const rename = "?rename,renameat,?renameat2:signal=KILL"
	type victim struct {
		name    string
		method  string
		fault   faults.Kind
		confirm string
		why     string
		ends    string // how the supervised processes exited
		kill    func(h *deployment, s *supervisor, log int)
	}
	matrix := tiertest.NewMatrix(t, "the guard at the rename")
	for _, c := range []victim{
		{"the old one between swap and exec", "exec", faults.ExitsAtOnce, "5m", `exited 2 times`, "[signal: killed exit status 3 exit status 3]", func(h *deployment, s *supervisor, log int) {
			// tampered with before the run
		}},
		{"the old one while the new one starts beside it", "hand-over", faults.Hangs, "10s", late, "",
			func(h *deployment, s *supervisor, log int) {
				h.await(log, "spoilt:")
				killed(h.t, h.pid)
			}},
		{"the new one before it is confirmed", "exec", faults.NeverReady, "5m", `exited 2 times`, "[signal: killed signal: killed]", func(h *deployment, s *supervisor, log int) {
			for range 2 {
				log = h.next(log, "serving:")
				s.signal(os.Kill)
			}
		}},
		{"the new one beside the old one", "hand-over", faults.NeverReady, "5m", `failed to take over: .*killed`, "", func(h *deployment, s *supervisor, log int) {
			killed(h.t, h.pidIn(h.await(log, "serving:")))
		}},
		{"the guard before it says so", "exec", faults.Hangs, "10s", late, "[signal: killed]",
			func(h *deployment, s *supervisor, log int) {
				h.await(log, "spoilt:")
				h.tamper(rename, h.beside(".kvd.upgrade.json"))
			}},
		{"the guard at the rename", "exec", faults.Hangs, "10s", late, "[signal: killed]",
			func(h *deployment, s *supervisor, log int) {
				h.await(log, "spoilt:")
				h.tamper(rename, h.binary)
			}},
		{"the guard between the rename and the exec", "exec", faults.Hangs, "10s", late, "[signal: killed]",
			func(h *deployment, s *supervisor, log int) {
				h.await(log, "spoilt:")
				h.tamper("execve:signal=KILL", h.binary)
			}},
	} {
		matrix.Run(c.name, func(t *testing.T) {
			t.Parallel()
			h := install(t, t.TempDir(), 0, 0)
			h.env = h.marked()
			h.args = []string{"--restart", c.method, "--start-limit", "2", "--confirm-timeout", c.confirm}
			var s *supervisor
			if c.method == "hand-over" {
				h.serve()
			} else {
				h.args = append(h.args, "--supervised")
				s = h.supervise(0)
			}
			before := h.states()
			h.put("color", "blue")
			if strings.Contains(c.name, "swap and exec") {
				h.tamper("execve:signal=KILL", h.binary)
			}
			log := h.begin(c.fault)
			c.kill(h, s, log)
			h.failed(log, c.why)
			h.checkRestored(before)
			if got := h.info().Version + " " + h.get("color"); got != "1.0.0 blue" {
				t.Errorf("in the end: %s", got)
			}
			if s != nil {
				if got := fmt.Sprint(s.ended()); got != c.ends {
					t.Errorf("the processes ended with %s, want %s", got, c.ends)
				}
			}
		})
	}
}

// next awaits a line of the log from number from on, and returns the number after
// it.
func (h *deployment) next(from int, text string) int {
	h.t.Helper()
	line := h.await(from, text)
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, l := range h.lines[from:] {
		if l == line {
			return from + i + 1
		}
	}
	return from
}

// If the supervisor gives up before the guard acts, the count of starts is preserved, and the next manual start rolls
// back.
func TestSupervisorGivesUp(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
	h.args = []string{"--supervised", "--start-limit", "2", "--confirm-timeout", "5m"}
	s := h.supervise(1)
	h.begin(faults.ExitsAtOnce)
	h.awaitClosed(s.gaveUp)
	h.serve()
	h.failed(0, `exited 2 times within`)
	h.holds("1.0.0")
	h.tidy()
}
