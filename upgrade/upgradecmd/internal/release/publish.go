package release

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/filekind"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/publish"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t Config) publish() *cobra.Command {
	cmd := cli.Leaf("publish DIR|FILES...|ARCHIVE --key FILE --to FOLDER", "Publish a release to a feed",
		`Write signed archives (one per platform and one for all) and then the signed
feed PRODUCT.feed to FOLDER, which any static host can serve. DIR is as for
"pack". A signed ARCHIVE from another tool is repacked, and keeps its
signatures. Publishing again has no effect.
A release that may strand servers needs confirmation: one that they would
reject, that lacks a key, platform or variant of the previous release, or whose
binary lacks a new signing key. A compressed binary cannot be examined.

--new creates the feed, with counters derived from versions unless --counter is
set. If servers have installed manually numbered archives, set --highest-counter
to the highest number used.`)
	t.addFeedFlags(cmd)
	f := cmd.Flags()
	f.Bool("new", false, "create a new feed in FOLDER")
	f.Uint64("highest-counter", 0, "with --new: the highest counter used so far")
	f.Uint64("counter", 0, "release counter, for a feed that does not derive counters from versions")
	f.String("version", "", "release version (default: from GoReleaser's dist)")
	f.String("notes-file", "", "release notes file (default: GoReleaser's changelog)")
	f.String("archive-url", "", "additional base URL of the archives, such as a GitHub release")
	addOffer(cmd, "stable, or beta for a pre-release")
	cmd.ValidArgsFunction = nil // the arguments are paths, so let the shell complete file names
	cmd.RunE = t.Run(runPublish)
	return cmd
}

// addFeedFlags adds the flags of every command that signs a feed.
func (t Config) addFeedFlags(cmd *cobra.Command) {
	t.addFolderFlags(cmd, "additional public key or key file that verifies the existing feed (repeatable)")
	cmd.Flags().StringArray("key", nil, "secret key file (repeatable)")
	cmd.Flags().String("expires", "", "feed expiry: 2027-02-01, 90d or 1y (default: the last period, initially 180d)")
	addPassword(cmd)
	addKeyEnv(cmd)
}

// addFolderFlags adds the flags that locate and verify a release feed in a local directory. pub is the help text of
// --pub.
func (t Config) addFolderFlags(cmd *cobra.Command, pub string) {
	cmd.Flags().String("to", "", "feed directory")
	cmd.Flags().String("product", t.Product, "product name")
	cmd.Flags().StringArray("pub", nil, pub)
}

// addOffer adds the --channel and --rollout flags. channel describes the default channel in the help.
func addOffer(cmd *cobra.Command, channel string) {
	cmd.Flags().String("channel", "", "release channel (default: "+channel+")")
	cmd.Flags().String("rollout", "", "spread automatic updates over this period, such as 48h or 3d")
}

// offerFlags validates and returns the values of --channel and --rollout.
func offerFlags(cmd *cobra.Command) (channel string, rollout time.Duration, err error) {
	channel = cli.FlagText(cmd, "channel")
	if channel != "" {
		if err := feed.CheckChannel(channel); err != nil {
			return "", 0, cli.Usagef("%v", err)
		}
	}

	rollout, err = cli.FlagSpan(cmd, "rollout")
	if rollout > feed.MaxRollout {
		err = cli.Usagef("--rollout is at most 90d")
	}
	return channel, max(rollout, 0), err
}

