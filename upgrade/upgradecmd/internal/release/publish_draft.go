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

// draft builds the release to publish from the arguments and flags.
func draft(ctx context.Context, s *Session, args []string) (d publish.Draft, r feedResult, err error) {
	if len(args) == 0 {
		return d, r, cli.Usagef("specify GoReleaser's dist directory, or one that contains bin/<os>/<arch>/<name>")
	}
	d.Channel, d.Rollout, err = offerFlags(s.Cmd)
	if err != nil {
		return d, r, err
	}
	d.ArchiveURL = cli.FlagText(s.Cmd, "archive-url")
	if d.ArchiveURL != "" &&
		(!download.IsURL(d.ArchiveURL) || strings.ContainsAny(d.ArchiveURL, "?#@")) {
		return d, r, cli.Usagef("--archive-url must be the https URL of a directory, without a query or a password")
	}
	m := &d.Manifest
	m.Product, m.Version = cli.FlagText(s.Cmd, "product"), cli.FlagText(s.Cmd, "version")
	m.Counter, _ = s.Cmd.Flags().GetUint64("counter")
	if len(args) == 1 && isPacked(args[0]) {
		err = draftPacked(ctx, s, &d, &r, args[0])
	} else {
		err = draftFiles(ctx, s, &d, &r, args)
	}
	if file := cli.FlagText(s.Cmd, "notes-file"); err == nil && file != "" {
		d.Notes, err = publish.ReadText(file)
	}
	if err == nil && holdsSigningKey([]byte(d.Notes)) {
		err = cli.Usagef("the release notes contain a secret key, and the feed is public; give --notes-file another file")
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

// draftPacked fills in d, the release to publish, from the existing archive file name, which must match the flags. It
// verifies the archive, searches its binaries for public keys, and adds notes and warnings to the command's output r.
func draftPacked(ctx context.Context, s *Session, d *publish.Draft, r *feedResult, name string) error {
	file, err := s.Open(ctx, name, nil)
	if err != nil {
		return err
	}
	defer file.Close()
	m := file.manifest()
	want := d.Manifest
	if m.Counter == 0 || m.Product != want.Product || m.Counter != cmp.Or(want.Counter, m.Counter) ||
		!version.Same(m.Version, cmp.Or(want.Version, m.Version)) {
		return cli.Usagef("%s is %s %s with counter %d: it must have a counter and match the flags",
			term.Clean(name), m.Product, m.Version, m.Counter)
	}
	d.Manifest, d.Archive, d.Signers = m, name, file.Head.Signers()
	l := layOut(s, d, r, slices.Sorted(maps.Keys(file.Head.Sizes)))
	r.Notes = unusedNotes(l)
	policy := archive.Policy{Product: m.Product, AllowUnsigned: true, MaxSize: file.Size}
	policy.Program, policy.Platforms = file.serverBinary("", d.Servers)
	err = file.check(ctx, policy, func(v archive.Verified) error {
		var files []archive.PackFile
		for _, name := range l.Servers {
			files = append(files, archive.PackFile{Name: name, Open: func() (io.ReadCloser, error) {
				r, _, err := v.Open(ctx, name)
				return r, err
			}})
		}
		return examine(d, r, files, l.Servers)
	})
	if bad := new(archive.Error); errors.As(err, &bad) { // the servers' own policy decides
		r.Warnings = append(r.Warnings, "servers may reject the archive, and its keys were not compared: "+err.Error())
		return nil
	}
	return err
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
	p := packer{servers: s.serverNames(d.Manifest.Product)}
	for _, arg := range args {
		if err := p.add(arg); err != nil {
			return err
		}
	}
	m := &d.Manifest
	m.Product = cmp.Or(m.Product, p.dist.Project)
	m.Version = cmp.Or(m.Version, p.dist.Version)
	if m.Product == "" || m.Version == "" {
		return cli.Usagef("--version and --product are required, unless GoReleaser's dist directory provides them")
	}
	if err := s.Cmd.Flags().Set("product", m.Product); err != nil {
		return err
	}
	l := layOut(s, d, r, namesOf(p.files))
	t, err := probeBinaries(ctx, s, m, p.files)
	if err != nil {
		return err
	}
	d.Files, d.Notes, r.LeftOut, r.Notes, r.Warnings = p.files, p.dist.Notes, p.left, t.notes, t.warnings
	return examine(d, r, p.files, l.Servers)
}
