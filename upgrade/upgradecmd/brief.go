package upgradecmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Output fits one screen at any size. Above situation.MaxListed members sentences count them, and screens are brief:
// they have counts, and rows only for members in flight or in trouble. --all brings the other rows back. JSON is never brief.

func addAll(cmd *cobra.Command) {
	cmd.Flags().Bool("all", false, "list every member, even if there are more than 20")
}

// brief reports whether this command writes brief screens, by the last answer of its server.
func (s *session) brief() bool {
	return s.size.Load() > situation.MaxListed && !s.json && !flagBool(s.cmd, "all") && flagText(s.cmd, "member") == ""
}

// A sizedClient tells its session how many members the answers have, and what kind of server gives them.
type sizedClient struct {
	client
	s *session
}

func (c sizedClient) Status(ctx context.Context) (api.Status, error) {
	status, err := c.client.Status(ctx)
	c.recordSize(len(status.Members))
	if err == nil {
		c.s.warnNoteLost(status)
	}
	return status, err
}

func (c sizedClient) Check(ctx context.Context, o api.CheckOptions) (api.CheckReport, error) {
	report, err := c.client.Check(ctx, o)
	c.recordSize(len(report.Members))
	return report, err
}

func (c sizedClient) Plan(ctx context.Context, o api.CheckOptions) (api.PlanReport, error) {
	plan, err := c.client.Plan(ctx, o)
	c.recordSize(len(plan.Steps))
	return plan, err
}

func (c sizedClient) recordSize(members int) {
	if members > 0 {
		c.s.size.Store(int64(members))
	}
}
