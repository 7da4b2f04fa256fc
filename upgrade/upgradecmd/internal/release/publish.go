package release

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/internal/download"
	"github.com/leaderlast/leaderlast/upgrade/internal/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/publish"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t Config) publish() *cobra.Command {
	cmd := cli.Leaf("publish DIR|FILES...|ARCHIVE --key FILE --to FOLDER", "Add a release to a feed that servers follow",
		`Write a signed archive for each platform and one for all into FOLDER, and last
the signed feed PRODUCT.feed. Any static host can serve that folder. DIR is the
dist of GoReleaser, which has version and notes, or a directory as for pack. An
ARCHIVE that is signed already is published as it is.

--new begins a feed. Its counters follow from the versions, unless --counter is
given then. If servers have installed archives with counters of your own, name
the highest with --highest-counter. To publish the same release again is fine.`)
	t.addFeedFlags(cmd)
	f := cmd.Flags()
	f.Bool("new", false, "begin the feed; there is none in FOLDER")
	f.Uint64("highest-counter", 0, "with --new: the highest counter that you have used before")
	f.Uint64("counter", 0, "of this release, in a feed whose counters do not follow from the versions")
	f.String("version", "", "version of the release, unless DIR is that of GoReleaser")
	f.String("notes-file", "", "text that operators are shown; the changelog of GoReleaser if not given")
	f.String("archive-url", "", "URL of a folder that has the archives too, such as the assets of a GitHub release")
	addOffer(cmd, "stable, or beta for a pre-release")
	cmd.ValidArgsFunction = nil
	cmd.RunE = t.Run(runPublish)
	return cmd
}

// addFeedFlags adds those of every command that signs a feed.
func (t Config) addFeedFlags(cmd *cobra.Command) {
	t.addFolderFlags(cmd, "public key, or its file, that may have signed the feed in place of --key; may be repeated")
	cmd.Flags().StringArray("key", nil, "file of a key that signs; may be repeated")
	cmd.Flags().String("expires", "", "when the feed expires: 2027-02-01, or 90d from now; as long as last time, at first 180d")
	addPassword(cmd)
	addKeyEnv(cmd)
}

func (t Config) addFolderFlags(cmd *cobra.Command, pub string) {
	cmd.Flags().String("to", "", "folder of the feed")
	cmd.Flags().String("product", t.Product, "product that the feed is for")
	cmd.Flags().StringArray("pub", nil, pub)
}

func addOffer(cmd *cobra.Command, channel string) {
	cmd.Flags().String("channel", "", "channel that offers it; "+channel+" if not given")
	cmd.Flags().String("rollout", "", "time over which automatic upgrades are spread, such as 48h or 3d")
}

// offerFlags reads those of addOffer.
func offerFlags(cmd *cobra.Command) (channel string, rollout time.Duration, err error) {
	if channel = cli.FlagText(cmd, "channel"); channel != "" {
		if err := feed.CheckChannel(channel); err != nil {
			return "", 0, cli.Usagef("%v", err)
		}
	}
	if rollout, err = cli.FlagSpan(cmd, "rollout"); rollout > feed.MaxRollout {
		err = cli.Usagef("--rollout is at most 90d")
	}
	return channel, max(rollout, 0), err
}

