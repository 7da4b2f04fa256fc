//go:build linux

package notes

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// Without a hook, a failed trial restores the copy. After a requested rollback, the operator can still choose to.
func TestCopyAfterLocalRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	s := newOperator(t, "notes.db", "")
	s.install(s.current("1.0.0"))
	s.add()
	s.describe("1.1.0", 2, "crashes")
	s.ends(upgradecmd.CodeFailed, []string{"--yes", s.archive(1)}, "restored from the copy", "later writes are in")
	s.ends(0, []string{"history", "-o", "json"}, `"outcome": "replaced"`)
	s.serves("1.0.0 1")

	s.describe("1.2.0", 2, "")
	s.ok("--yes", s.archive(2))
	s.ends(0, []string{"rollback", "--yes", "--watch"}, "were changed by 1.2.0, and not checked")
	s.ends(upgradecmd.CodeUsage, []string{"rollback", "--restore-data"}, "notes.db.saved.1.0.0.", "last written")
	s.serves("1.0.0 cannot read them")
	s.ends(0, []string{"rollback", "--restore-data", "--yes"}, "later writes are in")
	s.serves("1.0.0 1")
	s.ends(upgradecmd.CodeRefused, []string{"put-back", "--restore-data", "--yes", "--program", s.binary()}, "already")
}

// awaitWatchdog waits until a watchdog monitors the observed version, and returns its PID.
func (s *operator) awaitWatchdog(version string) (pid int) {
	s.Helper()
	s.Await("the server has a watchdog", func() bool {
		var bake struct {
			Version     string `json:"version"`
			Running     bool   `json:"running"`
			WatchdogPID int    `json:"watcher"`
		}
		s.Must(json.Unmarshal(s.journal()["bake"], &bake))
		pid = bake.WatchdogPID
		return bake.Version == version && bake.Running && slices.Contains(s.Processes(), pid)
	})
	return pid
}

// put-back kills the server to restore its data. That is no crash of the binary, whoever starts it again.
func TestRestoreOfDataIsNoCrash(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	for name, watched := range map[string]bool{"watchdog": true, "no watchdog": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newOperator(t, "notes.db", "")
			s.install(s.current("1.0.0"))
			s.add()
			s.describe("1.1.0", 2, "")
			s.ok("--yes", s.archive(1))
			s.ok("rollback", "--yes", "--watch")
			if watchdog := s.awaitWatchdog("1.0.0"); !watched {
				s.Must(syscall.Kill(watchdog, syscall.SIGKILL))
			}

			s.ok("put-back", "--restore-data", "--yes", "--program", s.binary())
			s.serves("1.0.0 1")
			if crashes := s.status().Members[0].Observation.Crashes; crashes != 0 {
				t.Errorf("%d crashes were counted", crashes)
			}

			s.awaitWatchdog("1.0.0")
			s.Kill()
			s.start()
			if crashes := s.status().Members[0].Observation.Crashes; crashes != 1 {
				t.Errorf("%d crashes were counted after a real one", crashes)
			}
		})
	}
}

// A lack of free space is detected before anything stops. If the copy still fails, the release is not blamed.
func TestCopyCannotBeMade(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	disk := hosttest.Mount(t, "none", "tmpfs", 0, "size=2m")
	s := newOperator(t, disk, "check")
	s.install(s.current("1.0.0"))
	s.add()
	s.describe("1.1.0", 1, "")
	upgrade := []string{"--yes", s.archive(1)}
	s.Must(os.WriteFile(filepath.Join(disk, "large"), make([]byte, 1<<20), 0o600))
	s.ends(upgradecmd.CodeRefused, upgrade, "data-copy", "not enough free space for a copy")
	s.Must(os.Remove(filepath.Join(disk, "large")))

	obstacle := filepath.Join(disk, ".leaderlast/data.copy.1.0.0-wal")
	hosttest.WriteFile(t, obstacle, "x", "")
	s.ends(upgradecmd.CodeFailed, upgrade, "for a reason unrelated to the release", "found readable by 1.0.0")
	s.Must(os.RemoveAll(obstacle))
	s.ok("retry", "--yes", "--watch")
	s.serves("1.1.0 1")
}

// If the old version rejects the data, put-back reports that and suggests a fix.
func TestPutBackIsRefusedByTheData(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	s := newOperator(t, "notes.db", "check")
	s.install(s.current("1.0.0"))
	s.add()
	s.describe("1.1.0", 2, "")
	s.ok("--yes", s.archive(1))
	s.add()
	s.Kill()
	s.describe("1.1.0", 2, "hangs")
	logged := len(s.ServerLog())
	s.launch()
	s.Await("it hangs", func() bool { return strings.Contains(s.ServerLog()[logged:], "opened by") })
	screen := s.ends(upgradecmd.CodeNeedsHands, []string{"put-back", "--yes", "--program", s.binary()}, "1.0.0 does not start")
	s.follow(screen, "--restore-data", "--program")
	s.start()
	s.serves("1.0.0 1")
}
