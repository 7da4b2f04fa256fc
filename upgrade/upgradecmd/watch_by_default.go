package upgradecmd

import "github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"

// watchHelp describes when start, retry, rollback and restart wait for their result.
const watchHelp = `The command waits for the result with --watch, or if you have confirmed it at a
prompt. Otherwise it returns once the work has begun.`

// waitsForResult reports whether start, retry, rollback or restart watches the work that it begins. Without --watch,
// it does so only for a person, because a script may rely on the command returning at once. A terminal alone proves
// no person, since "ssh -t" and sudo give one to scripts.
func (s *session) waitsForResult() bool {
	if s.cmd.Flags().Changed("watch") {
		return flagBool(s.cmd, "watch")
	}
	if s.json {
		return false
	}
	if s.runOptions.PauseAfter > 0 { // the run will wait for the operator's next command
		return false
	}

	answeredPrompt := s.answers != nil
	return answeredPrompt
}

// printUnfinished prints that the work which the command has begun, such as "rollback", has no result yet, and how to
// wait for one.
func (s *session) printUnfinished(work string) {
	s.printText(func(term.View) []string {
		return []string{"The " + work + " has not finished, and may still fail. --watch waits for the result."}
	})
	s.printWatchHint()
}
