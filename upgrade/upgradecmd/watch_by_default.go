package upgradecmd

import "github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"

// watchHelp describes when start, retry, rollback and restart wait for their result.
const watchHelp = `Typed at a terminal without --yes, the command waits for the result. Otherwise,
as in a script, it returns once the work has begun, unless --watch is set.`

// waitsForResult reports whether start, retry, rollback or restart watches the work that it begins. Without --watch,
// it does so only for a person, because a script may rely on the command returning at once.
func (s *session) waitsForResult() bool {
	if s.cmd.Flags().Changed("watch") {
		return flagBool(s.cmd, "watch")
	}
	if s.yes || s.json || !s.out.TTY {
		return false
	}
	if s.runOptions.PauseAfter > 0 { // the run will wait for the operator's next command
		return false
	}

	// A script that runs on a terminal passes that terminal on, but its commands are no jobs of their own.
	return term.IsForegroundJob(s.cmd.InOrStdin())
}

// printUnfinished prints that the work which the command has begun, such as "rollback", has no result yet, and how to
// wait for one.
func (s *session) printUnfinished(work string) {
	s.printText(func(term.View) []string {
		return []string{"The " + work + " has not finished, and may still fail. --watch waits for the result."}
	})
	s.printWatchHint()
}
