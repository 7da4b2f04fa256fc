package upgradecmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

const retryFlag = "retry-rolled-back"

func (t *tree) auto() *cobra.Command {
	cmd := leaf("auto [off|notify|download|install]", "Show or set the automatic update policy",
		`Show or change the cluster's update policy. Omitted flags keep their values,
even across a mode that does not use them. To remove a setting, give its flag
the value "default", or add =false to a switch.

  off       read the feed only on request, and stop any download
  notify    report new releases in status, metrics and the webhook (default)
  download  also stage the newest release that the flags allow
  install   also install it in the window, at most once a day, with a bake time

Automatic updates never commit, downgrade, ignore a failed check, or replace a
binary owned by a package manager or container image. After an automatic
rollback, a release gets two more tries, a day apart, only if an outage may
have caused its failure, or with --retry-rolled-back. A release that is under
an alarm and withdrawn by its publisher is rolled back.
The default bake time is the server's, or 1h. "status" explains delays.`)
	f := cmd.Flags()
	f.String("window", "", "maintenance window, such as 'Sat,Sun 02:00 2h Europe/Berlin' (default: any time)")
	f.String("min-age", "", "delay after a release is first seen, such as 3d or 0 (default for install: 24h)")
	f.String("only", "", "largest version change: patch, minor or major (default: minor; patch before 1.0)")
	f.String("channel", "", "channel to follow in addition to stable, such as beta")
	f.String("wariness", "", "`position` in a phased rollout, from 0 (first) to 1 (last) (default: varies by release)")
	f.Bool(retryFlag, false, "with install: retry a release twice, a day apart, after any automatic rollback")
	_ = cmd.RegisterFlagCompletionFunc("only", cli.Fixed("patch", "minor", "major"))
	cmd.ValidArgsFunction = cli.Fixed(api.AutoOff, api.AutoNotify, api.AutoDownload, api.AutoInstall)
	cmd.RunE = t.verb(jsonDocument, runAuto)
	return cmd
}

// runAuto implements the auto command. It sets the automatic update policy if args has a mode, and prints the policy in
// effect.
func runAuto(ctx context.Context, s *session, args []string) error {
	if _, err := s.withPolicyFlags(api.FeedPolicy{}); err != nil { // report a bad value before connecting
		return err
	}
	flagsWithoutMode := len(args) == 0 && s.hasPolicyFlags()
	if len(args) > 1 || flagsWithoutMode {
		return usagef("specify one of off, notify, download or install, and quote values that contain spaces")
	}

	c, err := s.connect(ctx)
	if err != nil {
		return err
	}

	hasMode := len(args) == 1
	if hasMode {
		if err := s.setPolicy(ctx, c, args[0]); err != nil {
			return err
		}
	}

	// Print the policy that the server has now.
	status, err := c.Status(ctx)
	if err != nil {
		return err
	}
	if status.Feed == nil {
		return &api.Refusal{
			Kind:    api.Unsupported,
			Reason:  reasons.NoFeed,
			Message: "this server has no feed configured",
			Remedy:  "start it with the URL or directory of a feed",
		}
	}
	// Turning automatic installation off does not cancel an upgrade in progress, so warn of one.
	if hasMode && args[0] != api.AutoInstall {
		s.warnOfUpgrade(&status)
	}
	s.document(status.Feed, func() []string { return screen.FeedLines(s.outView(0), status.Feed) })
	return nil
}

// setPolicy gives the server's automatic update policy that mode, and the values of the command's flags.
func (s *session) setPolicy(ctx context.Context, c client, mode string) error {
	// A mode that stops downloads has no restrictions to lose, so it is worth a try without the current policy.
	status, err := c.Status(ctx)
	downloads := mode == api.AutoDownload || mode == api.AutoInstall
	if err != nil && downloads {
		return err
	}
	if err := refuseOldServer(&status); err != nil && mode != api.AutoOff {
		return err
	}
	if downloads && status.Feed != nil && status.Feed.Policy.Mode == "" && status.Feed.Problem != nil {
		return &api.Refusal{
			Kind:    api.Unavailable,
			Reason:  status.Feed.Problem.Reason,
			Message: "cannot read the current policy, whose settings would be lost: " + status.Feed.Problem.Message,
			Remedy:  "repeat the command",
		}
	}

	policy, err := s.withPolicyFlags(keptPolicy(status.Feed, mode))
	if err != nil {
		return err
	}

	s.onInterrupt("Whether the policy was set is not known.", "Check:  "+s.tree.hint(s.cmd, "auto"))
	_, err = c.SetPolicy(ctx, policy)
	if refusal := asRefusal(err); refusal != nil && refusal.Reason == reasons.BadRequest {
		// The policy comes from the command line, so the server has found a usage error.
		return usagef("%s", term.Clean(refusal.Message))
	}
	return err
}

// warnOfUpgrade warns that an upgrade is still in progress, because turning automatic installation off does not cancel
// it.
func (s *session) warnOfUpgrade(now *api.Status) {
	if now.Run == nil || situation.IsRollback(now.Run) {
		return
	}
	if !situation.Working(now) || situation.Cancelling(now) {
		return
	}

	state := " continues"
	if now.Paused != nil {
		state = " is paused"
	}
	s.warn("the upgrade to " + screen.VersionText(now.Run.To) + state + "; check it:  " + s.tree.hint(s.cmd, "status"))
}
