package release

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/publish"
)

// exclude records that the file name is not packed, and why.
func (p *packer) exclude(name, why string) {
	p.left = append(p.left, publish.LeftOut{Name: filepath.ToSlash(name), Why: why})
}

// forgetPackedExclusions removes from the excluded files those that another argument has named.
func (p *packer) forgetPackedExclusions() {
	p.left = slices.DeleteFunc(p.left, func(left publish.LeftOut) bool { return hasFile(p.files, left.Name) })
}

// hasFile reports whether one of files is read from the local file name.
func hasFile(files []archive.PackFile, name string) bool {
	wanted, _ := os.Stat(name) // SameFile is false for a missing file
	return slices.ContainsFunc(files, func(f archive.PackFile) bool {
		packed, _ := os.Stat(f.Path)
		return os.SameFile(wanted, packed)
	})
}

// A packedDir is a directory that shows only its binaries. Anything else in it may be a secret.
type packedDir struct {
	fs.FS
	root   string
	prefix string // of its names in the archive
	p      *packer
}

// ReadDir lists dir without the files that are not packed. It records each omission for the command's output.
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
	switch {
	case packedName != "bin" && !strings.HasPrefix(packedName, "bin/"):
		return "not in bin", nil
	case isLeftover(entry.Name()):
		return leftover, nil
	case !entry.Type().IsRegular(): // a directory is searched, and archive.FilesIn refuses anything else
		return "", nil
	}

	start, err := startOfFile(filepath.Join(d.root, name))
	if err != nil {
		return "", err
	}
	if holdsSigningKey(start) {
		return signingKey, nil
	}

	// A damaged server binary must be refused by name, and not go missing.
	_, base, inLayout := platformIn(packedName)
	isServer := inLayout && slices.Contains(d.p.servers, strings.TrimSuffix(base, ".exe"))
	if !isServer && !isProgram(start) {
		return "not a binary; name it to pack it", nil
	}
	return "", nil
}

// Reasons for which even a file that is an argument is excluded, since a shell pattern may have selected it.
const (
	leftover   = "hidden, or left by an editor"
	signingKey = "a secret key that signs releases"
)

// exclusionReason returns the reason to exclude a file that is an argument, or "" to include it.
func exclusionReason(file string) (string, error) {
	start, err := startOfFile(file)
	switch {
	case err != nil:
		return "", err
	case isLeftover(filepath.Base(file)):
		return leftover, nil
	case holdsSigningKey(start):
		return signingKey, nil
	case isRelease(start):
		return "an archive that pack made", nil
	}
	return "", nil
}

// isLeftover reports whether name is that of a hidden file, or of an editor's backup.
func isLeftover(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasPrefix(name, "#") || strings.HasSuffix(name, "~")
}

// isProgram reports whether start begins an executable or library for any platform, or a script.
func isProgram(start []byte) bool {
	const (
		elf       = "\x7fELF"
		machO64   = "\xcf\xfa\xed\xfe"
		machO32   = "\xce\xfa\xed\xfe"
		universal = "\xca\xfe\xba\xbe"
		pe        = "MZ"
		script    = "#!"
	)
	begins := func(magic string) bool { return bytes.HasPrefix(start, []byte(magic)) }

	// The mark of Windows is only two letters, with which a password may begin too.
	isWindows := begins(pe) && bytes.Contains(start, []byte("PE\x00\x00"))
	return isWindows || slices.ContainsFunc([]string{elf, machO64, machO32, universal, script}, begins)
}

// startOfFile reads enough of a local file to detect its type.
func startOfFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("pack: %w", err)
	}
	defer f.Close()

	start, err := startOf(f)
	if err != nil {
		return nil, fmt.Errorf("pack: read %s: %w", name, err)
	}
	return start, nil
}
