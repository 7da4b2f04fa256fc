package upgradecmd

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/preview"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// previewRollback returns the server's preview of the rollback, or its refusal. If the server gives neither, the
// preview is an estimate from the status before.
func (s *session) previewRollback(ctx context.Context, c client, before *api.Status) (api.RollbackPlan, error) {
	// Nobody reads the preview before a confirmed rollback starts, so it must not delay that for long.
	limited := ctx
	if s.yes {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, preview.CheckTime)
		defer cancel()
	}

	s.reporter.Doing("checking")
	opts := s.runOptions.ForRollback(s.runOptions.To)
	plan, err := c.PlanRollback(limited, opts)
	if err == nil && plan.Action == api.RollbackQueued && !situation.RollbackCancels(before) {
		*before, err = c.Status(ctx) // the upgrade has started since
		return plan, err
	}
	if err == nil || ctx.Err() != nil || refusesRollback(err) {
		return plan, err
	}

	// Whatever else fails the preview must not prevent the request, such as a server of library version 0.7.0.
	decision := preview.Estimate(before, &opts)
	lacksPreview := asRefusal(err) != nil && asRefusal(err).Reason == httpapi.ReasonNoSuchPath
	if refusal := decision.Refusal(before); refusal != nil && lacksPreview && !s.yes { // --yes gets the server's own
		return plan, refusal
	}
	if limited.Err() != nil {
		s.warn(preview.Unchecked)
		return preview.Rollback(before, decision, nil), nil
	}
	return preview.Rollback(before, decision, s.checkBriefly(ctx, c)), nil
}

// refusesRollback reports whether err, the error of a preview, is the server's decision against the rollback. A drained
// member is none, because the request waits for it.
func refusesRollback(err error) bool {
	refusal := asRefusal(err)
	if refusal == nil || refusal.Reason == reasons.Drained {
		return false
	}
	return refusal.Kind == api.Conflict || refusal.Kind == api.NotReady || refusal.Kind == api.Invalid
}

// confirmRollback shows plan, and asks the operator to confirm it, unless it changes nothing.
func (s *session) confirmRollback(ctx context.Context, before *api.Status, plan *api.RollbackPlan) error {
	if plan.Action == api.RollbackRepeats {
		return nil
	}
	for _, warning := range plan.Warnings {
		s.warn(term.Clean(warning))
	}

	prompt := s.rollbackPrompt(before, plan)
	prompt.withYesIntro = "To confirm without a terminal"
	prompt.consequences = append(prompt.consequences, screen.Cleaned(plan.Effects)...)

	// The effects on the data are shown in any case: in the prompt, in the error without a terminal, or with --yes.
	for _, text := range screen.FirstOf(s.outView(0), screen.Cleaned(plan.Data)) {
		prompt.consequences = append(prompt.consequences, text)
		prompt.required += "\n" + text
		s.printIfUnprompted(text)
	}

	if err := s.confirm(ctx, prompt); err != nil || !plan.Risky {
		return err
	}
	return s.confirmRestart(ctx)
}

// rollbackPrompt returns the question for the action of plan.
func (s *session) rollbackPrompt(before *api.Status, plan *api.RollbackPlan) confirmation {
	if plan.Action == api.RollbackQueued {
		name := term.ShortRun(before.Run.ID)
		return confirmation{
			required:     "run " + name + " is running; confirmation is required to cancel it and roll back",
			consequences: []string{"Run " + name + " is running" + screen.MemberStatesText(before) + "."},
			question:     "Cancel it and roll back? [y/N] ",
			ifDeclined:   "the upgrade continues; watch it:  " + s.tree.hint(s.cmd, "status", "--watch"),
		}
	}

	required := "confirmation is required to roll back"
	if len(plan.Moves) > 0 {
		required += term.Clean(" from " + plan.Moves[0].From + " to " + plan.To)
	}
	return confirmation{
		required:   required,
		question:   "Roll back? [y/N] ",
		ifDeclined: "to roll back later:  " + s.again(),
	}
}

// movesText describes on one line which members roll back from and to which versions.
func movesText(s *api.Status, moves []api.RollbackMove) string {
	parts := make([]string, len(moves))
	for i, move := range moves {
		parts[i] = "from " + move.From + " to " + move.To
		if !situation.Single(s) {
			parts[i] += " on " + screen.CountOf(s, move.Members)
		}
	}
	return term.Clean(screen.PartsOf(s, parts, ", "))
}
