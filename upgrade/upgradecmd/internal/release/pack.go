package release

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/publish"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t Config) pack() *cobra.Command {
	cmd := cli.Leaf("pack --version V --counter N --out FILE DIR|FILES...", "Make an archive from built programs",
		`Make an archive of the files in DIR, which holds bin/<os>/<arch>/<name>, or is
that bin itself; or of FILES that lie so, or are given as NAME=FILE, NAME being
the name in the archive. The same input makes the same bytes. What comes out is
not signed. DIR may also be the dist of GoReleaser, which has the version.

All of DIR is taken, but secret keys, archives that pack made, and what version
control, desktops and editors keep there; what is left out is named. NAME=FILE
takes any file but a key that signs releases.

If the program runs on this machine, it is asked for its version: servers refuse
one that calls itself otherwise than the archive.`)
	f := cmd.Flags()
	f.String("product", t.Product, "product that the archive is a release of")
	f.String("version", "", "version of the release")
	f.Uint64("counter", 0, "number that grows with every release, whatever its version")
	f.String("expires", "", "day after which no server takes it any more: 2027-02-01, a time (RFC 3339), or 90d from now")
	f.String("format", "", "zip or tar.gz; by the name of --out if not given")
	f.String("out", "", "file to write")
	f.Bool("stored", false, "do not compress: larger to send, faster to stage")
	for _, name := range []string{"product", "version", "counter", "expires"} {
		_ = cmd.RegisterFlagCompletionFunc(name, cobra.NoFileCompletions)
	}
	_ = cmd.RegisterFlagCompletionFunc("format", cli.Fixed(string(archive.Zip), string(archive.TarGzip)))
	cmd.ValidArgsFunction = func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		return nil, cobra.ShellCompDirectiveDefault
	}
	cmd.RunE = t.Run(runPack)
	return cmd
}

type packResult struct {
	File     string          `json:"file"`
	Packed   int             `json:"packed"`
	Unsigned bool            `json:"unsigned"`
	Release  archive.Release `json:"release"`
	LeftOut  []leftOut       `json:"left_out,omitempty"`
	Notes    []string        `json:"notes,omitempty"`
	Warnings []string        `json:"warnings,omitempty"`
}

func runPack(ctx context.Context, s *Session, args []string) error {
	config, out, left, err := packConfig(s, args)
	if err != nil {
		return refusePack(err)
	}
	s.OnInterrupt("Nothing was written.")
	t, err := probeBinaries(ctx, s, &config.Manifest, config.Files)
	if err != nil {
		return refusePack(err)
	}
	s.Progress("packing")
	var release archive.Release
	err = writeFile(out, 0o644, func(w io.Writer) (err error) {
		release, err = archive.Pack(&contextWriter{ctx, w}, config)
		return err
	})
	if err != nil {
		return refusePack(err)
	}
	r := packResult{out, len(config.Files), true, release, left, t.notes, t.warnings}
	s.Result(r, func() []string { return packText(s, r) })
	return nil
}

// refusePack says what whoever packs can do. An archive that is refused later gets the
// advice to pack it again.
func refusePack(err error) error {
	var bad *archive.Error
	if !errors.As(err, &bad) {
		return err
	}
	no := api.RefuseArchive(bad)
	switch {
	case bad.Name == archive.ManifestName:
		no.Remedy = "mend --product, --version, --counter or --expires"
	case errors.Is(bad, archive.ErrDigest):
		no.Remedy = "see that nothing writes to that file, and pack again"
	case bad.Reason == archive.WrongMachine:
		no.Remedy = "build the program for that platform, or put it where its own belongs: bin/<os>/<arch>/<name>"
	case bad.Reason == archive.BadName:
		no.Remedy = "rename that file: letters, digits and . _ + - are allowed"
	case bad.Reason == archive.DuplicateName:
		no.Remedy = "leave one of the two out"
	case bad.Reason == archive.SpecialFile:
		no.Remedy = "put the file itself there, or move it out of what is packed"
	case bad.Reason == archive.TooManyFiles, bad.Reason == archive.TooLarge:
		no.Remedy = "leave out what the servers do not need"
	default:
		no.Remedy = "put each program at bin/<os>/<arch>/<name>, or say where it belongs: bin/<os>/<arch>/NAME=FILE"
	}
	return no
}

// maxPackedNames is how many files are named of those that were taken: enough for
// programs for several platforms. A release with a web page in it has hundreds.
const maxPackedNames = 20

