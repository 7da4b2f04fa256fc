package upgradecmd

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// confirmReplaceStaged marks file as replacing another archive that is staged but not started. If another user staged
// that archive, it asks for confirmation. The server refuses the replacement if the run starts meanwhile.
func (s *session) confirmReplaceStaged(ctx context.Context, c client, file *archiveFile, before *api.Status) error {
	run := before.Run
	if run == nil || before.Status != string(tracking.Staged) {
		return nil
	}
	// Only another upgrade's archive is replaced. The same archive needs no replacing, and a rollback is left alone.
	if run.Archive == string(file.Digest) || situation.IsRollback(run) {
		return nil
	}
	file.replaces = run.ID

	// No prompt is needed if the user who staged the archive is unknown, or is the operator. If the server knows the
	// operator by another name, the only harm is an unnecessary prompt.
	if run.StartedBy == "" || run.StartedBy == s.localUser() {
		return nil
	}
	// A script must not replace a release that another user is about to start.
	if !s.yes && !s.interactive() {
		return s.explainAlreadyStaged(ctx, c, &api.Refusal{Kind: api.Conflict, Reason: reasons.AlreadyStaged})
	}

	return s.confirm(ctx, confirmation{
		consequences: []string{notStartedText(before) + "."},
		question:     "Replace it? [y/N] ",
		ifDeclined:   "the other archive stays staged; check it:  " + s.tree.hint(s.cmd, "status"),
	})
}

// notStartedText describes the staged release in s: its version, who staged it, and that it was not started.
func notStartedText(s *api.Status) string {
	return screen.VersionText(s.Run.To) + " was staged" + screen.ByWhom(s.Run.StartedBy) + ", and not started"
}

// explainAlreadyStaged amends an AlreadyStaged refusal with who staged the other archive, and how to replace it. It
// returns other errors unchanged.
func (s *session) explainAlreadyStaged(ctx context.Context, c client, err error) error {
	refusal := asRefusal(err)
	if ctx.Err() != nil || refusal == nil || refusal.Reason != reasons.AlreadyStaged {
		return err
	}
	now, statusErr := c.Status(ctx)
	if statusErr != nil || now.Run == nil || situation.Idle(now) {
		return err
	}

	amended := *refusal
	amended.Message = screen.VersionText(now.Run.To) + " is staged already"
	if now.Run.StartedBy != "" {
		amended.Message += ", by " + term.Clean(now.Run.StartedBy)
	}

	var next string
	if now.Status == string(tracking.Staged) {
		amended.Message += ", and was not started"
		repeat := s.tree.hint(s.cmd, s.words()...)
		next = "replace it with this archive:  " + s.tree.hint(s.cmd, "unstage") + " && " + repeat
	} else {
		next = "that upgrade is in progress; watch it:  " + s.tree.hint(s.cmd, "status", "--watch")
	}
	return &advised{Refusal: &amended, next: next, replacesRemedy: true}
}
