package release

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/publish"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// newPacker returns a packer for a release of product.
func newPacker(s *Session, product string) *packer {
	return &packer{servers: s.serverNames(product), password: cli.FlagText(s.Cmd, "password-file")}
}

// A packer collects the files of an archive.
type packer struct {
	password string   // the file with the password of the signing key, or ""
	servers  []string // names of the server binary
	files    []archive.PackFile
	left     []publish.LeftOut
	dist     publish.Dist // set if an argument is GoReleaser's dist directory
}

// addAll adds the files that args select, and stops at the first error.
func (p *packer) addAll(args []string) error {
	for _, arg := range args {
		if err := p.add(arg); err != nil {
			return err
		}
	}
	p.forgetPackedExclusions()

	if hasFile(p.files, p.password) {
		return cli.Usagef("%s is the password of the signing key\nDo not pack it: the archive may become public.",
			term.Clean(p.password))
	}
	return nil
}

// add adds the files that one command-line argument selects to the release: NAME=FILE, a directory, or a file whose
// path contains bin/<os>/<arch>.
func (p *packer) add(arg string) error {
	info, statErr := os.Stat(arg)

	// An argument with "=" is NAME=FILE if it starts with bin/, or if no file has the whole argument as its name.
	if name, file, ok := strings.Cut(arg, "="); ok {
		if strings.HasPrefix(name, "bin/") || errors.Is(statErr, fs.ErrNotExist) {
			return p.addAs(name, file)
		}
	}
	if statErr != nil {
		return fmt.Errorf("pack: %w", statErr)
	}

	full, err := filepath.Abs(arg)
	if err != nil {
		return fmt.Errorf("pack: %w", err)
	}
	switch {
	case !info.IsDir():
		return p.addFile(arg, full, info)
	case publish.IsDist(arg):
		return p.addDist(arg)
	}
	return p.addDir(arg, full)
}

// addFile adds the file arg, whose absolute path is full, unless it is excluded. Its name in the archive is its path
// from the last bin directory on.
func (p *packer) addFile(arg, full string, info fs.FileInfo) error {
	slashed := filepath.ToSlash(full)
	binAt := strings.LastIndex(slashed, "/bin/")
	if binAt < 0 {
		return notUnderBinError(arg)
	}
	name := slashed[binAt+1:]

	why, err := exclusionReason(arg)
	if err != nil {
		return err
	}
	if why != "" {
		p.exclude(arg, why)
		return nil
	}

	p.files = append(p.files, archive.PackFile{Name: name, Path: arg, Executable: info.Mode()&0o111 != 0})
	return nil
}

// notUnderBinError returns the usage error for the file arg, whose path has no bin directory and so names no platform.
func notUnderBinError(arg string) error {
	if cli.IsArchiveName(filepath.Base(arg)) {
		return cli.Usagef("%s is an archive, not a binary\nFor GoReleaser, specify its dist directory.",
			term.Clean(arg))
	}
	return cli.Usagef("cannot determine the platform of %s from its path\nSpecify it:  bin/<os>/<arch>/%s=%s",
		term.Clean(arg), term.Clean(filepath.Base(arg)), term.Clean(arg))
}

// addAs adds a file under an explicit name. It rejects only release signing keys.
func (p *packer) addAs(name, file string) error {
	start, err := startOfFile(file)
	if err != nil {
		return err
	}
	if holdsSigningKey(start) {
		return cli.Usagef("%s is a secret key that signs releases\n"+
			"Do not pack it: anyone with the archive could sign releases.", term.Clean(file))
	}
	p.files = append(p.files, archive.PackFile{Name: name, Path: file})
	return nil
}

// addDist adds the binaries in a GoReleaser dist directory.
func (p *packer) addDist(dir string) (err error) {
	p.dist, err = publish.ReadDist(dir, p.servers...)
	if err != nil {
		return fmt.Errorf("pack: %w", err)
	}
	p.left = append(p.left, p.dist.LeftOut...)
	p.files = append(p.files, p.dist.Files...)
	return nil
}

// addDir adds the binaries in the directory arg, whose absolute path is full.
func (p *packer) addDir(arg, full string) error {
	// If arg is the bin directory itself, the names in the archive still begin with bin.
	inside, err := os.Stat(filepath.Join(arg, "bin"))
	containsBin := err == nil && inside.IsDir()
	prefix := ""
	if filepath.Base(full) == "bin" && !containsBin {
		prefix = "bin"
	}

	files, err := archive.FilesIn(&packedDir{FS: os.DirFS(arg), root: arg, prefix: prefix, p: p})
	if err != nil {
		return err
	}
	for _, f := range files {
		f.Name = path.Join(prefix, f.Name)
		p.files = append(p.files, f)
	}
	return nil
}
