package release

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/download"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/publish"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t Config) feed() *cobra.Command {
	cmd := cli.Leaf("feed", "Edit or mirror a published feed",
		`Edit and re-sign a feed in a local directory, then upload it to the feed host
yourself. Servers see the change at their next poll, within an hour, if the host
serves the feed with "Cache-Control: no-cache".`)
	cmd.RunE = t.Run(func(_ context.Context, s *Session, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		return cli.Usagef("unknown feed command %s", term.Quote(args[0]))
	})

	promote := t.feedEdit("promote", "Add a release to another channel",
		`Add VERSION to a channel. This restarts its phased rollout and its minimum age.`, promoteRelease)
	addOffer(promote, feed.Stable)

	pause := t.feedEdit("pause", "Temporarily stop offering a release",
		`Servers do not download or start VERSION from the feed until --undo. Servers
that already run it raise no alert.`, pauseRelease)

	withdraw := t.feedEdit("withdraw", "Withdraw a faulty release",
		`Servers stop downloading VERSION and remove it if they staged it from the feed.
Servers that run it raise an alert and do not roll back; they accept the next
release without waiting for its phased rollout.`, withdrawRelease)
	withdraw.Flags().String("reason", "", "reason shown to operators")

	require := t.feedEdit("require", "Prevent servers from skipping a release",
		`Servers install VERSION before any later release, for example because it
migrates the data or introduces a new key.`, requireRelease)
	require.Flags().Bool("commit", false, "also require a commit of this release before later ones")

	for _, c := range []*cobra.Command{pause, withdraw, require} {
		c.Flags().Bool("undo", false, "undo the effect of this command")
	}
	cmd.AddCommand(promote, pause, withdraw, require, t.feedRenew(), t.feedMirror())
	return cmd
}

func isOrNot(is bool, what string) string {
	if is {
		return "is " + what
	}
	return "is not " + what
}

// A releaseEdit changes a release in a feed, and returns a description of its new state.
type releaseEdit func(*Session, *feed.Release) (string, error)

// feedEdit returns a subcommand that applies edit to one release in a published feed, and re-signs the feed.
func (t Config) feedEdit(name, short, long string, edit releaseEdit) *cobra.Command {
	cmd := cli.Leaf(name+" VERSION --key FILE --to FOLDER", short, long)
	t.addFeedFlags(cmd)
	cmd.RunE = t.Run(func(ctx context.Context, s *Session, args []string) error {
		if len(args) != 1 {
			return cli.Usagef("specify one VERSION")
		}
		return editRelease(ctx, s, args[0], edit)
	})
	return cmd
}

// editRelease applies edit to the release with the given version in the feed that the flags select.
func editRelease(ctx context.Context, s *Session, version string, edit releaseEdit) error {
	return changeFeed(ctx, s, func(folder *publish.Folder) (*feed.Release, string, error) {
		release, err := folder.Release(version)
		if err != nil {
			return nil, "", err
		}

		channelsBefore := len(release.Channels)
		state, err := edit(s, release)
		if len(release.Channels) > channelsBefore {
			// Warn if the release lacks platforms or signing keys that earlier releases had.
			folder.Compare(*release, publish.Draft{})
		}

		edited := *release
		return &edited, release.Version + " " + state, err
	})
}

// changeFeed opens the feed that the flags select, applies change, signs and saves the feed, and prints the result.
// change returns the affected release, and a description of the change for the output.
func changeFeed(ctx context.Context, s *Session, change func(*publish.Folder) (*feed.Release, string, error)) error {
	config, err := signingConfig(ctx, s)
	if err != nil {
		return err
	}
	folder, err := publish.Open(ctx, config)
	if err != nil {
		return err
	}
	defer folder.Close()

	release, text, err := change(folder)
	if err != nil {
		return err
	}
	if err := saveFeed(ctx, s, folder); err != nil {
		return err
	}

	s.printFeed(folder, feedResult{Release: release}, step{word: "signed", text: text})
	return nil
}

