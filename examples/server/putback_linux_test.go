package main

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// An operator rolls back a hung version by running put-back with the hung binary, the previous binary or another copy.
// Whichever process was responsible for restarts then starts the old version.
func TestPutBackCommand(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "watched", "supervised")
	for name, c := range map[string]putBackCase{
		"watched":        {by: "kvd", starts: startedByWatchdog},
		"nobody watches": {unwatched: true, by: "copy", starts: "this command has started it"},
		"supervised":     {supervised: true, by: ".kvd.previous", starts: "supervisord has started it"},
		"handed over":    {args: []string{"--restart", "hand-over"}, by: "kvd", starts: "it never stopped"},
	} {
		matrix.Run(name, c.run)
	}
}

// The previous binary or the hung one has the oldest library version. The command also restores one that is too old.
func TestEarlierPutBackCommand(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	t.Run("watches", putBackCase{before: committest.Oldest, by: "kvd", starts: startedByWatchdog}.run)
	t.Run("too old", putBackCase{before: committest.TooOld, next: committest.Oldest, by: "copy", starts: startedByWatchdog}.run)
	t.Run("hangs", putBackCase{next: committest.Oldest, by: ".kvd.previous", starts: startedByWatchdog}.run)
}

const startedByWatchdog = "the watchdog has started it"

type putBackCase struct {
	before, next string // commits of the two binaries; the current source if ""
	args         []string
	unwatched    bool
	supervised   bool
	by           string // which binary runs the command
	starts       string // expected output about which process started the old binary
}

func (c putBackCase) run(t *testing.T) {
	t.Parallel()
	h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
	if c.before != "" {
		copyFile(t, releasedBinary(t, c.before, "1.0.0"), h.binary)
	}
	h.env, h.args = unsupervised(h.marked()), append([]string{"--confirm-timeout", "5m"}, c.args...)
	if c.supervised {
		h.env = append(h.env, "SUPERVISOR_ENABLED=1")
		h.supervise(0)
	} else {
		h.serve()
	}
	edit := func(p *archive.PackConfig) {
		if c.next != "" {
			p.Files[0].Path = releasedBinary(t, c.next, "1.1.0", "main.spoilt="+string(faults.Hangs))
		}
	}
	h.upload("system/upgrade/stage", packedAs(t, build{version: "1.1.0", fault: faults.Hangs}, 2, h.key, edit)).ok(t, http.StatusCreated)
	log := h.logged()
	h.run()
	h.await(log, "way=hangs")
	if c.unwatched {
		watchdog := h.pidIn(h.await(log, "monitors the new binary"))
		killed(t, watchdog)
		h.until("the watchdog has exited", func() bool { return syscall.Kill(watchdog, 0) != nil })
	}
	by, words := h.beside(c.by), []string{"upgrade", "put-back", "--yes"}
	if c.by == "copy" {
		by, words = filepath.Join(t.TempDir(), "kvd"), append(words, "--program", h.binary)
		copyFile(t, filepath.Join(built(t, "1.0.0"), "kvd"), by)
	}
	cmd := exec.Command(by, words...)
	cmd.Dir, cmd.Env = "/", []string{} // as pasted from a screen
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), c.starts) {
		t.Fatalf("%v: %s; want %q", err, out, c.starts)
	}
	h.failed(log, `1.1.0 (failed to take over: )?.*was ended at the machine by`)
	if c.before == "" { // else it is another file
		h.holds("1.0.0")
	}
	if got := h.info().Version; got != "1.0.0" {
		t.Errorf("%s serves", got)
	}
}
