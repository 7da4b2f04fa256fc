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
	cmd.RunE = t.verb(jsonDocument, runAvailable)
	return cmd
}

// runAvailable implements the available command, which has the server read its feed, and lists the newer releases.
func runAvailable(ctx context.Context, s *session, args []string) error {
	c, err := s.connectNoArgs(ctx, args, "available takes no arguments")
	if err != nil {
		return err
	}

	s.reporter.Doing("reading the feed")
	feed, err := c.Available(ctx)
	if err != nil {
		return err
	}

	s.document(feed, func() []string { return screen.AvailableText(s.outView(0), feed) })
	if feed.Problem != nil {
		refusal := situation.RefuseFeed(feed.Problem)
		return &ExitError{Code: codeOfRefusal(refusal), Err: refusal}
	}
	return nil
}

func (t *tree) latest() *cobra.Command {
	cmd := leaf("latest", "Upgrade to the newest release in the feed",
		`Download the newest release, then check, start and watch the upgrade. Phased
rollouts, the minimum age and the maintenance window are ignored. A release that
was rolled back here requires --version. Exits 0 if nothing is newer.`)
	cmd.Flags().String("version", "", "install this version instead of the newest")
	addAll(cmd)
	cmd.RunE = t.verb(jsonLines, runLatest)
	return cmd
}

// runLatest implements the latest command. It has the servers download a release from the feed, and then checks, starts
// and watches the upgrade to it.
func runLatest(ctx context.Context, s *session, args []string) error {
	c, _, err := s.begin(ctx, args, "latest takes no arguments; to name a release: --version VERSION")
	if err != nil {
		return err
	}

	// Have the server begin the download.
	s.onInterrupt("A download may continue; nothing is started.", "Check:  "+s.tree.hint(s.cmd, "status"))
	s.reporter.Doing("reading the feed")
	version := flagText(s.cmd, "version")
	download, err := c.Fetch(ctx, api.FetchOptions{
		Version:     version,
		Skip:        s.runOptions.Skip,
		Forget:      s.runOptions.Forget,
		FetchByWave: s.runOptions.Rollout.FetchByWave,
	})
	if refusal := asRefusal(err); refusal != nil && refusal.Reason == reasons.UpToDate && version == "" {
		// That nothing is newer is a success, unless the operator has named a version.
		s.done("current", term.Clean(refusal.Message), nil)
		return nil
	}
	if err != nil {
		return s.explainAlreadyStaged(ctx, c, err)
	}
	if download.Warning != "" {
		s.warn(term.Clean(download.Warning))
	}

	return s.upgradeToDownload(ctx, c, download)
}

// upgradeToDownload waits until the servers have staged download, and then checks, starts and watches the upgrade.
func (s *session) upgradeToDownload(ctx context.Context, c client, download api.FeedDownload) error {
	s.onInterrupt("The download continues, and is staged; nothing is started.",
		"Continue:  "+s.tree.hint(s.cmd, "latest"))
	now, err := s.awaitDownload(ctx, c, download)
	if err != nil {
		return err
	}
	release := term.Clean(download.Version)

	// If another caller has already started the upgrade, only watch it.
	if now.Status != string(tracking.Staged) {
		if err := s.checkRunning(&now); err != nil {
			return err
		}
		s.warnBegun(&now)
		s.done("running", "run "+term.ShortRun(now.Run.ID)+" of "+release+" has already started", nil)
		return (&watch{s: s, c: c, last: now}).toEnd(ctx)
	}

	s.done("staged", release+" from the feed, "+term.SizeText(download.Size)+"; signature and digest checked",
		map[string]any{"run": now.Run.ID, "digest": download.Digest, "version": download.Version})
	if err := s.checkFirst(ctx, c, nil); err != nil {
		return err
	}
	return s.startAndWatch(ctx, c)
}

// downloadPoll is how often the status is read during a download, whose progress does not change the record.
const downloadPoll = time.Second / 2

// awaitDownload shows the progress of wanted, a download from the feed, and returns the status once its archive is
// staged.
func (s *session) awaitDownload(ctx context.Context, c client, wanted api.FeedDownload) (api.Status, error) {
	follower := downloadFollower{s: s, wanted: wanted, namedRun: wanted.Run != ""}
	for {
		now, err := c.Status(ctx)
		if err != nil {
			return now, err
		}
		if done, err := follower.observe(&now); done || err != nil {
			return now, err
		}
		if err := wait.For(ctx, downloadPoll); err != nil {
			return now, err
		}
	}
}

// A downloadFollower tracks a download from the feed through successive statuses.
type downloadFollower struct {
	s        *session
	wanted   api.FeedDownload
	namedRun bool   // the previous report of the download has named its run
	shown    string // the progress text on display
}

// observe reports whether the wait for the download is over in now, and otherwise shows its progress. It returns an
// error if the download has failed or was superseded.
func (f *downloadFollower) observe(now *api.Status) (done bool, err error) {
	// An idle status may still describe a run that was removed, which does not count.
	runHasArchive := now.Run != nil && now.Run.Archive == f.wanted.Digest && !situation.Idle(*now)

	// The wait is over once the wanted archive is staged, or its upgrade has started.
	stagedOrStarted := now.Status == string(tracking.Staged) || now.Status == string(tracking.Working)
	if runHasArchive && stagedOrStarted {
		return true, nil
	}

	// Otherwise, judge by the download that the servers report.
	if now.Feed == nil || now.Feed.Download == nil {
		return false, nil
	}

	current := now.Feed.Download
	switch {
	case current.Digest != f.wanted.Digest:
		return false, downloadSuperseded(f.wanted.Version)
	case current.Failed != nil:
		return false, situation.RefuseFeed(current.Failed)
	case runHasArchive && current.Run == now.Run.ID:
		// The download has succeeded and produced this run, so the wait is over even if the run has ended since.
		return true, nil
	}
	return false, f.noteUnfinished(current)
}

// noteUnfinished shows the progress of current, a download whose run is not in the status. It returns an error if that
// run has been removed.
func (f *downloadFollower) noteUnfinished(current *api.FeedDownload) error {
	// The download may name its run before the rest of the status shows that run, but not twice in a row.
	if current.Run != "" && f.namedRun {
		return downloadSuperseded(f.wanted.Version)
	}
	f.namedRun = current.Run != ""

	if text := downloadProgress(current); text != f.shown {
		f.shown = text
		f.s.reporter.Doing(text)
	}
	return nil
}

// downloadSuperseded returns the refusal for a download of version that another caller has undone or replaced.
func downloadSuperseded(version string) error {
	return &api.Refusal{
		Kind:    api.Conflict,
		Reason:  reasons.Downloading,
		Message: "somebody has removed " + version + ", or asked for another release",
		Remedy:  "check the status",
	}
}

// downloadProgress describes how much of download has arrived.
func downloadProgress(download *api.FeedDownload) string {
	// Round to tenths, because each new text becomes a line if there is no terminal.
	tenths := download.Received * 10 / max(download.Size, 1)
	received := tenths * download.Size / 10
	return term.Clean(download.Member+" downloads "+download.Version) + ", " + term.SizeOf(received, download.Size)
}