// promoteRelease adds r to the channel that the flags select, and returns a description of its new state.
func promoteRelease(s *Session, r *feed.Release) (string, error) {
	channel, rollout, err := offerFlags(s.Cmd)
	if channel == "" {
		channel = feed.Stable
	}

	if !slices.Contains(r.Channels, channel) {
		// The minimum age and the phased rollout start again.
		r.Channels = append(r.Channels, channel)
		r.Published = time.Now().UTC().Truncate(time.Second)
		r.RolloutHours = 0
	}
	if s.Cmd.Flags().Changed("rollout") {
		r.RolloutHours = rollout.Hours()
	}
	return "is in " + channelsOf(*r), err
}

// pauseRelease marks r as paused, or clears that mark with --undo. It returns a description of the new state.
func pauseRelease(s *Session, r *feed.Release) (string, error) {
	r.Paused = !cli.FlagBool(s.Cmd, "undo")
	return isOrNot(r.Paused, "paused"), nil
}

// requireRelease marks r as required, or clears that mark with --undo. It returns a description of the new state.
func requireRelease(s *Session, r *feed.Release) (string, error) {
	r.Required = !cli.FlagBool(s.Cmd, "undo")
	r.Commit = r.Required && cli.FlagBool(s.Cmd, "commit")
	if r.Commit {
		return "is required and must be committed", nil
	}
	return isOrNot(r.Required, "required"), nil
}

// withdrawRelease marks r as withdrawn, or clears that mark with --undo. It returns a description of the new state.
func withdrawRelease(s *Session, r *feed.Release) (string, error) {
	r.Withdrawn = strings.TrimSpace(plaintext.StripEscapes(cli.FlagText(s.Cmd, "reason")))
	hasReason := r.Withdrawn != ""
	undo := cli.FlagBool(s.Cmd, "undo")

	switch {
	case hasReason == undo: // both or neither
		return "", cli.Usagef("specify either --reason or --undo")
	case len(r.Withdrawn) > 500:
		return "", cli.Usagef("--reason is longer than 500 bytes")
	case r.Required && !undo:
		return "is withdrawn, so servers may skip it now: mark its replacement as required", nil
	}
	return isOrNot(hasReason, "withdrawn"), nil
}

func (t Config) feedRenew() *cobra.Command {
	cmd := cli.Leaf("renew --key FILE --to FOLDER", "Extend the expiry of a feed",
		`Re-sign the feed with the given keys and a new expiry, as every other change
also does. Servers install nothing from an expired feed.`)
	t.addFeedFlags(cmd)
	cmd.RunE = t.Run(func(ctx context.Context, s *Session, args []string) error {
		if len(args) > 0 {
			return cli.Usagef("renew takes no arguments")
		}
		return changeFeed(ctx, s, func(*publish.Folder) (*feed.Release, string, error) { return nil, "renewed", nil })
	})
	return cmd
}

func (t Config) feedMirror() *cobra.Command {
	cmd := cli.Leaf("mirror SOURCE --pub KEY --to FOLDER", "Copy a feed and its archives to a directory",
		`Copy the feed at SOURCE (a URL or directory) and any missing archives, except
withdrawn ones, to FOLDER, for example for an air-gapped site. No secret key is
required. The token from --token-file is sent to SOURCE.`)
	t.addFolderFlags(cmd, "public key or key file that verifies the feed (repeatable)")
	cmd.RunE = t.Run(runMirror)
	return cmd
}

// runMirror implements the feed mirror command, which copies a feed and its archives to a local directory.
func runMirror(ctx context.Context, s *Session, args []string) error {
	config, err := folderConfig(s)
	if err != nil {
		return err
	}
	if len(args) != 1 || len(config.Trusted) == 0 {
		return cli.Usagef("specify one SOURCE, and --pub with the key that signed its feed")
	}

	options := download.Options{TokenFile: cli.FlagText(s.Cmd, "token-file")}
	source, err := download.Open(args[0], config.Product, options)
	if err != nil {
		return cli.Usagef("%v", err)
	}

	s.OnInterrupt("The mirrored feed is unchanged. Repeat the command to resume.")
	folder, err := publish.Mirror(ctx, source, config, func(path string) { s.Progress("fetching " + path) })
	if err != nil {
		return err
	}

	var steps []step
	for _, path := range folder.Fetched {
		steps = append(steps, step{word: "fetched", text: path})
	}
	s.printFeed(folder, feedResult{}, steps...)
	return nil
}
