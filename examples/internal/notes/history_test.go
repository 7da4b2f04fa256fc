//go:build linux

package notes

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A history is a model of the events on one server so far.
type history struct {
	*operator
	*rand.Rand
	minor, schema int             // of the latest release
	runs          string          // the version that has answered last
	schemas       map[string]int  // by version
	kept          string          // the version to which a rollback must be possible, if any
	kills         int             // since the last upgrade
	acknowledged  map[string]bool // notes that have to be on the disk; true if the server has to show them
	mayRestore    bool            // in this step, the operator confirmed or was notified that a copy replaces the data
}

// After any sequence of events, following the printed advice leads to a server that can read its data. No acknowledged
// note is deleted unless the operator confirmed the removal of its file.
func TestHistories(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	first, histories := tiertest.Seed(t), uint64(1)
	if tiertest.Runs(t, tiertest.Proof) {
		histories = 12 // one for each combination of hooks and data
	}
	for seed := first; seed < first+histories; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			hooks := []string{"", "check", "format", "check format"}[seed%4]
			// "." also contains the binary and the upgrade directory.
			data := []string{"notes.db", ".", "link.db"}[seed%3]
			h := &history{operator: newOperator(t, data, hooks), Rand: rand.New(rand.NewPCG(seed, 0)),
				schema: 1, schemas: map[string]int{"1.0.0": 1}, acknowledged: map[string]bool{}}
			h.Must(os.Symlink("../disk.db", h.Path("link.db")))
			h.install(h.current("1.0.0"))
			h.hold()
			steps := []func(){h.upgrade, h.upgrade, h.upgrade, h.fail, h.fail, h.rollback, h.rollback, h.die,
				h.unstage, h.commit, h.restore, h.kill, h.restart, h.killedRestart}
			for range 12 {
				if _, err := os.Stat(h.Path("../backup")); err != nil && h.IntN(2) == 0 {
					h.backUp()
				}
				h.mayRestore = false
				steps[h.IntN(len(steps))]()
				h.hold()
			}
		})
	}
}

// hold gets the server to serve, using only the printed advice, and checks that all notes exist.
func (h *history) hold() {
	h.Helper()
	var shown []string
	for tries := 0; shown == nil; tries++ {
		if tries == 4 {
			h.Fatal("the screens lead nowhere")
		}
		if len(h.Processes()) == 0 {
			logged := len(h.ServerLog())
			if h.start(); !h.answers() {
				h.mayRestore = true
				h.follow(h.ServerLog()[logged:], "--restore-data")
				continue
			}
		}
		if !h.answers() {
			continue
		}
		h.runs, shown, _ = h.get("")
		if shown == nil {
			if h.hooks != "" {
				h.Fatalf("%s was started on data that it cannot read", h.runs)
			}
			h.mayRestore = true
			screen, _ := h.run("status")
			h.follow(screen, "--restore-data")
		}
	}
	if h.rolledBackByItself() {
		h.kept = ""
	}

	found, data := slices.Clone(shown), h.status().Members[0].Data
	for _, f := range data.Aside {
		found = append(found, h.notesIn(f.Path)...)
	}
	for note, served := range h.acknowledged {
		h.acknowledged[note] = slices.Contains(shown, note)
		switch {
		case !slices.Contains(found, note):
			h.Fatalf("note %s is gone; there are %v", note, found)
		case served && !h.acknowledged[note] && !(h.mayRestore && data.Outcome == "replaced"):
			h.Fatalf("note %s was put aside without a word: %+v", note, data)
		}
	}
	h.acknowledged[h.add()] = true
}

// kill ends all processes of the server, which counts as a crash while a release is observed.
func (h *history) kill() {
	h.Kill()
	h.kills++
}

// rolledBackByItself reports whether the server has returned to the kept version, as it may after three crashes.
func (h *history) rolledBackByItself() bool {
	version, _, _ := h.get("")
	return h.kills >= 3 && version == h.kept
}

// release stages the next release, which may migrate the data.
func (h *history) release(flaw string) string {
	h.minor++
	if h.IntN(3) > 0 {
		h.schema++
	}
	h.schemas[versionOf(h.minor)] = h.schema
	h.describe(versionOf(h.minor), h.schema, flaw)
	return h.archive(h.minor)
}

func (h *history) upgrade() {
	h.ok("--yes", h.release(""))
	h.kept = h.runs
	h.kills = 0
}

