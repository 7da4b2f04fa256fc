package release

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/download"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/filekind"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/publish"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// draft builds the release to publish from the arguments and flags. r holds the notes and warnings for the output.
func draft(ctx context.Context, s *Session, args []string) (d publish.Draft, r feedResult, err error) {
	if len(args) == 0 {
		return d, r, cli.Usagef("specify GoReleaser's dist directory, or one that contains bin/<os>/<arch>/<name>")
	}

	d.Channel, d.Rollout, err = offerFlags(s.Cmd)
	if err != nil {
		return d, r, err
	}
	d.ArchiveURL = cli.FlagText(s.Cmd, "archive-url")
	plainURL := download.IsURL(d.ArchiveURL) && !strings.ContainsAny(d.ArchiveURL, "?#@")
	if d.ArchiveURL != "" && !plainURL {
		return d, r, cli.Usagef("--archive-url must be the https URL of a directory, without a query or a password")
	}
	d.Manifest.Product = cli.FlagText(s.Cmd, "product")
	d.Manifest.Version = cli.FlagText(s.Cmd, "version")
	d.Manifest.Counter, _ = s.Cmd.Flags().GetUint64("counter")

	if len(args) == 1 && isPacked(args[0]) {
		err = draftPacked(ctx, s, &d, &r, args[0])
	} else {
		err = draftFiles(ctx, s, &d, &r, args)
	}
	if err != nil {
		return d, r, err
	}

	// A notes file replaces GoReleaser's changelog.
	if file := cli.FlagText(s.Cmd, "notes-file"); file != "" {
		d.Notes, err = publish.ReadText(file)
		if err != nil {
			return d, r, err
		}
	}
	if holdsSigningKey([]byte(d.Notes)) {
		return d, r, cli.Usagef("the release notes contain a secret key, and the feed is public; " +
			"give --notes-file another file")
	}
	return d, r, nil
}

// isPacked reports whether the file is the archive of a release, from any tool. A damaged archive counts, so that its
// fault is named. One without checksums, such as an archive of GoReleaser, does not.
func isPacked(name string) bool {
	file, err := os.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return false
	}

	_, err = archive.ReadHead(file, info.Size())
	if refusal, ok := errors.AsType[*archive.Error](err); ok {
		return refusal.Reason != archive.NotAnArchive && refusal.Reason != archive.NoSums
	}
	return err == nil
}

// draftPacked fills in d, the release to publish, from the existing archive file name, which must match the flags. It
// verifies the archive, searches its binaries for public keys, and adds notes and warnings to the command's output r.
func draftPacked(ctx context.Context, s *Session, d *publish.Draft, r *feedResult, name string) error {
	file, err := s.Open(ctx, name, nil)
	if err != nil {
		return err
	}
	defer file.Close()

	// So far, d.Manifest holds only the values of the flags.
	manifest := file.manifest()
	if manifest.Counter == 0 || !matchesFlags(manifest, d.Manifest) {
		return cli.Usagef("%s is %s %s with counter %d: it must have a counter and match the flags",
			term.Clean(name), manifest.Product, manifest.Version, manifest.Counter)
	}

	d.Manifest = manifest
	d.Archive = name
	d.Signers = file.Head.Signers()
	layout := layOut(s, d, r, slices.Sorted(maps.Keys(file.Head.Sizes)))
	r.Notes = unusedNotes(layout)
	return verifyAndExaminePacked(ctx, file, d, r, layout.Servers)
}

// verifyAndExaminePacked verifies file, the archive of d, without requiring a signature, and searches its binaries that
// are named in servers for public keys. A rejection only adds a warning to r, because the servers' own policy decides.
func verifyAndExaminePacked(ctx context.Context, file *Archive, d *publish.Draft, r *feedResult,
	servers []string) error {
	policy := archive.Policy{Product: d.Manifest.Product, AllowUnsigned: true, MaxSize: file.Size}
	policy.Program, policy.Platforms = file.serverBinary("", d.Servers)
	err := file.check(ctx, policy, func(verified archive.Verified) error {
		return examine(d, r, unpackedFiles(ctx, verified, servers), servers)
	})

	if _, ok := errors.AsType[*archive.Error](err); ok {
		r.Warnings = append(r.Warnings, "servers may reject the archive, and its keys were not compared: "+err.Error())
		return nil
	}
	return err
}

// matchesFlags reports whether the manifest m has the product of flags, and its counter and version if those are set.
func matchesFlags(m, flags archive.Manifest) bool {
	counter := cmp.Or(flags.Counter, m.Counter)
	releaseVersion := cmp.Or(flags.Version, m.Version)
	return m.Product == flags.Product && m.Counter == counter && version.Same(m.Version, releaseVersion)
}

// unpackedFiles returns the files of a verified archive that have the given names.
func unpackedFiles(ctx context.Context, verified archive.Verified, names []string) []archive.PackFile {
	var files []archive.PackFile
	for _, name := range names {
		open := func() (io.ReadCloser, error) {
			content, _, err := verified.Open(ctx, name)
			return content, err
		}
		files = append(files, archive.PackFile{Name: name, Open: open})
	}
	return files
}

// layOut determines from the paths in names which files of a release are server binaries, and which no server would
// install. It also fills in the file lists of d, the release to publish, and of r, the command's output.
func layOut(s *Session, d *publish.Draft, r *feedResult, names []string) filekind.Layout {
	d.Servers = s.serverNames(d.Manifest.Product)
	r.Files = slices.DeleteFunc(names, func(name string) bool { return name == archive.ManifestName })
	l := filekind.Of(r.Files, d.Servers)
	d.Unused = l.Unused
	return l
}

// draftFiles fills in d, the release to publish, from the files and directories in args. It checks the binaries, and
// adds notes and warnings to the command's output r.
func draftFiles(ctx context.Context, s *Session, d *publish.Draft, r *feedResult, args []string) error {
	collected := newPacker(s, d.Manifest.Product)
	if err := collected.addAll(args); err != nil {
		return err
	}

	manifest := &d.Manifest
	manifest.Product = cmp.Or(manifest.Product, collected.dist.Project)
	manifest.Version = cmp.Or(manifest.Version, collected.dist.Version)
	if manifest.Product == "" || manifest.Version == "" {
		return cli.Usagef("--version and --product are required, unless GoReleaser's dist directory provides them")
	}

	// folderConfig reads the flag later, to find the product's feed.
	if err := s.Cmd.Flags().Set("product", manifest.Product); err != nil {
		return err
	}

	layout := layOut(s, d, r, namesOf(collected.files))
	probed, err := probeBinaries(ctx, s, manifest, collected.files)
	if err != nil {
		return err
	}

	d.Files = collected.files
	d.Notes = collected.dist.Notes
	r.LeftOut = collected.left
	r.Notes = probed.notes
	r.Warnings = probed.warnings
	return examine(d, r, collected.files, layout.Servers)
}
