package upgradecmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
)

func (t *tree) plan() *cobra.Command {
	cmd := leaf("plan [FILE]", "Preview the order and impact of an upgrade",
		`Show the member order, the preconditions and time limits of each step, the
impact on clients, and the rollback target. Nothing is changed. An upgrade with
--plan ID is refused if the archive, members or policy have changed since. Exits
3 if a check fails, and 6 if the archive is not trusted.`)
	addAll(cmd)
	cmd.ValidArgsFunction = cli.CompleteArchive
	cmd.RunE = t.verb(jsonDocument, runPlan)
	return cmd
}

func runPlan(ctx context.Context, s *session, args []string) error {
	plan, next, err := requestReport(ctx, s, args, "planning", client.Plan)
	if err != nil {
		return err
	}

	if next.Run[0] != "retry" { // a retry keeps the plan of the failed run
		next.Run = append(next.Run, "--plan", plan.ID)
	}
	s.document(plan, func() []string { return screen.PlanText(s.outView(0), &plan, next) })
	if !plan.Ready {
		refusal := refusalOf(plan.Problems)
		return &ExitError{Code: codeOfRefusal(refusal), Err: refusal}
	}
	return nil
}
