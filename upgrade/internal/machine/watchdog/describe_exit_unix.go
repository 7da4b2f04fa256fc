//go:build unix

package watchdog

import (
	"cmp"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// exitFailure returns the reason for a rollback after the server has died, according to how far it had got.
func (w *watchdog) exitFailure(exitStatus unix.WaitStatus) journal.Failure {
	how := ""
	if text := exitText(exitStatus); text != "" {
		how = " (" + text + ")"
	}
	switch {
	case w.Restart:
		return journal.CauseOther.Failure("died during its restart%s", how)
	case w.booted:
		return journal.CauseDied.Failure("died before it was confirmed%s", how)
	case w.execed:
		return journal.CauseDied.Failure("died before it became ready%s", how)
	}
	return journal.CauseOther.Failure("was installed when the previous process died%s, and was not started", how)
}

// describeExit describes the dead server's exit status for a message.
func (w *watchdog) describeExit() string {
	return cmp.Or(exitText(w.exitStatus), "its exit status is unknown")
}

// exitText describes a wait status for a message. It returns "" if the status is unknown.
func exitText(s unix.WaitStatus) string {
	switch {
	case s.Signaled():
		return "signal: " + s.Signal().String()
	case s == unknownStatus:
		return ""
	}
	return fmt.Sprintf("exit status %d", s.ExitStatus())
}

// unknownStatus is a wait status that no process can have.
const unknownStatus = ^unix.WaitStatus(0)
