package datafiles

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// innerDir is the subdirectory of the data that holds copies if they cannot be stored next to the data.
const innerDir = ".leaderlast"

// A layout is a snapshot of where the data and its copies are stored. A home is a path prefix for copies. Where
// possible, it is the path of the data itself.
type layout struct {
	location
	path  string   // path of the data, with links resolved
	home  string   // path prefix of new copies
	homes []string // all prefixes under which copies may exist, home first
	skip  []string // excluded paths, with links resolved

	progress func() // called while a copy or comparison makes progress
}

// layout resolves the paths in w and chooses where to store copies: next to the data if possible, otherwise inside the
// data directory or next to the binary.
func (w location) layout() layout {
	l := layout{location: w, path: resolve(w.Path), progress: func() {}}
	within := filepath.Join(l.path, innerDir, "data")
	spare := ""
	if w.binary != "" {
		spare = filepath.Join(binfile.DataPath(binfile.Program{Path: w.binary}), filepath.Base(l.path))
	}
	switch info, err := os.Stat(l.path); {
	case exists(filepath.Dir(within)):
		// An earlier process has already chosen this directory.
		l.home = within
	case canCreateBeside(l.path):
		l.home = l.path
	case err == nil && info.IsDir():
		l.home = within
	case spare != "":
		l.home = spare
	default:
		l.home = l.path
	}
	// Existing copies may be in any of these places. legacyHome is the one that older library versions use.
	for _, home := range []string{l.home, l.path, l.legacyHome(), spare} {
		if home != "" && !slices.Contains(l.homes, home) {
			l.homes = append(l.homes, home)
		}
	}
	for _, path := range slices.Concat(w.Skip, w.inherited, []string{w.binary}) {
		if path == "" {
			continue
		}
		for _, real := range []string{resolve(path), resolveDir(path)} {
			if below(l.path, real) {
				l.skip = append(l.skip, real)
			}
		}
	}
	return l
}

// legacyHome returns the path prefix of data copies as older library versions compute it, so that their copies can be
// found. They do not resolve a data path that is itself a symbolic link.
func (l layout) legacyHome() string { return resolveDir(l.Path) }

// legacyCanCopy reports whether a binary with an older library version could copy the data. Otherwise it would refuse
// to start its trial. It needs a writable parent directory, and a configured path that does not end in "." or ".."
// (Nameless).
func (l layout) legacyCanCopy() bool { return !l.Nameless && mayWrite(filepath.Dir(l.Path)) == nil }

// legacyCanRestore reports whether a binary with an older library version could restore a copy, which it does by
// renaming the data as a whole. That requires a path that can be renamed, no excluded files, and copies that are stored
// next to the data.
func (l layout) legacyCanRestore() bool {
	return !l.Nameless && len(l.skip) == 0 && canCreateBeside(l.legacyHome()) && l.home == l.path
}

// skips reports whether path, which is inside the data directory, is excluded from copying and restoring.
func (l layout) skips(path string) bool {
	dir, name := filepath.Split(path)
	if filepath.Clean(dir) == l.path && (name == innerDir || name == "lost+found") {
		return true
	}
	return slices.ContainsFunc(l.skip, func(skip string) bool {
		skipDir, base := filepath.Split(skip)
		// The library names its auxiliary files after the binary or record file that they belong to.
		hidden := strings.HasPrefix(name, ".") && strings.HasPrefix(strings.TrimLeft(name, "."), base+".")
		return dir == skipDir && (name == base || name == base+".lock" || hidden)
	})
}

// logSuffixes returns the name suffixes of an SQLite database's auxiliary files. They are copied, restored and set
// aside with the database: without its log it loses recent writes, and another database's log may corrupt it.
func logSuffixes() []string { return []string{"-wal", "-journal", shmSuffix} }

// shmSuffix marks SQLite's shared-memory file. SQLite recreates it, so it is moved with the logs but never copied.
const shmSuffix = "-shm"

// walk calls f for each entry of the data or copy at root, with directories before their contents. The entry's path is
// root+rest. walk opens no regular file, because closing one would drop this process's locks on it.
func (l layout) walk(root string, f func(rest string, info fs.FileInfo) error) error {
	info, err := os.Lstat(root)
	if err == nil && info.IsDir() {
		return l.walkDir(root, "", info, f)
	}
	for _, rest := range append(logSuffixes(), "") {
		info, err := os.Lstat(root + rest)
		if err == nil {
			err = f(rest, info)
		} else if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// walkDir calls f for the directory root+rest and, recursively, for its entries that are not excluded.
func (l layout) walkDir(root, rest string, info fs.FileInfo, f func(string, fs.FileInfo) error) error {
	if err := f(rest, info); err != nil {
		return err
	}
	entries, err := os.ReadDir(root + rest)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		rest := rest + string(filepath.Separator) + e.Name()
		if l.skips(l.path + rest) {
			continue
		}
		switch info, e := e.Info(); {
		case errors.Is(e, fs.ErrNotExist): // the running server has just removed it
		case e != nil:
			return e
		case info.IsDir():
			err = l.walkDir(root, rest, info, f)
		case info.Mode().IsRegular(), info.Mode()&fs.ModeSymlink != 0: // the server recreates sockets and FIFOs
			err = f(rest, info)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// canCreateBeside reports whether files can be created next to path, on the same file system.
func canCreateBeside(path string) bool {
	parent := filepath.Dir(path)
	err := mayWrite(parent)
	return parent != path && (err == nil || errors.Is(err, fs.ErrNotExist)) && !mountPoint(path)
}

// mountPoint reports whether path is a mount point.
func mountPoint(path string) bool {
	info, err := os.Lstat(path)
	if err != nil || info.Mode()&fs.ModeSymlink != 0 {
		return false
	}
	if m, err := sysinfo.MountOf(path); err == nil && m.Point != "" {
		return m.Point == path
	}
	parent, err := os.Stat(filepath.Dir(path))
	return err == nil && durable.InfoOf(parent).Device != durable.InfoOf(info).Device
}

// resolve returns path with symbolic links resolved, even if the target does not exist.
func resolve(path string) string {
	real, err := filepath.EvalSymlinks(path)
	if err == nil {
		return real
	}
	// The application will see the error, such as a link loop, when it opens the data.
	if !errors.Is(err, fs.ErrNotExist) || filepath.Dir(path) == path {
		return path
	}
	dir := resolve(filepath.Dir(path))
	if target, err := os.Readlink(path); err == nil && absolute(dir, target) != path {
		return resolveDir(absolute(dir, target))
	}
	return filepath.Join(dir, filepath.Base(path))
}

// resolveDir resolves the symbolic links in path, except for its last element.
func resolveDir(path string) string {
	if dir, err := filepath.EvalSymlinks(filepath.Dir(path)); err == nil {
		return filepath.Join(dir, filepath.Base(path))
	}
	return path
}

// below reports whether path is inside dir, at any depth.
func below(dir, path string) bool {
	return path != dir && strings.HasPrefix(path, strings.TrimSuffix(dir, string(filepath.Separator))+string(filepath.Separator))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
