package release

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/litter"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/publish"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A packer collects the files of an archive.
type packer struct {
	out     string   // the archive to write
	servers []string // names of the server binary
	files   []archive.PackFile
	left    []publish.LeftOut
	dist    publish.Dist // set if an argument is GoReleaser's dist directory
}

// addAll adds the files that args select, and stops at the first error.
func (p *packer) addAll(args []string) error {
	for _, arg := range args {
		if err := p.add(arg); err != nil {
			return err
		}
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
		if cli.IsArchiveName(filepath.Base(arg)) {
			return cli.Usagef("%s is an archive, not a binary\nFor GoReleaser, specify its dist directory.",
				term.Clean(arg))
		}
		return cli.Usagef("cannot determine the platform of %s from its path\nSpecify it:  bin/<os>/<arch>/%s=%s",
			term.Clean(arg), term.Clean(filepath.Base(arg)), term.Clean(arg))
	}
	name := slashed[binAt+1:]

	why, err := p.exclusionReason(name, info, func() (io.ReadCloser, error) { return os.Open(arg) })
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

// addAs adds a file under an explicit name. It rejects only release signing keys.
func (p *packer) addAs(name, file string) error {
	f, err := os.Open(file)
	if err != nil {
		return fmt.Errorf("pack: %w", err)
	}
	defer f.Close()
	start, err := startOf(f)
	if err != nil {
		return fmt.Errorf("pack: read %s: %w", file, err)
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

// addDir adds the files in the directory arg, whose absolute path is full, except the excluded ones.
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

// exclude records that the file name is not packed, and why.
func (p *packer) exclude(name, why string) {
	p.left = append(p.left, publish.LeftOut{Name: filepath.ToSlash(name), Why: why})
}

// A packedDir is a directory with the excluded files filtered out.
type packedDir struct {
	fs.FS
	root   string
	prefix string // of its names in the archive
	p      *packer
}

// ReadDir lists dir without the files that must not be packed into a release, such as secret keys and editor backups.
// It records each omission for the command's output.
func (d *packedDir) ReadDir(dir string) ([]fs.DirEntry, error) {
	entries, err := fs.ReadDir(d.FS, dir)
	if err != nil {
		return nil, err
	}

	kept := entries[:0]
	for _, entry := range entries {
		name := path.Join(dir, entry.Name())
		why, err := d.exclusionReason(name, entry)
		if err != nil {
			return nil, err
		}
		if why != "" {
			d.p.exclude(filepath.Join(d.root, name), why)
			continue
		}
		kept = append(kept, entry)
	}
	return kept, nil
}

// exclusionReason returns the reason to exclude entry, whose path in d is name, or "" to include it.
func (d *packedDir) exclusionReason(name string, entry fs.DirEntry) (string, error) {
	packedName := path.Join(d.prefix, name)
	if packedName == archive.ManifestName || packedName == archive.SumsName {
		return "regenerated from the packed files and the flags", nil
	}
	if why := junkReason(entry.Name()); why != "" {
		return why, nil
	}

	// Only a regular file has contents to examine.
	info, err := entry.Info()
	if err != nil || !info.Mode().IsRegular() {
		return "", nil
	}
	return d.p.exclusionReason(packedName, info, func() (io.ReadCloser, error) { return d.Open(name) })
}

// exclusionReason returns the reason to exclude a regular file, or "" to include it.
func (p *packer) exclusionReason(name string, info fs.FileInfo, open func() (io.ReadCloser, error)) (string, error) {
	if why := junkReason(path.Base(name)); why != "" {
		return why, nil
	}
	if output, err := os.Stat(p.out); err == nil && os.SameFile(output, info) {
		return "the output archive", nil
	}

	r, err := open()
	if err != nil {
		return "", fmt.Errorf("pack: %w", err)
	}
	defer r.Close()

	start, err := startOf(r)
	switch {
	case err != nil:
		return "", fmt.Errorf("pack: read %s: %w", name, err)
	case holdsSigningKey(start):
		return "a secret key that signs releases", nil
	case !strings.HasPrefix(name, "bin/") && holdsPrivateKey(start): // for TLS, SSH or OpenPGP; allowed under bin/
		return "a private key", nil
	case isRelease(start):
		return "an archive that pack made", nil
	}
	return "", nil
}

// junkReason returns why a file with this name is excluded, if version control, a desktop or an editor created it.
// Otherwise it returns "".
func junkReason(name string) string {
	switch {
	case slices.Contains([]string{".git", ".hg", ".svn", ".bzr", ".jj"}, strings.ToLower(name)):
		return "version control"
	case litter.Desktop(name):
		return "left by a desktop"
	case isEditorFile(name):
		return "left by an editor"
	}
	return ""
}

// isEditorFile reports whether name is that of an editor's settings, or of its backup, lock or swap file.
func isEditorFile(name string) bool {
	lower := strings.ToLower(name)
	switch {
	case lower == ".idea", lower == ".vscode":
		return true
	case strings.HasSuffix(name, "~"): // a backup
		return true
	case strings.HasPrefix(name, ".#"), strings.HasPrefix(name, ".~lock."): // a lock
		return true
	case len(name) > 2 && strings.HasPrefix(name, "#") && strings.HasSuffix(name, "#"): // an automatic save
		return true
	case strings.HasSuffix(name, ".swp"), strings.HasSuffix(name, ".swo"):
		return strings.HasPrefix(name, ".")
	}
	return false
}