// fail installs a faulty release. If that release serves, it stores a note meanwhile.
func (h *history) fail() {
	flaw := []string{"crashes", "hangs", "unready"}[h.IntN(3)]
	archive := h.release(flaw)
	h.mayRestore = true // automatically, if the hooks require it
	if flaw == "crashes" {
		screen := h.ends(upgradecmd.CodeFailed, []string{"--yes", archive})
		if !regexp.MustCompile(`\sdata\s+the (data|copied files)\s`).MatchString(screen) {
			h.Error("the failure does not say what happened to the data")
		}
		return
	}
	h.ok("stage", "--yes", archive)
	h.ok("start", "--yes")
	h.Await("it has opened the data", func() bool {
		return strings.Contains(h.ServerLog(), "opened by "+versionOf(h.minor))
	})
	if flaw == "unready" {
		h.acknowledged[h.add()] = true
	}
	h.ok(append([]string{"put-back", "--yes", "--program", h.binary()}, []string{"--restore-data"}[:h.IntN(2)]...)...)
	h.Await("the run has ended", func() bool { return h.answers() && h.status().Status == "failed" })
}

// rollback rolls back, and restores the data copy if the output suggests that.
func (h *history) rollback() {
	if status := h.status(); status.Run != nil && status.Run.Kind == "rollback" && status.Status == "finished" {
		h.unstage() // otherwise the command would refer to the earlier rollback
	}
	screen, code := h.run("rollback", "--yes", "--watch")
	if code != 0 && h.named(screen, "rollback", "--restore-data") != nil {
		h.mayRestore = true
		screen, code = h.follow(screen, "rollback", "--restore-data")
	}
	if version, _, _ := h.get(""); h.kept != "" && (code != 0 || version != h.kept) {
		h.Fatalf("%s is kept, and %s serves after:\n%s", h.kept, version, screen)
	}
	if code == 0 {
		h.kept = ""
	}
}

// die makes the accepted binary crash at every start, until the operator has rolled back.
func (h *history) die() {
	if h.kept == "" {
		return
	}
	h.describe(h.runs, h.schemas[h.runs], "crashes")
	defer h.describe(h.runs, h.schemas[h.runs], "")
	h.kill()
	h.start()
	if h.rolledBackByItself() {
		return
	}

	screen, _ := h.run("rollback", "--yes", "--timeout", "1s")
	h.follow(screen, "put-back")
	if out, err := exec.Command("cmp", h.binary(), h.Path(".app.previous")).CombinedOutput(); err == nil {
		h.Fatalf("nothing was put back: %s", out)
	}
	h.kept = ""
}

func (h *history) restart() { h.ok("restart", "--yes", "--watch") }

// killedRestart kills the server at whichever step of a restart it has reached.
func (h *history) killedRestart() {
	h.ok("restart", "--yes", "--watch=false")
	h.kill()
	h.start()
	h.Await("the restart has ended", func() bool { return h.answers() && !h.status().RollingRestart.InProgress() })
}

func (h *history) unstage() { h.run("unstage", "--yes") }

// commit runs the commit command, and confirms the removal of the files that it lists.
func (h *history) commit() {
	question, _ := h.run("commit")
	aside := h.status().Members[0].Data.Aside
	var agreed []string
	for _, f := range aside {
		if strings.Contains(question, f.Path) {
			agreed = append(agreed, h.notesIn(f.Path)...)
		}
	}
	if _, code := h.run("commit", "--yes"); code != 0 {
		return
	}
	h.kept = ""
	h.Await("all is removed", func() bool {
		data := h.status().Members[0].Data
		return len(data.Aside)+len(data.Copies) == 0
	})
	for _, note := range agreed {
		if !h.acknowledged[note] {
			delete(h.acknowledged, note)
		}
	}
}

// backUp copies the directory for upgrades. The server cleans up there after a run has ended, and cp
// fails if a file vanishes.
func (h *history) backUp() {
	h.Await("the backup is complete", func() bool {
		h.Must(os.RemoveAll(h.Path("../backup")))
		out, err := exec.Command("cp", "-a", h.Path("app-upgrades"), h.Path("../backup")).CombinedOutput()
		if err != nil {
			h.Logf("cp: %v: %s", err, out)
		}
		return err == nil
	})
}

// restore puts a backup in the place of the directory for upgrades, which has the record.
func (h *history) restore() {
	if _, err := os.Stat(h.Path("../backup")); err == nil {
		h.kill()
		h.Log("the backup is restored")
		h.Must(os.RemoveAll(h.Path("app-upgrades")))
		h.Must(os.Rename(h.Path("../backup"), h.Path("app-upgrades")))
	}
}
