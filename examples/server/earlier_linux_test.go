package main

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// statusSummary summarizes a status: the run, and the server's current and previous version.
type statusSummary struct{ Status, Kind, From, To, Runs, Keeps string }

// A server with the oldest library version recovers from a faulty release, upgrades to the current one with its own
// commands, rolls back and forward, and upgrades again. Each version reads the other's data, record and journal, and
// their commands report the same status.
func TestEarlier(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "hand-over")
	for method, why := range map[string]string{"exec": `exit status 3`, "hand-over": `exited with status 3`} {
		matrix.Run(method, func(t *testing.T) {
			t.Parallel()
			old := releasedBinary(t, committest.Oldest, "1.0.0")
			kvctl := committest.Build(t, builds.Dir(t), committest.Oldest, "examples/server/kvctl",
				"main.version=1.0.0")
			e := &earlier{
				deployment: install(t, t.TempDir(), os.Getuid(), os.Getgid()), written: map[string]string{},
				old: old, now: filepath.Join(built(t, "1.1.0"), "kvd"),
			}
			copyFile(t, old, e.binary)
			copyFile(t, kvctl, e.beside("kvctl"))
			e.env = unsupervised(e.marked())
			e.args = []string{"--restart", method, "--listen", servertest.FreeAddr(t),
				"--min-healthy", "1s", "--confirm-timeout", "5m"}
			e.serve()
			e.write("at first")

			bad := packedAs(t, build{version: "1.1.0", fault: faults.ExitsAtOnce}, 2, e.key, nil)
			e.upload("system/upgrade/stage", bad).ok(t, http.StatusCreated)
			log := e.logged()
			e.run()
			e.failed(log, why)
			e.runCommand(e.now, "unstage", "--yes")
			e.write("after it was put back")

			e.upload("system/upgrade/stage", packed(t, "1.1.0", 2, e.key, nil)).ok(t, http.StatusCreated)
			upgraded := statusSummary{"finished", "upgrade", "1.0.0", "1.1.0", "1.1.0", "1.0.0"}
			rolledBack := statusSummary{"finished", "rollback", "1.1.0", "1.0.0", "1.0.0", "1.1.0"}
			rolledForward := statusSummary{"finished", "rollback", "1.0.0", "1.1.0", "1.1.0", "1.0.0"}
			e.switchVersion(e.old, upgraded, "start")
			e.switchVersion(e.old, rolledBack, "rollback", "--yes", "--watch=false")
			e.switchVersion(e.now, rolledForward, "rollback", "--yes", "--watch=false", "--to", "1.1.0")
			e.switchVersion(e.now, rolledBack, "rollback", "--yes", "--watch=false", "--to", "1.0.0")

			e.upload("system/upgrade/stage", packed(t, "1.1.0", 2, e.key, nil)).ok(t, http.StatusCreated)
			e.switchVersion(e.old, upgraded, "start")
			e.runCommand(e.old, "commit", "--yes")
			e.until("the way back is given up", func() bool { return digestOf(t, e.beside(".kvd.previous")) == "" })
		})
	}
}

// After an operator manually restores a binary with the oldest library version, because the release hangs, that binary
// does not install the release again.
func TestEarlierManualRollback(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	old := releasedBinary(t, committest.Oldest, "1.0.0")
	h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
	copyFile(t, old, h.binary)
	h.env = unsupervised(h.marked())
	h.args = []string{"--confirm-timeout", "5m"}
	h.serve()
	log := h.begin(faults.Hangs)
	h.await(log, "way=hangs")
	if err := h.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	h.gone()
	if err := os.Remove(h.binary); err != nil {
		t.Fatal(err)
	}
	copyFile(t, old, h.binary)
	h.serve()
	if s := h.outcome(); s.Status != "failed" || !strings.Contains(*s.FinalState, "installed manually") {
		t.Errorf("the run ended as %s: %s", s.Status, describeRun(s))
	}
	if digestOf(t, h.binary) != digestOf(t, old) {
		t.Error("another program lies at the path than the operator put there")
	}
}

// An earlier is a server that was first installed with a released commit.
type earlier struct {
	*deployment
	old, now string            // paths of the two binaries; the commands of both are used
	written  map[string]string // by key
}

func (e *earlier) write(key string) {
	e.t.Helper()
	key = strings.ReplaceAll(key, " ", "-")
	e.put(key, "value "+key)
	e.written[key] = "value " + key
}

// switchVersion switches the server to another version with a command of the binary by, and checks the result.
func (e *earlier) switchVersion(by string, want statusSummary, args ...string) {
	e.t.Helper()
	log := e.logged()
	e.runCommand(by, args...)
	e.await(log, "serving:")
	e.write(want.Kind + " to " + want.To + " on trial")
	if s := e.outcome(); s.Status != "finished" {
		e.t.Fatalf("the run ended as %s: %s", s.Status, describeRun(s))
	}
	e.write(want.Kind + " to " + want.To + " finished")
	binary := map[string]string{"1.0.0": e.old, "1.1.0": e.now}[want.To]
	if got := e.info().Version; got != want.To || digestOf(e.t, e.binary) != digestOf(e.t, binary) {
		e.t.Errorf("%s serves, or another program than that of %s lies at the path", got, want.To)
	}
	for key, value := range e.written {
		if got := e.get(key); got != value {
			e.t.Errorf("with %s the value of %s is %q", want.To, key, got)
		}
	}
	for _, binary := range []string{e.old, e.now} {
		if diff := cmp.Diff(want, e.statusSummary(binary)); diff != "" {
			e.t.Errorf("%s says (-want +got):\n%s", binary, diff)
		}
	}
}

// statusSummary returns a summary of the status that the given binary prints.
func (e *earlier) statusSummary(binary string) statusSummary {
	e.t.Helper()
	var s upgrade.Status
	out := e.runCommand(binary, "status", "-o", "json")
	if err := json.Unmarshal(out, &s); err != nil || s.Run == nil || len(s.Members) != 1 || s.Members[0].Previous == nil {
		e.t.Fatalf("the status is %v: %s", err, out)
	}
	return statusSummary{s.Status, s.Run.Kind, s.Run.From, s.Run.To, s.Members[0].Version, *s.Members[0].Previous}
}

// runCommand runs an upgrade command with the given binary. It must succeed.
func (e *earlier) runCommand(binary string, args ...string) []byte {
	e.t.Helper()
	cmd := exec.Command(binary, append([]string{"upgrade"}, args...)...)
	cmd.Env = append(os.Environ(), "KVD_DATA="+e.data)
	var output strings.Builder
	cmd.Stderr = &output
	out, err := cmd.Output()
	if err != nil {
		e.t.Fatalf("%q: %v\n%s%s", cmd.Args, err, out, output.String())
	}
	return out
}

// releasedBinary returns the path of a kvd that is built from a released commit. values are further linker flags.
func releasedBinary(t testing.TB, commit, version string, values ...string) string {
	t.Helper()
	return committest.Build(t, builds.Dir(t), commit, "examples/server", append(values, "main.version="+version)...)
}
