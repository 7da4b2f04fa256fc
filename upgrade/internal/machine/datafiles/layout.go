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

// innerDir is the directory among the data that has their copies, where those cannot lie beside them.
const innerDir = ".leaderlast"

// A layout is where the data and their copies lie at one moment. The names of copies begin with
// a home, which is the path of the data wherever that works.
type layout struct {
	location
	path  string   // of the data, without links
	home  string   // of new copies
	homes []string // of all copies, home first
	skip  []string // without links

	progress func() // is called while a copy or a comparison makes progress
}

func (w location) layout() layout {
	l := layout{location: w, path: resolve(w.Path), progress: func() {}}
	within, spare := filepath.Join(l.path, innerDir, "data"), ""
	if w.binary != "" {
		spare = filepath.Join(binfile.DataPath(binfile.Program{Path: w.binary}), filepath.Base(l.path))
	}
	switch info, err := os.Stat(l.path); {
	case exists(filepath.Dir(within)):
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

// legacyHome is the home that programs of an earlier version know: they follow no link.
func (l layout) legacyHome() string { return resolveDir(l.Path) }

// legacyCanCopy reports whether a program of an earlier version can make its copy, without
// which it does not start on trial.
func (l layout) legacyCanCopy() bool { return !l.Nameless && mayWrite(filepath.Dir(l.Path)) == nil }

// legacyCanRestore reports whether it could put a copy back. It renames the data as a whole.
func (l layout) legacyCanRestore() bool {
	return !l.Nameless && len(l.skip) == 0 && canCreateBeside(l.legacyHome()) && l.home == l.path
}

// skips reports whether path, which lies among the data, is none of them.
func (l layout) skips(path string) bool {
	dir, name := filepath.Split(path)
	if filepath.Clean(dir) == l.path && (name == innerDir || name == "lost+found") {
		return true
	}
	return slices.ContainsFunc(l.skip, func(skip string) bool {
		skipDir, base := filepath.Split(skip)
		// The library's files beside a program or a record are named after it.
		hidden := strings.HasPrefix(name, ".") && strings.HasPrefix(strings.TrimLeft(name, "."), base+".")
		return dir == skipDir && (name == base || name == base+".lock" || hidden)
	})
}

// logSuffixes end the names of the files that belong to an SQLite database. What is not written to its
// file yet lies in a log. Half of it is lost without the log, and with the log of another
// database all may be. So they are copied, put back and put aside together.
func logSuffixes() []string { return []string{"-wal", "-journal", shmSuffix} }

// shmSuffix is the log that SQLite makes anew: it is moved with the others, and not copied.
const shmSuffix = "-shm"

// walk calls f for all that belongs to the data at root, which may be a copy: a directory
// before what is in it. Root and rest together are the path. It opens no file: to close one
// would take this process's locks on it away.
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
		case errors.Is(e, fs.ErrNotExist): // the server is at work
		case e != nil:
			return e
		case info.IsDir():
			err = l.walkDir(root, rest, info, f)
		case info.Mode().IsRegular(), info.Mode()&fs.ModeSymlink != 0: // whoever listens makes sockets and pipes anew
			err = f(rest, info)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// canCreateBeside reports whether files can be made beside path, on its file system.
func canCreateBeside(path string) bool {
	parent := filepath.Dir(path)
	err := mayWrite(parent)
	return parent != path && (err == nil || errors.Is(err, fs.ErrNotExist)) && !mountPoint(path)
}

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

// resolve is path without links, also if what it leads to is not there.
func resolve(path string) string {
	real, err := filepath.EvalSymlinks(path)
	if err == nil {
		return real
	}
	if !errors.Is(err, fs.ErrNotExist) || filepath.Dir(path) == path { // a loop, for example: the host will be told
		return path
	}
	dir := resolve(filepath.Dir(path))
	if target, err := os.Readlink(path); err == nil && absolute(dir, target) != path {
		return resolveDir(absolute(dir, target))
	}
	return filepath.Join(dir, filepath.Base(path))
}

// resolveDir is path with no link before its last element.
func resolveDir(path string) string {
	if dir, err := filepath.EvalSymlinks(filepath.Dir(path)); err == nil {
		return filepath.Join(dir, filepath.Base(path))
	}
	return path
}

// below reports whether path lies in dir, at any depth.
func below(dir, path string) bool {
	return path != dir && strings.HasPrefix(path, strings.TrimSuffix(dir, string(filepath.Separator))+string(filepath.Separator))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
