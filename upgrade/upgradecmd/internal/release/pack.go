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
	"github.com/leaderlast/leaderlast/upgrade/internal/release/filekind"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/publish"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t Config) pack() *cobra.Command {
	cmd := cli.Leaf("pack [--key FILE] BINARY...|DIR|FILES...", "Create an archive from built binaries",
		`Create a reproducible archive, signed if a key is given.

A BINARY provides the platform, product and version; one for another platform
needs --version. Add binaries for more platforms, and companions. The counter is
derived from a version such as 1.2.3 or 1.2.3-rc.1. Do not mix derived counters
with your own: servers refuse a counter below the highest they have installed.

DIR and FILES need --version, --counter and --out. DIR contains
bin/<os>/<arch>/<name>, is that bin directory, or is GoReleaser's dist, which
provides the version. FILES follow the same layout, or are NAME=FILE with NAME
as the archive path.

Of a DIR, only the binaries and scripts under bin are packed. The rest is
listed, and packed only if you name it. NAME=FILE takes all but a signing key.

A binary that runs on this machine is probed for its version, because servers
reject a binary whose version differs from the archive's.`)

	f := cmd.Flags()
	f.String("product", t.Product, "product name")
	f.String("version", "", "release version (default: from BINARY or GoReleaser's dist)")
	f.Uint64("counter", 0, "release counter; must increase (default for BINARY: from the version)")
	f.String("expires", "", "archive expiry: a date (2027-02-01), an RFC 3339 time, or a duration (90d, 1y)")
	f.String("format", "", "zip or tar.gz (default: from the extension of --out)")
	f.String("out", "", "output file (default for BINARY: PRODUCT-VERSION.zip)")
	f.Bool("stored", false, "do not compress: larger to send, faster to stage")
	f.StringArray("key", nil, "secret key file to sign with (repeatable)")
	addPassword(cmd)
	addKeyEnv(cmd)

	for _, name := range []string{"product", "version", "counter", "expires"} {
		_ = cmd.RegisterFlagCompletionFunc(name, cobra.NoFileCompletions)
	}
	_ = cmd.RegisterFlagCompletionFunc("format", cli.Fixed(string(archive.Zip), string(archive.TarGzip)))

	cmd.ValidArgsFunction = nil // the arguments are paths, so let the shell complete file names
	cmd.RunE = t.Run(runPack)
	return cmd
}

type packResult struct {
	File     string            `json:"file"`
	Packed   int               `json:"packed"`
	Unsigned bool              `json:"unsigned"`
	Release  archive.Release   `json:"release"`
	LeftOut  []publish.LeftOut `json:"left_out,omitempty"`
	Notes    []string          `json:"notes,omitempty"`
	Warnings []string          `json:"warnings,omitempty"`
}

// runPack implements the pack command, which checks built binaries and writes them to a release archive.
func runPack(ctx context.Context, s *Session, args []string) error {
	if len(args) == 0 {
		return cli.Usagef("specify a binary, or the directory that contains bin/<os>/<arch>/<name>")
	}

	// In the short form, the arguments are bare binaries, which describe the release themselves.
	short := isShortForm(args)
	config, out, leftOut, err := packConfig(s, args, short)
	if err != nil {
		return refusePack(err)
	}

	s.OnInterrupt("Nothing was written.")
	var probed *probe
	if short {
		probed, err = describeBinaries(ctx, s, config, args)
	} else {
		probed, err = probeBinaries(ctx, s, &config.Manifest, config.Files)
	}
	if err != nil {
		return refusePack(err)
	}

	if out == "" {
		out = config.Manifest.Product + "-" + config.Manifest.Version + "." + string(config.Format)
		if !isSafeName(out) {
			return cli.Usagef("--out is required: %s is not a plain file name", term.Quote(out))
		}
	}
	if err := protectInputs(s, out, config.Files); err != nil {
		return err
	}

	config.Keys, err = packKeys(ctx, s, probed.warnings)
	if err != nil {
		return err
	}

	s.Progress("packing")
	var release archive.Release
	err = writeFile(out, 0o644, func(w io.Writer) (err error) {
		release, err = archive.Pack(cli.ContextWriter{Ctx: ctx, W: w}, *config)
		return err
	})
	if err != nil {
		return refusePack(err)
	}

	result := &packResult{
		File:     out,
		Packed:   len(config.Files),
		Unsigned: release.Unsigned,
		Release:  release,
		LeftOut:  leftOut,
		Notes:    probed.notes,
		Warnings: probed.warnings,
	}
	platforms := filekind.Of(namesOf(config.Files), probed.names).Platforms
	s.Result(result, func() []string { return packText(s, result, platforms, short) })
	return nil
}