// folderConfig reads the flags of addFolderFlags.
func folderConfig(s *Session) (c publish.Config, err error) {
	c.Dir, c.Product = cli.FlagText(s.Cmd, "to"), cli.FlagText(s.Cmd, "product")
	switch {
	case c.Dir == "":
		return c, cli.Usagef("--to is needed: the folder of the feed")
	case strings.Contains(c.Dir, "://"):
		return c, cli.Usagef("--to is a folder on this machine; copy that to its host afterwards, the feed last")
	case c.Product == "" || strings.ContainsAny(c.Product, `/\`):
		return c, cli.Usagef("--product is needed, and has no slash in it")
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

// signingConfig reads the flags of addFeedFlags, and the keys.
func signingConfig(ctx context.Context, s *Session) (c publish.Config, err error) {
	if c, err = folderConfig(s); err != nil {
		return c, err
	}
	if text := cli.FlagText(s.Cmd, "expires"); text != "" {
		if c.Expires, err = parseExpiry(text, time.Now()); err != nil {
			return c, err
		}
		if !c.Expires.After(time.Now()) {
			return c, cli.Usagef("--expires %s is over: no server would install from the feed", term.Clean(text))
		}
	}
	s.OnInterrupt("The feed is as it was.")
	c.Keys, err = readKeys(ctx, s, cli.FlagList(s.Cmd, "key"))
	return c, err
}

// A feedResult is what a command has made of a feed.
type feedResult struct {
	File     string        `json:"file"`
	Serial   uint64        `json:"serial"`
	Expires  time.Time     `json:"expires"`
	Release  *feed.Release `json:"release,omitempty"`
	LeftOut  []leftOut     `json:"left_out,omitempty"`
	Notes    []string      `json:"notes,omitempty"`
	Warnings []string      `json:"warnings,omitempty"`
}

// A step is one labeled line of output.
type step struct{ word, text string }

// printFeed says what was done, in steps, and how the feed stands.
func (s *Session) printFeed(f *publish.Folder, r feedResult, steps ...step) {
	r.File, r.Serial, r.Expires, r.Warnings = f.Path(), f.Feed.Serial, f.Feed.Expires, append(r.Warnings, f.Warnings...)
	s.Result(r, func() (lines []string) {
		v := s.View
		for _, l := range r.LeftOut {
			steps = append(steps, step{word: "left out", text: l.Name + ", " + l.Why})
		}
		for _, note := range r.Notes {
			steps = append(steps, step{word: "note", text: note})
		}
		steps = append(steps, step{word: "feed", text: fmt.Sprintf("%s, %s, serial %d, expires %s",
			r.File, humanize.Count(len(f.Feed.Releases), "release", "releases"), r.Serial, s.ExpiryText(r.Expires))})
		for _, st := range steps {
			lines = append(lines, term.Wrap(v.Step(st.word, ""), "  ", term.Clean(st.text), v.Width)...)
		}
		for _, text := range r.Warnings {
			lines = append(lines, term.Wrap(v.Yellow("warning: "), "  ", term.Clean(text)+".", v.Width)...)
		}
		return lines
	})
}

func runPublish(ctx context.Context, s *Session, args []string) error {
	s.OnInterrupt("The feed is as it was.")
	d, r, err := draft(ctx, s, args)
	if err != nil {
		return refusePack(err)
	}
	highest, _ := s.Cmd.Flags().GetUint64("highest-counter")
	begins, ownCounters := cli.FlagBool(s.Cmd, "new"), s.Cmd.Flags().Changed("counter")
	switch given := s.Cmd.Flags().Changed("highest-counter"); {
	case given && (!begins || ownCounters):
		return cli.Usagef("--highest-counter goes with --new, and not with --counter")
	case highest > publish.MaxCounterBase:
		return cli.Usagef("above --highest-counter %d there is no room for counters that follow from versions: give each with --counter", highest)
	case begins && !given && !ownCounters:
		r.Notes = append(r.Notes, "counters follow from the versions; if a server has installed a higher one of your own, "+
			"begin again with --highest-counter")
	}
	c, err := signingConfig(ctx, s)
	if err != nil {
		return err
	}
	if c.New = begins; !ownCounters {
		c.CounterBase = &highest
	}
	f, err := publish.Open(ctx, c)
	if err != nil {
		return err
	}
	defer f.Close()
	s.Progress("packing and signing")
	release, changed, err := f.Add(ctx, d)
	if err == nil && changed {
		err = cmp.Or(context.Cause(ctx), f.Save())
	}
	if err != nil {
		return refusePack(err)
	}
	var steps []step
	for _, a := range release.Archives {
		steps = append(steps, step{word: "archive", text: a.Path + ", " + term.SizeText(a.Size)})
	}
	text := fmt.Sprintf("%s in %s, counter %d", release.Version, channelsOf(release), release.Counter)
	if r.Release = &release; !changed {
		text += ", as it was before; the feed is not changed"
	}
	s.printFeed(f, r, append(steps, step{word: "published", text: text})...)
	return nil
}

// channelsOf says where r is offered.
func channelsOf(r feed.Release) string {
	switch text := strings.Join(r.Channels, " and "); {
	case r.Withdrawn != "":
		return text + ", but withdrawn"
	case r.Paused:
		return text + ", but paused"
	default:
		return text
	}
}

// draft finds out what is to be published.
func draft(ctx context.Context, s *Session, args []string) (d publish.Draft, r feedResult, err error) {
	if len(args) == 0 {
		return d, r, cli.Usagef("give the dist of GoReleaser, or the directory that holds bin/<os>/<arch>/<name>")
	}
	if d.Channel, d.Rollout, err = offerFlags(s.Cmd); err != nil {
		return d, r, err
	}
	if d.ArchiveURL = cli.FlagText(s.Cmd, "archive-url"); d.ArchiveURL != "" &&
		(!download.IsURL(d.ArchiveURL) || strings.ContainsAny(d.ArchiveURL, "?#@")) {
		return d, r, cli.Usagef("--archive-url is the https URL of a folder, without a query or a password")
	}
	m := &d.Manifest
	m.Product, m.Version = cli.FlagText(s.Cmd, "product"), cli.FlagText(s.Cmd, "version")
	m.Counter, _ = s.Cmd.Flags().GetUint64("counter")
	if len(args) == 1 && isPacked(args[0]) {
		err = draftPacked(ctx, s, &d, args[0])
	} else {
		err = draftFiles(ctx, s, &d, &r, args)
	}
	if file := cli.FlagText(s.Cmd, "notes-file"); err == nil && file != "" {
		d.Notes, err = publish.ReadText(file)
	}
	return d, r, err
}

// isPacked reports whether the file is an archive that pack has made.
func isPacked(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	start, err := startOf(f)
	return err == nil && isRelease(start)
}

func draftPacked(ctx context.Context, s *Session, d *publish.Draft, name string) error {
	file, err := s.Open(ctx, name, nil)
	if err != nil {
		return err
	}
	defer file.Close()
	m, want := file.manifest(), d.Manifest
	if m.Counter == 0 || m.Product != want.Product || m.Version != cmp.Or(want.Version, m.Version) ||
		m.Counter != cmp.Or(want.Counter, m.Counter) {
		return cli.Usagef("%s is %s %s with the counter %d: it needs a counter, and what the flags say", term.Clean(name), m.Product, m.Version,
			m.Counter)
	}
	d.Manifest, d.Archive = m, name
	return nil
}

func draftFiles(ctx context.Context, s *Session, d *publish.Draft, r *feedResult, args []string) error {
	p := packer{}
	for _, arg := range args {
		if err := p.add(arg); err != nil {
			return err
		}
	}
	m := &d.Manifest
	m.Product, m.Version = cmp.Or(m.Product, p.dist.Project), cmp.Or(m.Version, p.dist.Version)
	if m.Product == "" || m.Version == "" {
		return cli.Usagef("--version and --product are needed, unless the dist of GoReleaser has them")
	}
	if err := s.Cmd.Flags().Set("product", m.Product); err != nil {
		return err
	}
	t, err := probeBinaries(ctx, s, m, p.files)
	d.Files, d.Notes, r.LeftOut, r.Notes, r.Warnings = p.files, p.dist.Notes, p.left, t.notes, t.warnings
	return err
}
