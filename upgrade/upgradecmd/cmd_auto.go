package upgradecmd

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) auto() *cobra.Command {
	cmd := leaf("auto [off|notify|download|install]", "Say what the cluster does by itself with its feed",
		`Set the policy of the whole cluster, or show it. Flags that are left out get
their defaults.

  off       the feed is read only when a person asks; a download is ended
  notify    status, metrics and the webhook tell of new releases (the default)
  download  the newest release that the flags allow is staged
  install   and started in the window, at most once a day, with a bake time

Nothing is installed by itself that is older, was put back or rolled back, fails
a check, or belongs to a package manager or a container image. Nothing is
committed by itself. "status" says why nothing happens, and until when.`)
	f := cmd.Flags()
	f.String("window", "", "when a run may begin: 'Sat,Sun 02:00 2h Europe/Berlin'; at any time if not given")
	f.String("min-age", "", "how long the cluster must have known a release, such as 3d or 0; for install 24h if not given")
	f.String("only", "", "largest step: patch, minor or major; minor if not given, and patch below version 1")
	f.String("channel", "", "channel to follow besides stable, such as beta")
	f.Float64("wariness", 0, "place in a phased roll-out, from 0 (first) to 1 (last); another for each release if not given")
	f.String("bake-time", "", "how long a new version is watched after its run; 1h if neither this nor the server says")
	addRollout(cmd)
	_ = cmd.RegisterFlagCompletionFunc("only", fixed("patch", "minor", "major"))
	cmd.ValidArgsFunction = fixed(api.AutoOff, api.AutoNotify, api.AutoDownload, api.AutoInstall)
	cmd.RunE = t.verb(false, runAuto)
	return cmd
}

func runAuto(ctx context.Context, s *session, args []string) error {
	p, err := policyFlags(s.cmd)
	switch {
	case err != nil:
		return err
	case len(args) > 1, len(args) == 0 && p != api.FeedPolicy{}:
		return usagef("give one of off, notify, download and install; a window has to stand in quotes")
	}
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	if len(args) == 1 {
		p.Mode = args[0]
		s.ifLeft("Whether the policy was set is not known.", "Look:  "+s.tree.hint(s.cmd, "auto"))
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
		return &api.Refusal{Kind: api.Unsupported, Reason: reasons.NoFeed, Message: "this server follows no feed",
			Remedy: "start it with the URL or directory of one"}
	}
	s.reporter.doing("")
	s.document(now.Feed, func() []string { return feedLines(s.outView(0), now.Feed) })
	return nil
}

func policyFlags(cmd *cobra.Command) (p api.FeedPolicy, err error) {
	p.Window, p.Only, p.Channel = flagText(cmd, "window"), flagText(cmd, "only"), flagText(cmd, "channel")
	if wariness, _ := cmd.Flags().GetFloat64("wariness"); cmd.Flags().Changed("wariness") {
		if p.Wariness = &wariness; !(wariness >= 0 && wariness <= 1) {
			return p, usagef("--wariness is from 0 to 1")
		}
	}
	if p.MinAge, err = flagSpan(cmd, "min-age"); err == nil {
		p.BakeTime, err = flagSpan(cmd, "bake-time")
	}
	p.Rollout = flagRollout(cmd)
	return p, cmp.Or(err, checkRollout(cmd))
}