// folderConfig returns a release feed's local directory, product and trusted public keys, from --to, --product and
// --pub.
func folderConfig(s *Session) (c publish.Config, err error) {
	c.Dir = cli.FlagText(s.Cmd, "to")
	c.Product = cli.FlagText(s.Cmd, "product")
	switch {
	case c.Dir == "":
		return c, cli.Usagef("--to is required: the feed directory")
	case strings.Contains(c.Dir, "://"):
		return c, cli.Usagef("--to must be a local directory; upload it afterwards, the feed file last")
	case c.Product == "" || strings.ContainsAny(c.Product, `/\`):
		return c, cli.Usagef("--product is required and must not contain a slash")
	}

	for _, text := range cli.FlagList(s.Cmd, "pub") {
		key, err := archive.ReadPublicKey(text)
		if err != nil {
			return c, err
		}
		c.Trusted = append(c.Trusted, key)
	}
	return c, nil
}

// signingConfig returns the settings for changing and re-signing a release feed: its directory, its new expiry and the
// secret keys, all from the flags. It may prompt for a key's password.
func signingConfig(ctx context.Context, s *Session) (c publish.Config, err error) {
	if c, err = folderConfig(s); err != nil {
		return c, err
	}

	if text := cli.FlagText(s.Cmd, "expires"); text != "" {
		c.Expires, err = parseExpiry(text, time.Now())
		if err != nil {
			return c, err
		}
		if !c.Expires.After(time.Now()) {
			return c, cli.Usagef("--expires %s is in the past; servers would reject the feed", term.Clean(text))
		}
	}

	c.Confirm = func(hazards []string) error { return s.Confirm(ctx, hazards) }

	s.OnInterrupt("The feed is unchanged.")
	c.Keys, err = readKeys(ctx, s, cli.FlagList(s.Cmd, "key"))
	return c, err
}

// saveFeed writes the feed of folder, unless the author declines a hazard or has interrupted the command.
func saveFeed(ctx context.Context, s *Session, folder *publish.Folder) error {
	if err := folder.Confirm(); err != nil {
		return err
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}

	s.OnInterrupt("The feed may have been written. Repeat the command.")
	return folder.Save()
}

// A feedResult is the JSON output of a command that writes a feed.
type feedResult struct {
	File     string            `json:"file"`
	Serial   uint64            `json:"serial"`
	Expires  time.Time         `json:"expires"`
	Release  *feed.Release     `json:"release,omitempty"`
	Files    []string          `json:"files,omitempty"` // of the release
	LeftOut  []publish.LeftOut `json:"left_out,omitempty"`
	Notes    []string          `json:"notes,omitempty"`
	Warnings []string          `json:"warnings,omitempty"`
}

// A step is one labeled line of output.
type step struct{ word, text string }

// printFeed prints the completed steps and the state of the feed.
func (s *Session) printFeed(f *publish.Folder, r feedResult, steps ...step) {
	r.File = f.Path()
	r.Serial = f.Feed.Serial
	r.Expires = f.Feed.Expires
	r.Warnings = append(r.Warnings, f.Warnings...)
	r.Notes = append(r.Notes, f.Notes...)

	s.Result(r, func() []string { return feedText(s.View, r, len(f.Feed.Releases), steps) })
}

// feedText returns the output of a command that has written a feed with the given number of releases: the completed
// steps, the excluded files, notes, the state of the feed, and warnings.
func feedText(v term.View, r feedResult, releases int, steps []step) []string {
	for _, file := range r.LeftOut {
		steps = append(steps, step{word: "left out", text: file.Name + ", " + file.Why})
	}
	for _, note := range r.Notes {
		steps = append(steps, step{word: "note", text: note})
	}
	state := fmt.Sprintf("%s, %s, serial %d, expires %s",
		r.File, humanize.Count(releases, "release", "releases"), r.Serial, screen.ExpiryText(r.Expires))
	steps = append(steps, step{word: "feed", text: state})

	var lines []string
	for _, st := range steps {
		lines = append(lines, term.Wrap(v.Step(st.word, ""), "  ", term.Clean(st.text), v.Width)...)
	}
	for _, warning := range r.Warnings {
		lines = append(lines, term.Wrap(v.Yellow("warning: "), "  ", term.Clean(warning)+".", v.Width)...)
	}
	return lines
}

// runPublish implements the publish command, which packs and signs a release and adds it to the feed in a local
// directory. Releases are ordered by an increasing counter, which is derived from the version unless --counter is used.
func runPublish(ctx context.Context, s *Session, args []string) error {
	s.OnInterrupt("The feed is unchanged.")
	candidate, result, err := draft(ctx, s, args)
	if err != nil {
		return refusePack(err)
	}

	config, err := publishConfig(ctx, s, candidate.Manifest.Version, &result)
	if err != nil {
		return err
	}
	folder, err := publish.Open(ctx, config)
	if err != nil {
		return err
	}
	defer folder.Close()

	if needsChannel(folder, &candidate) {
		return cli.Usagef("%s may be a pre-release: "+
			"pass --channel beta, or --channel stable to offer it to every server",
			term.Clean(candidate.Manifest.Version))
	}

	s.Progress("packing and signing")
	candidate.Faults = result.Warnings
	result.Warnings = nil // the folder reports them
	published, changed, err := folder.Add(ctx, candidate)
	if err != nil {
		return refusePack(err)
	}
	if changed { // the release is new, or its notes or URLs have changed
		if err := saveFeed(ctx, s, folder); err != nil {
			return refusePack(err)
		}
	}

	result.Release = &published
	steps := shipSteps(result.Files, filekind.Of(result.Files, candidate.Servers))
	for _, file := range published.Archives {
		steps = append(steps, step{word: "archive", text: file.Path + ", " + term.SizeText(file.Size)})
	}
	text := fmt.Sprintf("%s in %s, counter %d", published.Version, channelsOf(published), published.Counter)
	if !changed {
		text += ", already published; the feed is not changed"
	}
	steps = append(steps, step{word: "published", text: text})
	s.printFeed(folder, result, steps...)
	return nil
}

// publishConfig returns the settings for publishing a release with the given version: those of signingConfig, and how
// a new feed numbers its releases. It may add a note to the command's output r.
func publishConfig(ctx context.Context, s *Session, releaseVersion string, r *feedResult) (publish.Config, error) {
	highest, err := highestCounter(s, r)
	if err != nil {
		return publish.Config{}, err
	}

	config, err := signingConfig(ctx, s)
	if err != nil {
		return config, err
	}
	config.New = cli.FlagBool(s.Cmd, "new")
	config.First = releaseVersion
	if !s.Cmd.Flags().Changed("counter") { // counters are derived from versions
		config.CounterBase = &highest
	}
	return config, nil
}

// highestCounter validates and returns --highest-counter, which applies to a new feed that derives its counters from
// versions. If such a feed lacks the flag, it adds a note to the command's output r.
func highestCounter(s *Session, r *feedResult) (uint64, error) {
	flags := s.Cmd.Flags()
	applies := cli.FlagBool(s.Cmd, "new") && !flags.Changed("counter")
	given := flags.Changed("highest-counter")
	highest, _ := flags.GetUint64("highest-counter")

	switch {
	case given && !applies:
		return 0, cli.Usagef("--highest-counter requires --new and cannot be combined with --counter")
	case highest > publish.MaxCounterBase:
		return 0, cli.Usagef("--highest-counter %d is too high to derive counters from versions; use --counter", highest)
	case applies && !given:
		r.Notes = append(r.Notes, "counters are derived from versions; if a server has installed a higher counter, "+
			"recreate the feed with --highest-counter")
	}
	return highest, nil
}

// needsChannel reports whether the author must choose the channel of d, because its version does not show whether it
// is a pre-release.
func needsChannel(folder *publish.Folder, d *publish.Draft) bool {
	v := d.Manifest.Version
	switch {
	case d.Channel != "":
		return false
	case folder.Feed.CounterBase != nil: // a feed that derives counters refuses these versions anyway
		return false
	case folder.Feed.Find(v) != nil: // already published
		return false
	}
	return !version.Final(v) && !version.Prerelease(v)
}

// channelsOf describes the channels that offer r.
func channelsOf(r feed.Release) string {
	text := strings.Join(r.Channels, " and ")
	switch {
	case r.Withdrawn != "":
		return text + ", but withdrawn"
	case r.Paused:
		return text + ", but paused"
	}
	return text
}
