package upgradecmd

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// advised is a refusal with the command that leads on from it, which a server
// cannot know how to type.
type advised struct {
	*api.Refusal
	next    string
	instead bool // of the remedy, which says the same without the command
}

func (e *advised) Unwrap() error { return e.Refusal }

// advise adds the next step to a refusal, if there is one. before is the status before the request.
func (s *session) advise(err error, before api.Status) error {
	no := asRefusal(err)
	if no == nil || codeOfKind(no.Kind) != CodeRefused {
		return err
	}
	next := situation.AfterRefusal(before, s.cmd.Name(), no)
	if next.Command == nil {
		return err
	}
	adds := no.Reason == reasons.PreviousChanged || no.Reason == reasons.NotFinished // the remedy has more to say
	return &advised{no, term.Clean(next.Text) + ":  " + s.tree.hint(s.cmd, next.Command...), !adds}
}
