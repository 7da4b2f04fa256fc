package upgradecmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) retry() *cobra.Command {
	cmd := leaf("retry", "Retry a failed upgrade",
		`Restart the failed upgrade with the staged archive. Upgraded members are
skipped, and all others are checked first. --forget excludes a permanently
removed member, even from a running upgrade that is waiting for it.

`+watchHelp+"\n\n"+outageHelp)
	addWatch(cmd)
	addAll(cmd)
	cmd.RunE = t.verb(jsonLines, runRetry)
	return cmd
}

// runRetry implements the retry command, which continues a failed upgrade with the archive that is already uploaded.
func runRetry(ctx context.Context, s *session, args []string) error {
	c, before, err := s.begin(ctx, args, "retry takes no arguments; it uses the staged archive")
	if err != nil {
		return err
	}

	if err := s.confirmReplaced(ctx, &before); err != nil {
		return err
	}
	if before.Status == string(tracking.Failed) {
		if err := s.checkNextStart(ctx, c); err != nil {
			return err
		}
	}

	return s.startFollowUp(ctx, c, before, followUp{
		begin: func(ctx context.Context, c client) (string, error) {
			return c.Retry(ctx, s.runOptions.ForRetry())
		},
		describe:      func(run *api.StatusRun, of *string) { run.RetryOf = of },
		excluded:      s.runOptions.Forget,
		defaultRemedy: "the archive stays staged; after the fix:  " + s.tree.hint(s.cmd, "retry"),
	})
}

// confirmReplaced asks for confirmation if a retry would overwrite a manually installed binary, which caused the run to
// fail.
func (s *session) confirmReplaced(ctx context.Context, before *api.Status) error {
	run := before.Run
	if run == nil || before.Status != string(tracking.Failed) || deref(run.Reason) != reasons.WrongDigest {
		return nil
	}

	i := slices.IndexFunc(before.Members, func(m api.StatusMember) bool { return m.ID == deref(run.FailedMember) })
	if i < 0 {
		return nil
	}
	member := term.Clean(before.Members[i].ID)
	installed := screen.VersionOf(&before.Members[i])
	to := term.Clean(run.To)

	return s.confirm(ctx, confirmation{
		required:     fmt.Sprintf("confirmation is required to install %s on %s in place of %s", to, member, installed),
		withYesIntro: "To confirm without a terminal",
		consequences: []string{
			fmt.Sprintf("%s runs %s, which was installed manually. A retry replaces it with %s.", member, installed, to),
		},
		question:   "Replace it? [y/N] ",
		ifDeclined: "to replace it later:  " + s.again(),
	})
}
