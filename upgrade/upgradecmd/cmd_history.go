package upgradecmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
)

func (t *tree) history() *cobra.Command {
	cmd := leaf("history", "List recent upgrades and their outcomes",
		`List the last 20 completed upgrades and rollbacks, newest first; "status" shows
the one in progress. The name after "by" is the authenticated user. The local
user and the reason are supplied by the client and are not verified.`)
	cmd.RunE = t.verb(jsonDocument, runHistory)
	return cmd
}

func runHistory(ctx context.Context, s *session, args []string) error {
	c, err := s.connectNoArgs(ctx, args, "history takes no arguments")
	if err != nil {
		return err
	}
	runs, err := c.History(ctx)
	if err != nil {
		return err
	}
	s.document(runs, func() []string { return screen.HistoryText(runs) })
	return nil
}