// refusePack converts an archive error to a refusal with advice for the release author.
func refusePack(err error) error {
	var bad *archive.Error
	if !errors.As(err, &bad) {
		return err
	}

	refusal := situation.RefuseArchive(bad)
	switch {
	case bad.Name == archive.ManifestName:
		refusal.Remedy = "fix --product, --version, --counter or --expires"
	case errors.Is(bad, archive.ErrDigest):
		refusal.Remedy = "make sure that nothing writes to that file, and pack again"
	case bad.Reason == archive.WrongMachine:
		refusal.Remedy = "build the binary for that platform, or move it to the matching bin/<os>/<arch>/<name>"
	case bad.Reason == archive.BadName:
		refusal.Remedy = "rename that file: letters, digits and . _ + - are allowed"
	case bad.Reason == archive.DuplicateName:
		refusal.Remedy = "remove one of the two files"
	case bad.Reason == archive.SpecialFile:
		refusal.Remedy = "replace it with a regular file, or move it out of the packed directory"
	case bad.Reason == archive.TooManyFiles, bad.Reason == archive.TooLarge:
		refusal.Remedy = "remove files that the servers do not need"
	default:
		refusal.Remedy = "put each binary at bin/<os>/<arch>/<name>, or specify its path: bin/<os>/<arch>/NAME=FILE"
	}
	return refusal
}

// maxPackedNames limits the file listing: a release with web assets has hundreds of files.
const maxPackedNames = 20

// packText returns the output of the pack command: the packed and excluded files, notes, warnings and the next step.
func packText(s *Session, r *packResult, platforms []string, short bool) []string {
	v := &s.View
	summary := fmt.Sprintf("%s, %s, %s, sha256 %s",
		humanize.Count(r.Packed, "file", "files"), strings.Join(platforms, " "),
		term.SizeText(r.Release.Size), term.ShortDigest(string(r.Release.Archive), 6, 4))
	if r.Unsigned {
		summary += "; NOT signed yet"
	}
	lines := append([]string{v.Step("packed", summary)}, packedFileLines(r)...)

	if short { // show what was derived from the binaries
		m := &r.Release.Manifest
		lines = append(lines, v.Step("release", fmt.Sprintf("%s %s, counter %d", m.Product, m.Version, m.Counter)))
	}
	for _, file := range r.LeftOut {
		lines = append(lines, term.Wrap(v.Step("left out", ""), "  ", term.Clean(file.Name)+", "+file.Why, v.Width)...)
	}
	for _, note := range r.Notes {
		lines = append(lines, term.Wrap(v.Step("note", ""), "  ", term.Clean(note), v.Width)...)
	}

	// The output ends with the next step: to install a signed archive, or to sign an unsigned one.
	if !r.Unsigned { // there are no warnings to print, because pack does not sign an archive that has any
		signed := "by " + strings.Join(r.Release.SignedBy, ", ") + ", " + screen.ValidText(r.Release.Manifest)
		return append(lines, v.Step("signed", signed), "Install it:  "+v.Hint(cli.FileWord(r.File)))
	}
	return append(lines, unsignedPackLines(v, r)...)
}

// unsignedPackLines returns the warnings about the unsigned archive r, and how to sign it.
func unsignedPackLines(v *term.View, r *packResult) (lines []string) {
	for _, warning := range r.Warnings {
		lines = append(lines, term.Wrap(v.Yellow("warning: "), "  ", term.Clean(warning)+".", v.Width)...)
	}
	next := "Sign it:  "
	if len(r.Warnings) > 0 {
		next = "Fix this and pack again. If it affects only this machine, sign it:  "
	}
	return append(lines, next+v.Hint("sign", "--key", "KEY", cli.FileWord(r.File)))
}

