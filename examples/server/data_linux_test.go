package main

import (
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// operate runs an upgrade command, which must exit with code, and returns its output.
func (h *deployment) operate(code int, args ...string) string {
	h.t.Helper()
	cmd := exec.Command(filepath.Join(built(h.t, "1.0.0"), "kvd"), append([]string{"upgrade"}, args...)...)
	cmd.Env = append(os.Environ(), "KVD_DATA="+h.data)
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		h.t.Fatal(err)
	}
	if got := cmd.ProcessState.ExitCode(); got != code {
		h.t.Fatalf("%q ends with %d, want %d:\n%s", args, got, code, out)
	}
	return string(out)
}

// upgradeTo upgrades the server to b, which must succeed.
func (h *deployment) upgradeTo(b build, counter uint64) {
	h.t.Helper()
	h.upload("system/upgrade/stage", packedAs(h.t, b, counter, h.key, nil)).ok(h.t, http.StatusCreated)
	h.run()
	if s := h.outcome(); s.Status != "finished" {
		h.t.Fatalf("the run ended as %s: %s", s.Status, describeRun(s))
	}
	if got := h.info().Version; got != b.version {
		h.t.Fatalf("%s serves", got)
	}
}

// kept returns the names of the data copies.
func (h *deployment) kept() (names []string) {
	h.t.Helper()
	for _, name := range filesIn(h.t, h.data) {
		if strings.HasPrefix(name, "kv.log.") {
			names = append(names, name)
		}
	}
	return names
}

// A version with an unchanged format rolls back with the current data. After a format change, a rollback is refused
// unless the operator chooses the copy.
func TestFormat(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "exec")
	for _, method := range []string{"exec", "hand-over"} {
		matrix.Run(method, func(t *testing.T) {
			t.Parallel()
			h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
			h.env = h.marked()
			h.args = []string{"--restart", method}
			h.serve()
			h.put("color", "blue")

			h.upgradeTo(build{version: "1.1.0"}, 2)
			h.put("color", "red")
			h.operate(upgradecmd.CodeOK, "rollback", "--yes")
			if s := h.outcome(); s.Status != "finished" || s.Run.Kind != "rollback" {
				t.Errorf("the rollback ended as %s: %s", s.Status, describeRun(s))
			}
			if got := h.info().Version + " " + h.get("color"); got != "1.0.0 red" {
				t.Errorf("after the rollback: %s", got)
			}
			h.operate(upgradecmd.CodeOK, "unstage", "--yes")

			h.upgradeTo(build{version: "1.2.0", format: "2"}, 3)
			h.until("only the kept program has a copy", func() bool { return strings.Join(h.kept(), " ") == "kv.log.copy.1.0.0" })
			h.put("color", "green")
			output := h.operate(upgradecmd.CodeRefused, "rollback", "--yes")
			if !strings.Contains(output, "1.0.0 cannot read") || !strings.Contains(output, "format 2") {
				t.Errorf("the rollback is refused with %s", output)
			}
			output = h.operate(upgradecmd.CodeOK, "rollback", "--restore-data", "--yes", "--watch")
			if !strings.Contains(output, "kv.log.aside.") {
				t.Errorf("the rollback with the copy says %s", output)
			}
			if got := h.info().Version + " " + h.get("color"); got != "1.0.0 red" {
				t.Errorf("with the copy: %s", got)
			}
			if output := h.operate(upgradecmd.CodeOK, "commit", "--yes"); !strings.Contains(output, "kv.log.aside.") {
				t.Errorf("the commit says %s", output)
			}
			h.until("the copy is gone", func() bool { return len(h.kept()) == 0 })
			h.until("the program from before is gone", func() bool {
				return len(namesIn(t, filepath.Dir(h.binary))) == 2
			})
			h.operate(upgradecmd.CodeRefused, "rollback", "--yes")
		})
	}
}

// Once an upgrade is declared irreversible, a faulty release stays installed and the run names the failed member, even
// after the supervisor gives up.
func TestIrreversibleUpgrade(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
	h.args = []string{"--no-way-back", "--supervised", "--start-limit", "2", "--min-healthy", "10s"}
	s := h.supervise(2)
	h.put("color", "blue")
	h.upload("system/upgrade/stage", packedAs(t, build{"1.1.0", faults.ExitsLate, "2"}, 2, h.key, nil)).ok(t, http.StatusCreated)
	h.run()
	h.awaitClosed(s.gaveUp)
	if got, err := formatOf(filepath.Join(h.data, "kv.log")); got != 2 || err != nil || len(h.kept()) > 0 {
		t.Errorf("the data are of format %d (%v), with copies %v", got, err, h.kept())
	}
	if got := digestOf(t, h.binary); got != digestOf(t, filepath.Join(builtAs(t, build{"1.1.0", faults.ExitsLate, "2"}), "kvd")) {
		t.Error("the program at the path is not the new one")
	}
	// Now it is started again and again, and serves for two seconds each time.
	h.supervise(0)
	var value struct{ Value string }
	var end upgrade.Status
	for path, into := range map[string]any{"kv/color": &value, "system/upgrade/status?view=2": &end} {
		h.until("it answers at "+path, func() bool {
			g, err := h.try(t.Context(), http.MethodGet, path, nil)
			answered := err == nil && g.status == http.StatusOK && json.Unmarshal(g.body, into) == nil
			return answered && end.Status != "working" // it serves before it records the failure
		})
	}
	if value.Value != "blue" {
		t.Errorf("color is %q", value.Value)
	}
	if end.Status != "failed" || *end.Run.Reason != "NoWayBack" || *end.Run.FailedMember != "kvd" {
		t.Errorf("the run ended as %s: %s", end.Status, describeRun(end))
	}
}
