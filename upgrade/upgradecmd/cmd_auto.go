package upgradecmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/limits"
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
	cmd.RunE = t.verb(false, runAuto)
	return cmd
}

// runAuto implements the auto command. It sets the automatic update policy if args has a mode, and prints the policy in
// effect.
func runAuto(ctx context.Context, s *session, args []string) error {
	p, err := policyFlags(s.cmd, s.runOptions)
	switch {
	case err != nil:
		return err
	case len(args) > 1, len(args) == 0 && p != api.FeedPolicy{}:
		return usagef("specify one of off, notify, download or install, and quote values that contain spaces")
	}
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	if len(args) == 1 {
		p.Mode = args[0]
		if err := s.confirmPolicy(ctx, c, p); err != nil {
			return err
		}
		s.onInterrupt("Whether the policy was set is not known.", "Check:  "+s.tree.hint(s.cmd, "auto"))
		_, err = c.SetPolicy(ctx, p)
	}
	if no := asRefusal(err); no != nil && no.Reason == reasons.BadRequest {
		return usagef("%s", term.Clean(no.Message))
	}
	if err != nil {
		return err
	}
	now, err := c.Status(ctx)
	if err != nil {
		return err
	}
	if now.Feed == nil {
		return &api.Refusal{Kind: api.Unsupported, Reason: reasons.NoFeed, Message: "this server has no feed configured",
			Remedy: "start it with the URL or directory of a feed"}
	}
	if len(args) == 1 && p.Mode != api.AutoInstall {
		s.warnOfUpgrade(&now)
	}
	s.document(now.Feed, func() []string { return screen.FeedLines(s.outView(0), now.Feed) })
	return nil
}

// warnOfUpgrade warns that an upgrade is still in progress, because turning automatic installation off does not cancel
// it.
func (s *session) warnOfUpgrade(now *api.Status) {
	if now.Run == nil || situation.IsRollback(now.Run) || !situation.Working(now) || situation.Cancelling(now) {
		return
	}
	state := " continues"
	if now.Paused != nil {
		state = " is paused"
	}
	s.warn("the upgrade to " + screen.VersionText(now.Run.To) + state + "; check it:  " + s.tree.hint(s.cmd, "status"))
}

// policyFlags builds an automatic update policy, without its mode, from the flags of the auto command.
func policyFlags(cmd *cobra.Command, run rollout.Options) (p api.FeedPolicy, err error) {
	p.Window, p.Only, p.Channel = flagText(cmd, "window"), flagText(cmd, "only"), flagText(cmd, "channel")
	p.Window = cmp.Or(window.Normalize(p.Window), p.Window) // to compare it with the stored one
	wariness, _ := cmd.Flags().GetFloat64("wariness")
	if cmd.Flags().Changed("wariness") {
		p.Wariness = &wariness
		if !(wariness >= 0 && wariness <= 1) {
			return p, usagef("--wariness is from 0 to 1")
		}
	}
	p.RetryRolledBack, _ = cmd.Flags().GetBool(retryFlag)
	p.BakeTime = run.BakeTime
	p.Rollout = run.Rollout
	p.MinAge, err = cli.FlagSpan(cmd, "min-age")
	return p, err
}

// confirmPolicy warns about the restrictions that next loosens or drops, and asks for confirmation on a terminal.
// Turning automatic updates off is never held up.
func (s *session) confirmPolicy(ctx context.Context, c client, next api.FeedPolicy) error {
	acts := func(p api.FeedPolicy) bool { return p.Mode == api.AutoDownload || p.Mode == api.AutoInstall }
	now, err := c.Status(ctx)
	if isConnection(err) && acts(next) {
		return err
	} else if err != nil { // a caller may have permission to set the policy, but not to read it
		s.warn("cannot read the current policy; its restrictions are replaced")
	}
	if now.Feed == nil || !acts(now.Feed.Policy) {
		return nil
	}
	var changes []string
	from := restrictionsOf(now.Feed.Policy)
	to := restrictionsOf(next)
	for _, flag := range slices.Sorted(maps.Keys(from)) {
		old := term.Quote(from[flag])
		switch {
		case !s.loosens(flag, from[flag], to[flag]):
		case !s.cmd.Flags().Changed(flag) || to[flag] == "":
			changes = append(changes, strings.TrimSuffix("drops --"+flag+" "+old, ` "true"`))
		default:
			changes = append(changes, "changes --"+flag+" from "+old+" to "+term.Quote(to[flag]))
		}
	}
	if !slices.Contains([]string{"", "stable", now.Feed.Policy.Channel}, next.Channel) {
		changes = append(changes, "adds --channel "+term.Quote(next.Channel))
	}
	if next.RetryRolledBack && !now.Feed.Policy.RetryRolledBack {
		changes = append(changes, "adds --"+retryFlag)
	}
	if len(changes) > 0 {
		s.warn("the new policy " + strings.Join(changes, "; ") + ". Omitted flags are reset to their defaults.")
	}
	if len(changes) == 0 || !acts(next) || !s.interactive() {
		return nil
	}
	return s.confirm(ctx, confirmation{question: "Apply the new policy? [y/N] ",
		ifDeclined: "repeat the command with the flags that you want to keep"})
}

// restrictionsOf returns the settings of the automatic update policy p by flag name, with the documented defaults for
// omitted ones. Two such maps are compared to warn if a new policy is less strict.
func restrictionsOf(p api.FeedPolicy) map[string]string {
	if p.Mode != api.AutoDownload {
		p.MinAge = cmp.Or(p.MinAge, day)
	}
	flags := map[string]string{"window": p.Window, "only": cmp.Or(p.Only, "minor"), "min-age": screen.SpanText(p.MinAge),
		"bake-time": screen.SpanText(cmp.Or(p.BakeTime, limits.DefaultAutoBakeTime))}
	if p.Wariness != nil {
		flags["wariness"] = fmt.Sprint(*p.Wariness)
	}
	for _, setting := range strings.Split(" "+rollout.Flags(p.Rollout), " --")[1:] {
		flag, value, _ := strings.Cut(setting, " ")
		flags[flag] = cmp.Or(value, "true")
	}
	return flags
}

const day = 24 * time.Hour
