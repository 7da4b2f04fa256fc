package upgradecmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/window"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

const retryFlag = "retry-rolled-back"

func (t *tree) auto() *cobra.Command {
	cmd := leaf("auto [off|notify|download|install]", "Show or set the automatic update policy",
		`Show or replace the cluster's update policy. Omitted flags are reset to their
defaults. Before it loosens or drops a restriction, the command warns; on a
terminal, download and install also ask for confirmation.

  off       read the feed only on request, and stop any download
  notify    report new releases in status, metrics and the webhook (default)
  download  also stage the newest release that the flags allow
  install   also install it in the window, at most once a day, with a bake time

Automatic updates never commit, downgrade, ignore a failed check, or replace a
binary owned by a package manager or container image. After an automatic
rollback, a release gets two more tries, a day apart, only if the previous
binary failed in the same way, or with --retry-rolled-back.
The default bake time is the server's, or 1h. "status" explains delays.`)
	f := cmd.Flags()
	f.String("window", "", "maintenance window, such as 'Sat,Sun 02:00 2h Europe/Berlin' (default: any time)")
	f.String("min-age", "", "delay after a release is first seen, such as 3d or 0 (default for install: 24h)")
	f.String("only", "", "largest version change: patch, minor or major (default: minor; patch before 1.0)")
	f.String("channel", "", "channel to follow in addition to stable, such as beta")
	f.Float64("wariness", 0, "position in a phased rollout, from 0 (first) to 1 (last) (default: varies by release)")
	f.Bool(retryFlag, false, "with install: retry a release twice, a day apart, after any automatic rollback")
	_ = cmd.RegisterFlagCompletionFunc("only", cli.Fixed("patch", "minor", "major"))
	cmd.ValidArgsFunction = cli.Fixed(api.AutoOff, api.AutoNotify, api.AutoDownload, api.AutoInstall)
	cmd.RunE = t.verb(jsonDocument, runAuto)
	return cmd
}

// runAuto implements the auto command. It sets the automatic update policy if args has a mode, and prints the policy in
// effect.
func runAuto(ctx context.Context, s *session, args []string) error {
	policy, err := policyFlags(s.cmd, s.runOptions)
	if err != nil {
		return err
	}
	flagsWithoutMode := len(args) == 0 && policy != api.FeedPolicy{}
	if len(args) > 1 || flagsWithoutMode {
		return usagef("specify one of off, notify, download or install, and quote values that contain spaces")
	}

	c, err := s.connect(ctx)
	if err != nil {
		return err
	}

	hasMode := len(args) == 1
	if hasMode {
		policy.Mode = args[0]
		if err := s.setPolicy(ctx, c, policy); err != nil {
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
	if hasMode && policy.Mode != api.AutoInstall {
		s.warnOfUpgrade(&status)
	}
	s.document(status.Feed, func() []string { return screen.FeedLines(s.outView(0), status.Feed) })
	return nil
}

// setPolicy replaces the server's automatic update policy, after any confirmation that this needs.
func (s *session) setPolicy(ctx context.Context, c client, policy api.FeedPolicy) error {
	if err := s.confirmPolicy(ctx, c, policy); err != nil {
		return err
	}

	s.onInterrupt("Whether the policy was set is not known.", "Check:  "+s.tree.hint(s.cmd, "auto"))
	_, err := c.SetPolicy(ctx, policy)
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

// policyFlags builds an automatic update policy, without its mode, from the flags of the auto command.
func policyFlags(cmd *cobra.Command, run rollout.Options) (api.FeedPolicy, error) {
	policy := api.FeedPolicy{
		Window:          flagText(cmd, "window"),
		Only:            flagText(cmd, "only"),
		Channel:         flagText(cmd, "channel"),
		RetryRolledBack: flagBool(cmd, retryFlag),
		BakeTime:        run.BakeTime,
		Rollout:         run.Rollout,
	}

	// Normalize the window, to compare it with the stored one.
	if normalized := window.Normalize(policy.Window); normalized != "" {
		policy.Window = normalized
	}

	if cmd.Flags().Changed("wariness") {
		wariness, _ := cmd.Flags().GetFloat64("wariness")
		inRange := wariness >= 0 && wariness <= 1 // false for NaN
		if !inRange {
			return policy, usagef("--wariness is from 0 to 1")
		}
		policy.Wariness = &wariness
	}

	var err error
	policy.MinAge, err = cli.FlagSpan(cmd, "min-age")
	return policy, err
}

// confirmPolicy warns about the restrictions that the new policy, next, loosens or drops, and asks for confirmation on
// a terminal.
func (s *session) confirmPolicy(ctx context.Context, c client, next api.FeedPolicy) error {
	status, err := c.Status(ctx)
	// A policy that downloads releases is not sent to an unreachable server. One that stops downloads is worth a try.
	if isConnection(err) && downloadsReleases(next) {
		return err
	}
	if err != nil {
		// A caller may have permission to set the policy, but not to read it.
		s.warn("cannot read the current policy; its restrictions are replaced")
	}

	// There is nothing to confirm if the current policy is unknown, as after an error, or if it downloads nothing and
	// so has no restrictions to lose.
	if status.Feed == nil || !downloadsReleases(status.Feed.Policy) {
		return nil
	}

	changes := s.loosenedRestrictions(status.Feed.Policy, next)
	if len(changes) == 0 {
		return nil
	}
	s.warn("the new policy " + strings.Join(changes, "; ") + ". Omitted flags are reset to their defaults.")

	// Turning automatic updates off is never held up, and neither is a script.
	if !downloadsReleases(next) || !s.interactive() {
		return nil
	}
	return s.confirm(ctx, confirmation{
		question:   "Apply the new policy? [y/N] ",
		ifDeclined: "repeat the command with the flags that you want to keep",
	})
}

// downloadsReleases reports whether policy lets the server download or install releases automatically.
func downloadsReleases(policy api.FeedPolicy) bool {
	return policy.Mode == api.AutoDownload || policy.Mode == api.AutoInstall
}
