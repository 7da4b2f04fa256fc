package upgradecmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Output fits on one screen for any cluster size. Above situation.MaxListed members, screens are brief: they show
// counts, and rows only for members that are upgrading or have problems. --all restores the other rows. JSON is never
// brief.

// addAll adds the --all flag to cmd.
func addAll(cmd *cobra.Command) {
	cmd.Flags().Bool("all", false, "list every member, even if there are more than 20")
}

// brief reports whether output should be abridged, because the last response listed too many members.
func (s *session) brief() bool {
	return s.size.Load() > situation.MaxListed && !s.json && !flagBool(s.cmd, "all") && flagText(s.cmd, "member") == ""
}

// A sizedClient records the number of members in each response in its session.
type sizedClient struct {
	client
	s *session
}

// Status returns the server's status, and records the cluster's size, which decides whether output is abridged. It
// also begins the liveness check.
func (c sizedClient) Status(ctx context.Context) (api.Status, error) {
	status, err := c.currentStatus(ctx)
	c.recordSize(len(status.Members))
	if err == nil && c.s.liveness != nil {
		c.s.liveness.begin(&status)
	}
	return status, err
}

// Check runs the prerequisite checks, and records the cluster's size, which decides whether output is abridged.
func (c sizedClient) Check(ctx context.Context, o api.CheckOptions) (api.CheckReport, error) {
	report, err := c.client.Check(ctx, o)
	c.recordSize(len(report.Members))
	return report, err
}

// Plan returns the upgrade plan, and records the cluster's size, which decides whether output is abridged.
func (c sizedClient) Plan(ctx context.Context, o api.CheckOptions) (api.PlanReport, error) {
	plan, err := c.client.Plan(ctx, o)
	c.recordSize(len(plan.Steps))
	return plan, err
}

// recordSize stores the number of members in the session, which abridges the output for large clusters.
func (c sizedClient) recordSize(members int) {
	if members > 0 {
		c.s.size.Store(int64(members))
	}
}
