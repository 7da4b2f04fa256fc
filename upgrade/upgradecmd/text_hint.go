package upgradecmd

import (
	"errors"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// advised is a refusal with the command that leads on from it, which a server
// cannot know how to type.
type advised struct {
	*api.Refusal
	next    string
	instead bool // of the remedy, which says the same without the command
}

func (e *advised) Unwrap() error { return e.Refusal }

// advise adds to a refusal to go back, to give that up, or to try again, what to type next.
// Other errors stay as they are.
func (s *session) advise(err error) error {
	var no *api.Refusal
	if !errors.As(err, &no) || codeOfKind(no.Kind) != CodeRefused {
		return err
	}
	next, instead := "", true
	switch no.Reason {
	case reasons.PreviousChanged:
		instead = false // it says where to look
		fallthrough
	case reasons.NoPrevious, reasons.Committed:
		// The archive of that time is older than what members take.
		next = "to go back anyway, pack the old version with a higher --counter, and install that:  " + s.tree.hint(s.cmd, "FILE")
	case reasons.DataNotReadable:
		next = "stay, or install a newer release that reads these data:  " + s.tree.hint(s.cmd, "FILE")
		if strings.Contains(no.Remedy, "--"+restoreFlag) {
			next = "stay, or go back with that copy, and put aside what was written since:  " +
				s.tree.hint(s.cmd, "rollback", "--"+restoreFlag)
		}
	case reasons.RunInProgress:
		next = "watch it:  " + s.tree.hint(s.cmd, "status", "--watch")
		if s.cmd.Name() == "rollback" {
			next = "cancel it, and go back at once:  " + s.tree.hint(s.cmd, "rollback", "--now")
		}
	case reasons.AlreadyStaged:
		next = "remove what is staged:  " + s.tree.hint(s.cmd, "unstage")
	case reasons.NotFinished:
		instead = false // it says what is missing
		fallthrough
	case reasons.PreviousIsRunning, reasons.NothingToCommit, reasons.NotFailed:
		next = "see how it stands:  " + s.tree.hint(s.cmd, "status")
	default:
		return err
	}
	return &advised{no, next, instead}
}
