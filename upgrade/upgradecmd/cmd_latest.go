package upgradecmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) available() *cobra.Command {
	cmd := leaf("available", "List newer releases in the feed",
		`Refresh the feed and list newer releases with their notes, and why and until
when each is held back. Exits 0 whether or not there is a newer release, 3 if
the feed is unusable, and 6 if it is untrusted or expired.`)
	cmd.RunE = t.verb(false, func(ctx context.Context, s *session, args []string) error {
		c, err := s.connectNoArgs(ctx, args, "available takes no arguments")
		if err != nil {
			return err
		}
		s.reporter.Doing("reading the feed")
		f, err := c.Available(ctx)
		if err != nil {
			return err
		}
		s.document(f, func() []string { return screen.AvailableText(s.outView(0), f) })
		if f.Problem != nil {
			no := api.RefuseFeed(f.Problem)
			return &ExitError{Code: codeOfRefusal(no), Err: no}
		}
		return nil
	})
	return cmd
}

func (t *tree) latest() *cobra.Command {
	cmd := leaf("latest", "Upgrade to the newest release in the feed",
		`Download the newest release, then check, start and watch the upgrade. Phased
rollouts, the minimum age and the maintenance window are ignored. A release that
was rolled back here requires --version. Exits 0 if nothing is newer.`)
	cmd.Flags().String("version", "", "install this version instead of the newest")
	addAll(cmd)
	cmd.RunE = t.verb(true, runLatest)
	return cmd
}

// runLatest implements the latest command. It has the servers download a release from the feed, and then checks, starts
// and watches the upgrade to it.
func runLatest(ctx context.Context, s *session, args []string) error {
	c, _, err := s.begin(ctx, args, "latest takes no arguments; to name a release: --version VERSION")
	if err != nil {
		return err
	}
	s.onInterrupt("A download may continue; nothing is started.", "Check:  "+s.tree.hint(s.cmd, "status"))
	s.reporter.Doing("reading the feed")
	version := flagText(s.cmd, "version")
	d, err := c.Fetch(ctx, api.FetchOptions{Version: version, Skip: s.runOptions.Skip, Forget: s.runOptions.Forget,
		FetchByWave: s.runOptions.Rollout.FetchByWave})
	if no := asRefusal(err); no != nil && no.Reason == reasons.UpToDate && version == "" {
		s.done("current", term.Clean(no.Message), nil)
		return nil
	}
	if err != nil {
		return s.explainAlreadyStaged(ctx, c, err)
	}
	if d.Warning != "" {
		s.warn(term.Clean(d.Warning))
	}
	s.onInterrupt("The download continues, and is staged; nothing is started.", "Continue:  "+s.tree.hint(s.cmd, "latest"))
	now, err := s.awaitDownload(ctx, c, d)
	if err != nil {
		return err
	}
	if now.Status != string(tracking.Staged) { // another caller has already started it
		if err := s.checkRunning(&now); err != nil {
			return err
		}
		s.warnBegun(&now)
		s.done("running", "run "+term.ShortRun(now.Run.ID)+" of "+term.Clean(d.Version)+" has already started", nil)
		return (&watch{s: s, c: c, last: now}).toEnd(ctx)
	}
	s.done("staged", term.Clean(d.Version)+" from the feed, "+term.SizeText(d.Size)+"; signature and digest checked",
		map[string]any{"run": now.Run.ID, "digest": d.Digest, "version": d.Version})
	if err := s.checkFirst(ctx, c, nil); err != nil {
		return err
	}
	return s.startAndWatch(ctx, c)
}

// downloadPoll is how often the status is read during a download, whose progress does not change the record.
const downloadPoll = time.Second / 2

// awaitDownload shows the progress of the download d, and returns the status once its archive is staged.
func (s *session) awaitDownload(ctx context.Context, c client, d api.FeedDownload) (api.Status, error) {
	for shown := ""; ; {
		now, err := c.Status(ctx)
		if err != nil {
			return now, err
		}
		ours := now.Run != nil && now.Run.Archive == d.Digest && !situation.Idle(now)
		if ours && (now.Status == string(tracking.Staged) || now.Status == string(tracking.Working)) {
			return now, nil
		}
		text := shown
		if now.Feed != nil && now.Feed.Download != nil {
			switch on := now.Feed.Download; {
			case on.Digest == d.Digest && on.Failed != nil:
				return now, api.RefuseFeed(on.Failed)
			case on.Digest == d.Digest && ours && on.Run == now.Run.ID:
				return now, nil
			case on.Digest != d.Digest || on.Run != "" && d.Run != "":
				return now, &api.Refusal{Kind: api.Conflict, Reason: reasons.Downloading, Remedy: "check the status",
					Message: "somebody has removed " + d.Version + ", or asked for another release"}
			default:
				d.Run = on.Run // the rest of the status may not show that run yet
				// Round to tenths, because each new text becomes a line if there is no terminal.
				text = term.Clean(on.Member+" downloads "+on.Version) + ", " + term.SizeOf(on.Received*10/max(on.Size, 1)*on.Size/10, on.Size)
			}
		}
		if text != shown {
			shown = text
			s.reporter.Doing(text)
		}
		if err := wait.For(ctx, downloadPoll); err != nil {
			return now, err
		}
	}
}
