package upgradecmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) history() *cobra.Command {
	cmd := leaf("history", "List recent upgrades and their outcomes",
		`List the last 20 completed upgrades and rollbacks, newest first; "status" shows
the one in progress. The name after "by" is the authenticated user. The local
user and the reason are supplied by the client and are not verified.`)
	cmd.RunE = t.verb(false, runHistory)
	return cmd
}

func runHistory(ctx context.Context, s *session, args []string) error {
	if len(args) > 0 {
		return usagef("history takes no words")
	}
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	runs, err := c.History(ctx)
	if err != nil {
		return err
	}
	s.document(runs, func() []string { return historyText(runs) })
	return nil
}

// historyText has two lines for each run, the second one for how it ended, and a third for the note of who has cancelled it.
func historyText(runs []tracking.Ending) []string {
	if len(runs) == 0 {
		return []string{"No upgrade has ended yet."}
	}
	var lines []string
	for _, e := range runs {
		head := term.Stamp(e.Ended) + "  " + term.Clean(e.Product) + " " + term.Clean(e.From) + " -> " + term.Clean(e.To)
		if e.Kind == tracking.KindRollback {
			head += "  rollback"
		}
		if who := notedText(e.By, e.Note); who != "" {
			head += "  " + who
		}
		lines = append(lines, head, "  "+term.Clean(e.Text))
		if e.CancelNote != (tracking.Note{}) {
			lines = append(lines, "  cancelled "+notedText(e.CancelledBy, e.CancelNote))
		}
	}
	return lines
}
