package recovery

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// The stages of a start on either side of Boot.
const (
	beforeBoot = " reads its settings"
	afterBoot  = " boots"
)

// underRestartLoop starts the previous version under a supervisor. The file "flags" has its arguments.
func underRestartLoop(t *testing.T, env ...string) app {
	s := install(t, append(env, "UNWATCHED="+both)...)
	s.WriteFile("flags", nil, 0o644)
	s.Start(s.Command("sh", "-c", "for start in $(seq 30); do ./app $(cat flags); done"))
	s.Serves(previous)
	return s
}

// crashUntilRollback crashes the accepted release, whose process is pid, as often as a rollback needs. It returns the
// process that has crashed last.
func (s app) crashUntilRollback(pid int) int {
	s.Helper()
	for range 2 {
		s.fault("panic")
		pid = s.ServesInPlaceOf(release, pid)
	}
	s.fault("panic")
	return pid
}

// returnsOnce makes the accepted release, whose process is pid, roll back. The release must then serve again because of
// why, also after a further crash. logged is what the previous version logs at each start.
func (s app) returnsOnce(pid int, why, logged string) {
	s.Helper()
	pid = s.ServesInPlaceOf(release, s.crashUntilRollback(pid))
	s.awaitStatus("returned to it and stays there: " + previous + " " + why)

	restoredStarts := strings.Count(s.ServerLog(), logged)
	s.fault("panic")
	s.ServesInPlaceOf(release, pid)
	if strings.Count(s.ServerLog(), logged) != restoredStarts {
		s.Errorf("%s was restored again", previous)
	}
}

func TestReturnsFromARestoredBinaryThatCannotStart(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "watchdog, exit after Boot", "supervisor, unknown flag")

	tests := map[string]struct {
		start func(*testing.T, ...string) app
		stage string
		exits bool // otherwise it hangs
		why   string
	}{
		"watchdog, exit before Boot":   {start: start, stage: beforeBoot, exits: true, why: "died before it became"},
		"watchdog, exit after Boot":    {start: start, stage: afterBoot, exits: true, why: "died before it was"},
		"watchdog, hang before Boot":   {start: start, stage: beforeBoot, why: "did not become ready"},
		"watchdog, hang after Boot":    {start: start, stage: afterBoot, why: "had not become ready"},
		"supervisor, exit before Boot": {start: underRestartLoop, stage: beforeBoot, exits: true, why: "exited 3 times"},
		"supervisor, exit after Boot":  {start: underRestartLoop, stage: afterBoot, exits: true, why: "exited 3 times"},
		"supervisor, hang before Boot": {start: underRestartLoop, stage: beforeBoot, why: "did not become ready"},
		"supervisor, hang after Boot":  {start: underRestartLoop, stage: afterBoot, why: "had not become ready"},
	}
	for name, tc := range tests {
		matrix.Run(name, func(t *testing.T) {
			s := tc.start(t, shortConfirm)
			pid := s.baking()

			var content []byte
			if tc.exits {
				content = []byte("exit")
			}
			s.WriteFile(previous+tc.stage, content, 0o644)

			s.returnsOnce(pid, tc.why, previous+tc.stage)
		})
	}

	// The command line is no longer the one that the release was accepted with.
	matrix.Run("supervisor, unknown flag", func(t *testing.T) {
		s := underRestartLoop(t, "KNOWS_NO_FLAG="+previous)
		pid := s.baking()
		s.WriteFile("flags", []byte("--digest"), 0o644)

		s.returnsOnce(pid, "exited 3 times", "unknown flag")
	})

	matrix.Run("the restored binary starts well", func(t *testing.T) {
		s := start(t)
		s.crashUntilRollback(s.baking())

		s.Serves(previous)
		s.Await("the trial's watchdog has exited", func() bool { return len(s.Processes()) == 1 })
	})

	matrix.Run("put-back is not undone", func(t *testing.T) {
		s := start(t, "UNWATCHED="+both)
		s.baking()
		s.Stop()
		s.Run("put-back --yes --program app", upgradecmd.CodeNeedsHands, "start the server")

		s.WriteFile(previous+afterBoot, []byte("exit"), 0o644)
		s.Start(s.Command("sh", "-c", "for start in $(seq 6); do ./app; done"))

		s.Await("all six starts have run the previous version", func() bool {
			return strings.Count(s.ServerLog(), previous+afterBoot) == 6
		})
	})
}

// The oldest supported library knows of no trial after a local rollback, but is started under its watchdog.
func TestRestoredBinaryOfTheOldestLibraryServes(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	s := install(t)
	s.CopyFile("app", s.WithOldestLibrary(previous))
	s.startAfter("true")

	s.crashUntilRollback(s.baking())

	s.Serves(previous)
	s.Await("the watchdog has exited", func() bool { return len(s.Processes()) == 1 })
	s.awaitStatus("which rolled back to " + previous)
}
