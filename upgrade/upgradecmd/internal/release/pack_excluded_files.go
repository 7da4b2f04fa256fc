package release

import (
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
)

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
	case !strings.HasPrefix(name, "bin/") && holdsPrivateKey(start):
		// This is a key for TLS, SSH or OpenPGP. Files under bin/ are the release's programs, and are exempt.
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
