package upgradecmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) commit() *cobra.Command {
	cmd := leaf("commit", "Make the current version permanent (no rollback afterwards)",
		`Delete the previous binary, the data copies and any data set aside on every
member. Rollback is no longer possible afterwards. The command lists what it
deletes and asks for confirmation. Committing again has no effect.`)
	cmd.RunE = t.verb(true, runCommit)
	return cmd
}

// runCommit implements the commit command, which makes an upgrade permanent. It asks for confirmation, and prints which
// rollback targets and data files are deleted.
func runCommit(ctx context.Context, s *session, args []string) error {
	c, before, err := s.begin(ctx, args, "commit takes no arguments")
	if err != nil {
		return err
	}
	if before.Status == string(tracking.Working) && before.Run != nil {
		return s.advise(&api.Refusal{Kind: api.Conflict, Reason: reasons.NotFinished,
			Message: "run " + term.ShortRun(before.Run.ID) + " is still running; only a finished run can be committed",
			Remedy:  "wait until it has ended"}, &before)
	}
	kept := screen.KeptOn(&before)
	if before.Run == nil || before.Run.CommittedAt == nil {
		if err := s.confirmCommit(ctx, before, kept); err != nil {
			return err
		}
	}
	s.onInterrupt("Whether it was committed is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
	s.reporter.Doing("committing")
	if err := c.Commit(ctx); err != nil {
		return s.advise(err, &before)
	}
	fields := map[string]any{}
	if before.Run != nil {
		fields["run"] = before.Run.ID
	}
	text := "rollback is no longer possible"
	if len(kept) > 0 {
		given := map[string][]string{}
		for _, k := range kept {
			given[k.Version] = k.Members
		}
		fields["given_up"] = given
		text = "rollback to " + screen.KeptList(&before, kept, " is no longer possible", ", to ", "")
	}
	if away := situation.Down(&before); len(away) > 0 && !situation.Single(&before) {
		text += "; " + screen.NamesOf(&before, screen.Cleaned(away), " ") + " commits when it returns"
	}
	s.done("committed", text, fields)
	for _, file := range screen.DataFiles(s.outView(0), &before) {
		s.done("removes", file, nil)
	}
	return nil
}

// confirmCommit asks the operator to confirm making an upgrade permanent, and lists the consequences. kept holds the
// previous versions whose binaries would be deleted.
func (s *session) confirmCommit(ctx context.Context, before api.Status, kept []screen.Keep) error {
	to := ""
	means := "This deletes all previous binaries, although no member reports one."
	if len(kept) > 0 {
		to = " to " + kept[0].Version
		means = "This deletes " + screen.KeptList(&before, kept, ", kept", "; ", " beside the binary") +
			". Rollback will no longer be possible."
	}
	s.printText(func(v term.View) []string { return screen.FindingLines(v, situation.Of(&before, before.ObservedAt)) })
	all := []string{means}
	if way := before.Rollback; way != nil && way.LastGood != "" {
		text := "It deletes " + term.Clean(way.LastGood) + ", the last good release."
		all = append(all, text)
		to += "\n" + text
	}
	if slices.ContainsFunc(before.Members, func(m api.StatusMember) bool { return m.Bake != nil && !m.Bake.Until.IsZero() }) {
		all = append(all, "It ends the bake time.")
		to = to + "\nIt ends the bake time."
	}
	for _, file := range screen.DataFiles(s.outView(0), &before) {
		all = append(all, "It removes "+file+".")
		to = to + "\nIt removes " + file + "."
	}
	return s.confirm(ctx, confirmation{
		required:     "confirmation is required to commit, which rules out a rollback" + to,
		to:           "To confirm without a terminal",
		consequences: all,
		question:     "Commit? [y/N] ",
		ifDeclined:   "to commit later:  " + s.tree.hint(s.cmd, "commit"),
	})
}
