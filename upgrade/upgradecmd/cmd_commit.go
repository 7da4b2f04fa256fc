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
	cmd.RunE = t.verb(jsonLines, runCommit)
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
		refusal := &api.Refusal{
			Kind:    api.Conflict,
			Reason:  reasons.NotFinished,
			Message: "run " + term.ShortRun(before.Run.ID) + " is still running; only a finished run can be committed",
			Remedy:  "wait until it has ended",
		}
		return s.advise(refusal, &before)
	}

	// Committing again has no effect, and so needs no confirmation.
	kept := screen.KeptOn(&before)
	alreadyCommitted := before.Run != nil && before.Run.CommittedAt != nil
	if !alreadyCommitted {
		if err := s.confirmCommit(ctx, before, kept); err != nil {
			return err
		}
	}

	s.onInterrupt("Whether it was committed is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
	s.reporter.Doing("committing")
	if err := c.Commit(ctx); err != nil {
		return s.advise(err, &before)
	}

	s.reportCommit(&before, kept)
	return nil
}

// reportCommit prints what a commit has deleted. before is the status before the commit, and kept holds the previous
// versions that were available then.
func (s *session) reportCommit(before *api.Status, kept []screen.Keep) {
	text := "rollback is no longer possible"
	fields := map[string]any{}
	if before.Run != nil {
		fields["run"] = before.Run.ID
	}

	if len(kept) > 0 {
		membersByVersion := map[string][]string{}
		for _, previous := range kept {
			membersByVersion[previous.Version] = previous.Members
		}
		fields["given_up"] = membersByVersion
		text = "rollback to " + screen.KeptList(before, kept, " is no longer possible", ", to ", "")
	}

	down := situation.Down(before)
	if len(down) > 0 && !situation.Single(before) {
		text += "; " + screen.NamesOf(before, screen.Cleaned(down), " ") + " commits when it returns"
	}

	s.done("committed", text, fields)
	for _, file := range screen.DataFiles(s.outView(0), before) {
		s.done("removes", file, nil)
	}
}

// confirmCommit asks the operator to confirm making an upgrade permanent, and lists the consequences. kept holds the
// previous versions whose binaries would be deleted.
func (s *session) confirmCommit(ctx context.Context, before api.Status, kept []screen.Keep) error {
	s.printText(func(v term.View) []string { return screen.FindingLines(v, situation.In(&before)) })

	required := "confirmation is required to commit, which rules out a rollback"
	summary := "This deletes all previous binaries, although no member reports one."
	if len(kept) > 0 {
		required += " to " + kept[0].Version
		summary = "This deletes " + screen.KeptList(&before, kept, ", kept", "; ", " beside the binary") +
			". Rollback will no longer be possible."
	}

	var details []string
	if before.Rollback != nil && before.Rollback.LastGood != "" {
		details = append(details, "It deletes "+term.Clean(before.Rollback.LastGood)+", the last good release.")
	}
	if slices.ContainsFunc(before.Members, inBakeTime) {
		details = append(details, "It ends the bake time.")
	}
	for _, file := range screen.DataFiles(s.outView(0), &before) {
		details = append(details, "It removes "+file+".")
	}

	// Without a terminal there is no prompt, so the error lists the details too.
	for _, detail := range details {
		required += "\n" + detail
	}
	return s.confirm(ctx, confirmation{
		required:     required,
		withYesIntro: "To confirm without a terminal",
		consequences: append([]string{summary}, details...),
		question:     "Commit? [y/N] ",
		ifDeclined:   "to commit later:  " + s.tree.hint(s.cmd, "commit"),
	})
}

// committedText says who committed run, and when. The run must be committed.
func committedText(run *api.StatusRun) string {
	return "the version was committed" + screen.ByWhom(run.CommittedBy) + " at " + term.Stamp(*run.CommittedAt)
}

// inBakeTime reports whether the member is within the bake time of its release.
func inBakeTime(member api.StatusMember) bool {
	return member.Bake != nil && !member.Bake.Until.IsZero()
}