func packText(s *Session, r packResult) []string {
	v := s.View
	text := fmt.Sprintf("%s, %s, %s, sha256 %s; NOT signed yet", humanize.Count(r.Packed, "file", "files"),
		s.PlatformsText(r.Release), term.SizeText(r.Release.Size), term.ShortDigest(string(r.Release.Archive), 6, 4))
	t := term.Table{Right: map[int]bool{1: true}}
	files := slices.DeleteFunc(slices.Clone(r.Release.Files), func(f archive.File) bool { return f.Name == archive.ManifestName })
	for _, f := range files[:min(len(files), maxPackedNames)] {
		t.Add("  "+term.Clean(f.Name), term.SizeText(f.Size))
	}
	lines := append([]string{v.Step("packed", text)}, t.Lines()...)
	if more := len(files) - maxPackedNames; more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more; -o json names them all", more))
	}
	for _, l := range r.LeftOut {
		lines = append(lines, term.Wrap(v.Step("left out", ""), "  ", term.Clean(l.Name)+", "+l.Why, v.Width)...)
	}
	for _, note := range r.Notes {
		lines = append(lines, term.Wrap(v.Step("note", ""), "  ", term.Clean(note), v.Width)...)
	}
	if len(r.Warnings) == 0 {
		return append(lines, "Sign it:  "+v.Hint("sign", "--key", "KEY", cli.FileWord(r.File)))
	}
	for _, text := range r.Warnings {
		lines = append(lines, term.Wrap(v.Yellow("warning: "), "  ", term.Clean(text)+".", v.Width)...)
	}
	return append(lines, "Mend that, and pack again. If it is so on this machine alone, sign it:  "+v.Hint("sign", "--key", "KEY", cli.FileWord(r.File)))
}

func packConfig(s *Session, args []string) (c archive.PackConfig, out string, left []leftOut, err error) {
	c.Manifest.Product = cli.FlagText(s.Cmd, "product")
	c.Manifest.Version = cli.FlagText(s.Cmd, "version")
	c.Manifest.Counter, _ = s.Cmd.Flags().GetUint64("counter")
	c.Stored = cli.FlagBool(s.Cmd, "stored")
	out = cli.FlagText(s.Cmd, "out")
	p := packer{out: out}
	for _, arg := range args {
		if err = p.add(arg); err != nil {
			break // what is wrong with the flags comes first
		}
	}
	unread := err
	c.Manifest.Product, c.Manifest.Version = cmp.Or(c.Manifest.Product, p.dist.Project), cmp.Or(c.Manifest.Version, p.dist.Version)
	if unread != nil && slices.ContainsFunc(args, publish.IsDist) {
		return c, out, nil, unread
	}
	for _, need := range []struct{ name, value string }{
		{"product", c.Manifest.Product}, {"version", c.Manifest.Version}, {"out", out},
	} {
		if need.value == "" {
			return c, out, nil, cli.Usagef("--%s is needed", need.name)
		}
	}
	if !s.Cmd.Flags().Changed("counter") {
		return c, out, nil, cli.Usagef("--counter is needed: a number greater than that of the release before")
	}
	if len(args) == 0 {
		return c, out, nil, cli.Usagef("give the directory that holds bin/<os>/<arch>/<name>, or the files")
	}
	if text := cli.FlagText(s.Cmd, "expires"); text != "" {
		now := time.Now()
		if c.Manifest.Expires, err = parseExpiry(text, now); err != nil {
			return c, out, nil, err
		}
		if !c.Manifest.Expires.After(now) {
			return c, out, nil, cli.Usagef("--expires %s is over: no server would take the archive", term.Clean(text))
		}
	}
	switch format := cli.FlagText(s.Cmd, "format"); format {
	case string(archive.Zip), string(archive.TarGzip):
		c.Format = archive.Format(format)
	case "":
		c.Format = archive.Zip
		if lower := strings.ToLower(out); strings.HasSuffix(lower, ".tgz") || strings.HasSuffix(lower, ".tar.gz") {
			c.Format = archive.TarGzip
		}
	default:
		return c, out, nil, cli.Usagef("the format %s is neither zip nor tar.gz", term.Quote(format))
	}
	c.Files = p.files
	return c, out, p.left, unread
}

// parseExpiry reads a day, a time, or a number of days from now. A day counts to
// its end.
func parseExpiry(text string, now time.Time) (time.Time, error) {
	if day, err := time.Parse("2006-01-02", text); err == nil {
		return day.Add(24*time.Hour - time.Second), nil
	}
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t.UTC(), nil
	}
	var days int
	if n, err := fmt.Sscanf(text, "%dd", &days); err == nil && n == 1 && days > 0 && text == fmt.Sprintf("%dd", days) {
		return now.UTC().Truncate(time.Second).AddDate(0, 0, days), nil
	}
	return time.Time{}, cli.Usagef("--expires %s is no day (2027-02-01), time (RFC 3339) or number of days (90d)", term.Quote(text))
}

// A contextWriter stops when its context ends.
type contextWriter struct {
	ctx context.Context
	w   io.Writer
}

func (w *contextWriter) Write(p []byte) (int, error) {
	if w.ctx.Err() != nil {
		return 0, context.Cause(w.ctx)
	}
	return w.w.Write(p)
}
