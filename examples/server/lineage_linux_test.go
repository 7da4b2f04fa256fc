package main

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// holdings returns the descriptors, children and library environment variables of a process, sorted for comparison.
func (h *deployment) holdings(pid int) []string {
	h.t.Helper()
	proc := filepath.Join("/proc", strconv.Itoa(pid))
	var all []string
	fds, err := os.ReadDir(filepath.Join(proc, "fd"))
	if err != nil {
		h.t.Fatal(err)
	}
	for _, fd := range fds {
		to, err := os.Readlink(filepath.Join(proc, "fd", fd.Name()))
		if err != nil {
			continue // closed meanwhile
		}
		all = append(all, regexp.MustCompile(`\[\d+\]|\.previous| \(deleted\)`).ReplaceAllString(to, ""))
	}
	threads, err := os.ReadDir(filepath.Join(proc, "task"))
	if err != nil {
		h.t.Fatal(err)
	}
	for _, thread := range threads {
		children, _ := os.ReadFile(filepath.Join(proc, "task", thread.Name(), "children"))
		for range strings.FieldsSeq(string(children)) {
			all = append(all, "a child")
		}
	}
	env, err := os.ReadFile(filepath.Join(proc, "environ"))
	if err != nil {
		h.t.Fatal(err)
	}
	for kv := range strings.SplitSeq(string(env), "\x00") {
		if name, _, _ := strings.Cut(kv, "="); strings.HasPrefix(name, "LEADERLAST_") {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return all
}

// more returns the entries of now that are not in before.
func more(now, before []string) (more []string) {
	before = slices.Clone(before)
	for _, what := range now {
		if i := slices.Index(before, what); i >= 0 {
			before = slices.Delete(before, i, i+1)
		} else {
			more = append(more, what)
		}
	}
	return more
}

// A process leaks no resources across upgrades, automatic and manual rollbacks, and failed hand-overs.
func TestLineage(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	type lineage struct {
		name   string
		args   []string
		fault  faults.Kind
		why    string
		rounds int
	}
	matrix := tiertest.NewMatrix(t, "hand-over")
	for _, c := range []lineage{
		{"exec, watched", []string{"--confirm-timeout", "10s"}, faults.Hangs, `did not become ready within 10s`, 4},
		{"hand-over", []string{"--confirm-timeout", "5m", "--restart", "hand-over"}, faults.ExitsAtOnce, `exited with status 3`, 6},
	} {
		matrix.Run(c.name, func(t *testing.T) {
			t.Parallel()
			h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
			h.env = append(unsupervised(h.marked()), "GOGC=off") // keeps the garbage collector from hiding a leak
			h.args = c.args
			h.serve()
			pid := h.pid
			var before []string
			for round := range c.rounds {
				if c.fault == faults.Hangs { // the process survives the upgrade and the rollback
					h.upgradeTo(build{version: "1.1.0"}, 2)
					h.operate(upgradecmd.CodeOK, "rollback", "--yes")
					if s := h.outcome(); s.Status != "finished" {
						t.Fatalf("the rollback ended as %s", describeRun(s))
					}
					h.operate(upgradecmd.CodeOK, "commit", "--yes") // ends the observation, which has a watchdog
				}
				h.upload("system/upgrade/stage", packedAs(t, build{version: "1.1.0", fault: c.fault}, 2, h.key, nil)).ok(t, http.StatusCreated)
				log := h.logged()
				h.operate(upgradecmd.CodeOK, "start", "--skip-check", "failed-before")
				h.failed(log, c.why)
				h.tidy()
				if got := h.info(); got.PID != pid || got.Version != "1.0.0" {
					t.Fatalf("round %d: %+v serves; pid was %d", round, got, pid)
				}
				if round == 0 {
					h.until("nothing is held that is over", func() bool { return !slices.Contains(h.holdings(pid), "a child") })
					before = h.holdings(pid)
				}
			}
			var grown []string
			defer func() {
				if t.Failed() {
					t.Logf("it held %q, and now also %q", before, grown)
				}
			}()
			h.until("it holds what it held after the first round", func() bool {
				grown = more(h.holdings(pid), before)
				return len(grown) == 0
			})
			t.Logf("after %d rounds: %q", c.rounds, h.holdings(pid))
		})
	}
}

// After many upgrades, a server has the same resources and files as after two versions. Hand-overs take longer, because
// each old process waits for its clients.
func TestLongLineage(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	for method, binaries := range map[string]int{"exec": 200, "hand-over": 60} {
		t.Run(method, func(t *testing.T) {
			t.Parallel()
			h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
			h.env = unsupervised(h.marked())
			h.args = []string{"--restart", method, "--min-healthy", "1ms"}
			h.serve()
			release := packedAs(t, build{version: "1.1.0"}, 2, h.key, nil)
			var held, files []string
			for binary := 0; binary < binaries; binary += 2 {
				h.upload("system/upgrade/stage", release).ok(t, http.StatusCreated)
				h.run()
				if s := h.outcome(); s.Status != "finished" {
					t.Fatalf("program %d: the upgrade ended as %s", binary, describeRun(s))
				}
				h.operate(upgradecmd.CodeOK, "rollback", "--yes")
				if s := h.outcome(); s.Status != "finished" {
					t.Fatalf("program %d: the rollback ended as %s", binary, describeRun(s))
				}
				h.tidy()
				if binary == 0 {
					files = filesIn(t, h.data)
					h.operate(upgradecmd.CodeOK, "commit", "--yes") // ends the observation, which has a watchdog
					h.until("nobody watches", func() bool { return !slices.Contains(h.holdings(h.info().PID), "a child") })
					held = h.holdings(h.info().PID)
				}
			}

			if left := more(filesIn(t, h.data), files); len(left) > 0 {
				t.Errorf("left in the data: %q", left)
			}

			h.operate(upgradecmd.CodeOK, "commit", "--yes")
			var grown []string
			h.until("it holds what it held at first", func() bool {
				grown = more(h.holdings(h.info().PID), held)
				return len(grown) == 0
			})
		})
	}
}
