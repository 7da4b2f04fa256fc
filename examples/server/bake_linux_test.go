package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// baking starts a server with start, upgrades it to b, and returns it during the bake time.
func baking(t *testing.T, b build, start func(*deployment)) *deployment {
	if testing.Short() {
		t.Skip("builds two versions")
	}
	h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
	h.env, h.args = unsupervised(h.marked()), []string{"--bake-time", "1h"}
	start(h)
	h.upgradeTo(b, 2)
	h.put("key", "written by a client")
	return h
}

// alarm waits until version serves the client's data, and the status has an alarm that contains want.
func (h *deployment) alarm(version, want string) {
	h.t.Helper()
	var s upgrade.Status
	h.until(version+" serves with an alarm", func() bool {
		var err error
		s, err = h.client().Status(h.t.Context())
		return err == nil && s.Members[0].Version == version && s.Members[0].Bake != nil && s.Members[0].Bake.Alarm != ""
	})
	wantContains(h.t, s.Members[0].Bake.Alarm, want)
	wantContains(h.t, h.get("key"), "written by a client")
}

// watchdog waits until the server has a watchdog whose PID differs from not, and returns both PIDs.
func (h *deployment) watchdog(not int) (server, watchdog int) {
	h.t.Helper()
	watches := regexp.MustCompile(`while its release is observed`)
	h.until("the server is watched", func() bool {
		all := h.alive()
		for pid, line := range all {
			if watches.MatchString(line) && pid != not && len(all) == 2 {
				watchdog = pid
			}
		}
		_, err := h.client().Status(h.t.Context())
		return watchdog != 0 && err == nil
	})
	return h.info().PID, watchdog
}

// shareSocket reports whether two processes have a socket in common.
func shareSocket(a, b int) bool {
	sockets := func(pid int) (all []string) {
		files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
		for _, file := range files {
			if to, _ := os.Readlink(file); strings.HasPrefix(to, "socket:") {
				all = append(all, to)
			}
		}
		return all
	}
	others := sockets(b)
	return slices.ContainsFunc(sockets(a), func(s string) bool { return slices.Contains(others, s) })
}

func TestBakeWithoutASupervisor(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	h := baking(t, build{version: "1.1.0"}, (*deployment).serve)
	watchdog := 0
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL, syscall.SIGTERM} {
		_, watchdog = h.watchdog(watchdog)
		syscall.Kill(watchdog, sig) // the server replaces it
		var server int
		server, watchdog = h.watchdog(watchdog)
		h.await(0, fmt.Sprintf("while it is observed: pid=%d", watchdog)) // and is ready
		h.holds("1.1.0")
		h.until("the watchdog has the server's socket", func() bool { return shareSocket(server, watchdog) })
		killed(t, server)
		h.until("the server has ended", func() bool { return h.alive()[server] == "" })
		h.http.CloseIdleConnections()
		wantContains(t, h.get("key"), "written by a client") // at the first try: clients wait meanwhile
	}
	h.alarm("1.0.0", "1.1.0 crashed 3 times in its bake time")
	h.holds("1.0.0")
	h.until("nobody watches the previous version", func() bool { return len(h.alive()) == 1 })
}

func TestBakeEndsOnRequest(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	h := baking(t, build{version: "1.1.0"}, (*deployment).serve)
	for range 4 {
		h.watchdog(0)
		h.cmd.Process.Signal(syscall.SIGTERM)
		h.gone()
		h.serve()
	}
	h.watchdog(0)
	h.holds("1.1.0")
	h.operate(0, "commit", "--yes")
	h.until("the watchdog has ended", func() bool { return len(h.alive()) == 1 })
}

// A supervisor keeps restarting a version that no longer reaches Boot.
func TestBakeUnderASupervisor(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
	h.env, h.args = append(h.marked(), "SUPERVISOR_ENABLED=1"), []string{"--bake-time", "1h"}
	s := h.supervise(0)
	h.put("key", "written by a client")
	h.upload("system/upgrade/stage", packedAs(t, build{version: "1.1.0", fault: faults.ExitsAccepted}, 2, h.key, nil)).ok(t, http.StatusCreated)
	h.run()
	h.alarm("1.0.0", "1.1.0 crashed 3 times in its bake time")
	if ends := s.ended(); len(ends) != 3 {
		t.Errorf("the server has ended so: %q", ends)
	}
}

// The data copy never overwrites the clients' writes, even if the previous version turns out too late to be unable to
// read them.
func TestBakeKeepsTheData(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "found out by the previous version")
	for name, known := range map[string]bool{"known before": true, "found out by the previous version": false} {
		matrix.Run(name, func(t *testing.T) {
			t.Parallel()
			h := baking(t, build{version: "1.1.0", format: "2"}, func(h *deployment) {
				h.env = append(h.env, "SUPERVISOR_ENABLED=1")
				h.serve()
			})
			for range 3 {
				if h.kill(); !known {
					journal, err := os.ReadFile(h.beside(".kvd.upgrade.json"))
					if err != nil {
						t.Fatal(err)
					}
					write(t, h.beside(".kvd.upgrade.json"), regexp.MustCompile(`"no_way":"[^"]*"`).ReplaceAllString(string(journal), `"no_way":""`))
				}
				h.serve()
			}
			outcome := "returned to it and stays there"
			if known {
				outcome = "it is not rolled back"
			}
			h.alarm("1.1.0", outcome+": 1.0.0 cannot read the data")
			if s, err := h.client().Status(t.Context()); err != nil || s.Members[0].Bake.Crashes != 3 {
				t.Errorf("%v, %+v", err, s.Members[0].Bake)
			}
		})
	}
}
