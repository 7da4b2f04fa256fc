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
	besideBinary := ""
	if w.binary != "" {
		besideBinary = filepath.Join(binfile.DataPath(binfile.Program{Path: w.binary}), filepath.Base(l.path))
	}
	l.home = chooseHome(l.path, besideBinary)

	// Existing copies may be in any of these places. Library version 0.2.0 stored them next to a data path that is a
	// symbolic link, rather than next to its target.
	besideLink := resolveDir(l.Path)
	for _, home := range []string{l.home, l.path, besideLink, besideBinary} {
		if home != "" && !slices.Contains(l.homes, home) {
			l.homes = append(l.homes, home)
		}
	}

	l.skip = resolveInside(l.path, slices.Concat(w.Skip, w.inherited, []string{w.binary}))
	return l
}

// chooseHome returns the path prefix for new copies of the data at path. besideBinary is the last resort, or "".
func chooseHome(path, besideBinary string) string {
	insideData := filepath.Join(path, innerDir, "data")
	info, err := os.Stat(path)
	isDir := err == nil && info.IsDir()

	switch {
	case exists(filepath.Dir(insideData)):
		// An earlier process has already chosen this directory.
		return insideData
	case canCreateBeside(path):
		return path
	case isDir:
		return insideData
	case besideBinary != "":
		return besideBinary
	}
	return path
}

// resolveInside returns those of paths that are inside dir, with links resolved. If a path is itself a link, both the
// link and its target count.
func resolveInside(dir string, paths []string) []string {
	var inside []string
	for _, path := range paths {
		if path == "" {
			continue
		}
		for _, resolved := range []string{resolve(path), resolveDir(path)} {
			if below(dir, resolved) {
				inside = append(inside, resolved)
			}
		}
	}
	return inside
}

// skips reports whether path, which is inside the data directory, is excluded from copying and restoring.
func (l layout) skips(path string) bool {
	dir, name := filepath.Split(path)
	neverData := name == innerDir || name == "lost+found"
	if neverData && filepath.Clean(dir) == l.path {
		return true
	}

	return slices.ContainsFunc(l.skip, func(skip string) bool {
		skipDir, base := filepath.Split(skip)
		if dir != skipDir {
			return false
		}
		// The library names its auxiliary files after the binary or record file that they belong to.
		hidden := strings.HasPrefix(name, ".") && strings.HasPrefix(strings.TrimLeft(name, "."), base+".")
		return name == base || name == base+".lock" || hidden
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

	// The data is a single file. Its SQLite logs are visited first.
	for _, rest := range append(logSuffixes(), "") {
		info, err := os.Lstat(root + rest)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := f(rest, info); err != nil {
			return err
		}
	}
	return nil
}

// walkDir calls f for the directory root+rest and, recursively, for its entries that are not excluded. root is the path
// of the data or of a copy.
func (l layout) walkDir(root, rest string, info fs.FileInfo, f func(string, fs.FileInfo) error) error {
	if err := f(rest, info); err != nil {
		return err
	}

	entries, err := os.ReadDir(root + rest)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	for _, child := range entries {
		childRest := rest + string(filepath.Separator) + child.Name()
		if l.skips(l.path + childRest) { // exclusions are paths in the data (l.path), even if root is a copy
			continue
		}

		childInfo, infoErr := child.Info()
		switch {
		case errors.Is(infoErr, fs.ErrNotExist):
			// The running server has just removed it.
		case infoErr != nil:
			return infoErr
		case childInfo.IsDir():
			err = l.walkDir(root, childRest, childInfo, f)
		case childInfo.Mode().IsRegular(), childInfo.Mode()&fs.ModeSymlink != 0:
			err = f(childRest, childInfo)
		default:
			// The server recreates sockets and FIFOs.
		}
		if err != nil { // from the recursion or from f
			return err
		}
	}
	return nil
}

// canCreateBeside reports whether files can be created next to path, on the same file system.
func canCreateBeside(path string) bool {
	parent := filepath.Dir(path)
	err := mayWrite(parent)
	writable := err == nil || errors.Is(err, fs.ErrNotExist)
	return parent != path && writable && !mountPoint(path)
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