// packedFileLines lists the first of the packed files with their sizes, and counts the others.
func packedFileLines(r *packResult) []string {
	var table term.Table
	listed := 0
	for _, f := range r.Release.Files {
		if f.Name != archive.ManifestName && listed < maxPackedNames {
			table.Add("  "+term.Clean(f.Name), term.SizeText(f.Size))
			listed++
		}
	}

	lines := table.Lines()
	if more := r.Packed - listed; more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more; -o json lists them all", more))
	}
	return lines
}

// packConfig builds the configuration of the pack command from its flags and arguments. It also returns the output path
// and the excluded files. short means that the arguments are bare binaries; it then reads only the flags, and requires
// none.
func packConfig(s *Session, args []string, short bool) (*archive.PackConfig, string, []publish.LeftOut, error) {
	config := new(archive.PackConfig)
	manifest := &config.Manifest
	manifest.Product = cli.FlagText(s.Cmd, "product")
	manifest.Version = cli.FlagText(s.Cmd, "version")
	manifest.Counter, _ = s.Cmd.Flags().GetUint64("counter")
	config.Stored = cli.FlagBool(s.Cmd, "stored")
	out := cli.FlagText(s.Cmd, "out")
	if short {
		return config, out, nil, setExpiryAndFormat(s, config, out)
	}
	leftOut, err := collectPackFiles(s, config, args, out)
	return config, out, leftOut, err
}

// collectPackFiles adds the files that args select to config, and applies the flags that depend on them. out is the
// output path. It returns the excluded files.
func collectPackFiles(s *Session, config *archive.PackConfig, args []string, out string) ([]publish.LeftOut, error) {
	// Collect the files. GoReleaser's dist directory also provides the product and version.
	manifest := &config.Manifest
	collected := newPacker(s, manifest.Product)
	argErr := collected.addAll(args)
	config.Files = collected.files
	manifest.Product = cmp.Or(manifest.Product, collected.dist.Project)
	manifest.Version = cmp.Or(manifest.Version, collected.dist.Version)

	// A faulty argument can keep a dist directory from being read, leaving the product or version unset. Report the
	// argument then, so that the user is not asked for a flag that is not needed.
	reliesOnArgs := slices.ContainsFunc(args, publish.IsDist) || manifest.Version == ""
	if argErr != nil && reliesOnArgs {
		return nil, argErr
	}

	// Report an error in the flags before any other faulty argument.
	if err := requirePackFlags(s, manifest, out); err != nil {
		return nil, err
	}
	if err := setExpiryAndFormat(s, config, out); err != nil {
		return nil, err
	}
	return collected.left, argErr // the flags are valid, but an argument may still be faulty
}

// requirePackFlags returns an error for the first setting that is missing, and that only the short form could derive.
func requirePackFlags(s *Session, m *archive.Manifest, out string) error {
	switch {
	case m.Product == "":
		return cli.Usagef("--product is required")
	case m.Version == "":
		return cli.Usagef("--version is required")
	case out == "":
		return cli.Usagef("--out is required")
	case !s.Cmd.Flags().Changed("counter"):
		return cli.Usagef("--counter is required and must be higher than that of the previous release")
	}
	return nil
}

// setExpiryAndFormat applies --expires and --format to c. The default format depends on the output path.
func setExpiryAndFormat(s *Session, c *archive.PackConfig, out string) (err error) {
	if text := cli.FlagText(s.Cmd, "expires"); text != "" {
		now := time.Now()
		c.Manifest.Expires, err = parseExpiry(text, now)
		if err != nil {
			return err
		}
		if !c.Manifest.Expires.After(now) {
			return cli.Usagef("--expires %s is in the past; servers would reject it", term.Clean(text))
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
		return cli.Usagef("the format %s is neither zip nor tar.gz", term.Quote(format))
	}
	return nil
}
