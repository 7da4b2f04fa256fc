package release

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/upgrade/internal/download"
	"github.com/leaderlast/leaderlast/upgrade/internal/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/publish"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t Config) feed() *cobra.Command {
	cmd := cli.Leaf("feed", "Change a feed that publish has written, or copy it",
		`Change the feed in a folder, and sign it again. Copy it to its host afterwards.
Servers see the change at their next poll, within an hour.`)
	cmd.RunE = t.Run(func(_ context.Context, s *Session, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		return cli.Usagef("feed has no command %s", term.Quote(args[0]))
	})
	promote := t.feedEdit("promote", "Offer a release in another channel",
		`Offer VERSION in one more channel. Its roll-out begins anew, and so does its
age on the servers.`, promoteRelease)
	addOffer(promote, feed.Stable)
	pause := t.feedEdit("pause", "Stop offering a release for now",
		`No server fetches or starts VERSION from the feed until --undo. Those that run
it are not alerted.`, func(s *Session, r *feed.Release) (string, error) {
			r.Paused = !cli.FlagBool(s.Cmd, "undo")
			return isOrNot(r.Paused, "paused"), nil
		})
	withdraw := t.feedEdit("withdraw", "Take a bad release back",
		`No server fetches VERSION any more, and one that has staged it from the feed
removes it. Servers that run it raise an alert with the reason, and take the
next release without waiting for its roll-out. They do not go back.`, withdrawRelease)
	withdraw.Flags().String("reason", "", "what operators are told")
	require := t.feedEdit("require", "Let no server skip a release",
		`Servers install VERSION before any later release, for example because it
migrates the data or brings a new key.`, func(s *Session, r *feed.Release) (string, error) {
			r.Required = !cli.FlagBool(s.Cmd, "undo")
			r.Commit = r.Required && cli.FlagBool(s.Cmd, "commit")
			if r.Commit {
				return "is required, and has to be committed", nil
			}
			return isOrNot(r.Required, "required"), nil
		})
	require.Flags().Bool("commit", false, "the operator also has to commit it first")
	for _, c := range []*cobra.Command{pause, withdraw, require} {
		c.Flags().Bool("undo", false, "take that back")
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

// feedEdit returns the command that changes one release. edit says what that is now, after its version.
func (t Config) feedEdit(name, short, long string, edit func(*Session, *feed.Release) (string, error)) *cobra.Command {
	cmd := cli.Leaf(name+" VERSION --key FILE --to FOLDER", short, long)
	t.addFeedFlags(cmd)
	cmd.RunE = t.Run(func(ctx context.Context, s *Session, args []string) error {
		if len(args) != 1 {
			return cli.Usagef("give one VERSION")
		}
		return changeFeed(ctx, s, func(f *publish.Folder) (*feed.Release, string, error) {
			r, err := f.Release(args[0])
			if err != nil {
				return nil, "", err
			}
			text, err := edit(s, r)
			changed := *r
			return &changed, r.Version + " " + text, err
		})
	})
	return cmd
}

func changeFeed(ctx context.Context, s *Session, change func(*publish.Folder) (*feed.Release, string, error)) error {
	c, err := signingConfig(ctx, s)
	if err != nil {
		return err
	}
	f, err := publish.Open(ctx, c)
	if err != nil {
		return err
	}
	defer f.Close()
	r, text, err := change(f)
	if err == nil {
		err = f.Save()
	}
	if err == nil {
		s.printFeed(f, feedResult{Release: r}, step{word: "signed", text: text})
	}
	return err
}

func promoteRelease(s *Session, r *feed.Release) (string, error) {
	channel, rollout, err := offerFlags(s.Cmd)
	if channel = cmp.Or(channel, feed.Stable); !slices.Contains(r.Channels, channel) {
		r.Channels, r.Published, r.RolloutHours = append(r.Channels, channel), time.Now().UTC().Truncate(time.Second), 0
	}
	if s.Cmd.Flags().Changed("rollout") {
		r.RolloutHours = rollout.Hours()
	}
	return "is in " + channelsOf(*r), err
}

func withdrawRelease(s *Session, r *feed.Release) (string, error) {
	r.Withdrawn = strings.TrimSpace(cli.FlagText(s.Cmd, "reason"))
	switch undo := cli.FlagBool(s.Cmd, "undo"); {
	case undo == (r.Withdrawn != ""):
		return "", cli.Usagef("give either --reason, which operators are told, or --undo")
	case len(r.Withdrawn) > 500:
		return "", cli.Usagef("--reason has more than 500 bytes")
	case r.Required && !undo:
		return "is withdrawn, so servers may skip it now: require the release that takes its place", nil
	}
	return isOrNot(r.Withdrawn != "", "withdrawn"), nil
}

func (t Config) feedRenew() *cobra.Command {
	cmd := cli.Leaf("renew --key FILE --to FOLDER", "Sign a feed again, before it expires",
		`Give the feed a new expiry, as every other change does too. Servers install
nothing from a feed that has expired. It is signed by the keys that are given.`)
	t.addFeedFlags(cmd)
	cmd.RunE = t.Run(func(ctx context.Context, s *Session, args []string) error {
		if len(args) > 0 {
			return cli.Usagef("renew takes no words")
		}
		return changeFeed(ctx, s, func(*publish.Folder) (*feed.Release, string, error) { return nil, "renewed", nil })
	})
	return cmd
}

func (t Config) feedMirror() *cobra.Command {
	cmd := cli.Leaf("mirror SOURCE --pub KEY --to FOLDER", "Copy a feed and its archives into a folder",
		`Fetch the feed at SOURCE, a URL or a directory, and the archives that FOLDER
lacks, except withdrawn ones. Serve that folder, or carry it over an air gap.
It needs no secret key. With --token-file that token is sent to SOURCE.`)
	t.addFolderFlags(cmd, "public key, or its file, that has signed the feed; may be repeated")
	cmd.RunE = t.Run(func(ctx context.Context, s *Session, args []string) error {
		c, err := folderConfig(s)
		if err != nil {
			return err
		}
		if len(args) != 1 || len(c.Trusted) == 0 {
			return cli.Usagef("give one SOURCE, and --pub with the key that has signed its feed")
		}
		source, err := download.Open(args[0], c.Product, download.Options{TokenFile: cli.FlagText(s.Cmd, "token-file")})
		if err != nil {
			return cli.Usagef("%v", err)
		}
		s.OnInterrupt("The feed there is as it was. The same command goes on where this one has stopped.")
		var steps []step
		f, err := publish.Mirror(ctx, source, c, func(path string) {
			s.Progress("fetching " + path)
			steps = append(steps, step{word: "fetched", text: path})
		})
		if err == nil {
			s.printFeed(f, feedResult{}, steps...)
		}
		return err
	})
	return cmd
}
