package datafiles

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/durable"
)

// unfinishedSuffix marks a copy that is still being written or removed.
const unfinishedSuffix = ".new"

// copy copies the data at from to path, such that a crash leaves a complete copy or none. It does nothing if from does
// not exist.
func (l layout) copy(path, from string) error {
	info, err := os.Lstat(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	if err := errors.Join(makeDir(filepath.Dir(path)), removeLogs(path)); err != nil {
		return err
	}
	if info.IsDir() {
		return createAtomically(path, func(next string) error { return l.copyDir(next, from) })
	}
	return l.copyFileWithLogs(path, from)
}

// copyFileWithLogs copies the single file from to path, with any SQLite logs. The main file is copied last, so its
// presence in the copy implies that the logs are complete. After an error, the partial copy is removed.
func (l layout) copyFileWithLogs(path, from string) error {
	err := l.walk(from, func(rest string, info fs.FileInfo) error {
		if rest == shmSuffix {
			return nil // SQLite recreates its shared-memory file
		}
		return createAtomically(path+rest, func(next string) error {
			return copyEntry(next, from+rest, info, l.progress)
		})
	})
	if err != nil {
		err = errors.Join(err, remove(path))
	}
	return err
}

// createAtomically calls create with a temporary path, and then durably renames the result to path.
func createAtomically(path string, create func(next string) error) error {
	next := path + unfinishedSuffix
	if err := removeAll(next); err != nil { // left by an interrupted start
		return err
	}
	if err := create(next); err != nil {
		return errors.Join(err, removeAll(next)) // frees the space if the disk is full
	}
	if err := os.Rename(next, path); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}

// copyDir durably copies the data directory from to the new directory to, without the excluded paths.
func (l layout) copyDir(to, from string) (err error) {
	syncs := newSyncGroup()
	defer func() { err = cmp.Or(err, syncs.wait()) }()

	var dirs []entry
	err = l.walk(from, func(rest string, info fs.FileInfo) error {
		if info.IsDir() {
			dirs = append(dirs, entry{rest, info})
			return os.Mkdir(to+rest, 0o700)
		}
		if info.Mode()&fs.ModeSymlink != 0 {
			return copySymlink(to+rest, from+rest)
		}

		out, err := copyUnsynced(to+rest, from+rest, info, l.progress)
		if err != nil {
			return err
		}
		return syncs.start(func() error { return syncAndClose(out) })
	})
	if err != nil {
		return err
	}

	// Directories come last, because creating their entries changes their times and needs write permission.
	for _, dir := range slices.Backward(dirs) {
		if err := copyMetadata(to+dir.rest, dir.info); err != nil {
			return err
		}
		if err := syncs.start(func() error { return durable.SyncDir(to + dir.rest) }); err != nil {
			return err
		}
	}
	return nil
}

// An entry is a file or directory visited by walk.
type entry struct {
	rest string
	info fs.FileInfo
}

// copyEntry durably copies a file or symbolic link, overwriting any file at to.
func copyEntry(to, from string, info fs.FileInfo, progress func()) error {
	if info.Mode()&fs.ModeSymlink != 0 {
		return copySymlink(to, from)
	}

	out, err := copyUnsynced(to, from, info, progress)
	if err != nil {
		return err
	}
	return syncAndClose(out)
}

func syncAndClose(f *os.File) error { return errors.Join(f.Sync(), f.Close()) }

// copySymlink creates a symbolic link at to with the same target as the link from, replacing any file there.
func copySymlink(to, from string) error {
	target, err := os.Readlink(from)
	if err != nil {
		return err
	}
	_ = os.Remove(to)
	return os.Symlink(target, to)
}

// copyUnsynced copies the regular file from, described by info, overwriting any file at to. It returns the copy, which
// the caller must sync and close. It ignores a failure to set the metadata of an existing file, which another user may
// own.
func copyUnsynced(to, from string, info fs.FileInfo, progress func()) (*os.File, error) {
	in, err := os.Open(from)
	if err != nil {
		return nil, err
	}
	defer in.Close()

	if durable.IsSymlink(to) {
		_ = os.Remove(to) // if the link stays, OpenFile refuses it
	}
	existed := exists(to)
	out, err := durable.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return nil, err
	}

	err = copyBytes(out, in, info.Size(), progress)
	if err == nil {
		metadataErr := copyMetadata(to, info)
		if !existed {
			err = metadataErr
		}
	}
	progress()
	if err != nil {
		return nil, errors.Join(err, out.Close())
	}
	return out, nil
}

// copyMetadata gives path the permissions and modification time in info and, if the process is root, the owner.
func copyMetadata(path string, info fs.FileInfo) error {
	if err := copyOwner(path, info); err != nil {
		return err
	}
	return errors.Join(os.Chmod(path, info.Mode().Perm()), os.Chtimes(path, info.ModTime(), info.ModTime()))
}

// makeDir durably creates dir, unless it exists.
func makeDir(dir string) error {
	err := os.Mkdir(dir, 0o700)
	if err == nil {
		return durable.SyncDir(filepath.Dir(dir))
	}
	if errors.Is(err, fs.ErrExist) || exists(dir) {
		return nil
	}
	return err
}

// rename durably renames a copy and its SQLite logs within their directory. After a crash, the copy is complete under
// whichever name it has.
func rename(to, from string) error {
	if err := removeLogs(to); err != nil {
		return err
	}

	// The logs keep their old names too, until the main file has followed.
	if err := duplicateLogs(to, from); err != nil {
		return err
	}

	if err := os.Rename(from, to); err != nil {
		return err
	}
	if err := durable.SyncDir(filepath.Dir(to)); err != nil {
		return err
	}
	return removeLogs(from)
}

// duplicateLogs durably makes the SQLite logs of the file from available as logs of the file to: as hard links, or else
// as copies. It skips the shared-memory file, which SQLite recreates.
func duplicateLogs(to, from string) error {
	for _, log := range logSuffixes() {
		info, err := os.Lstat(from + log)
		if err != nil || log == shmSuffix {
			continue
		}
		if os.Link(from+log, to+log) != nil {
			err = copyEntry(to+log, from+log, info, func() {})
		}
		if err := errors.Join(err, durable.SyncDir(filepath.Dir(to))); err != nil {
			return err
		}
	}
	return nil
}

// remove removes the copy at path, if it exists. A crash never leaves a partial copy that looks complete: a directory
// is first marked as unfinished, and SQLite logs are removed last.
func remove(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return removeLogs(path)
	case err != nil:
		return err
	case !info.IsDir():
		return removeFile(path)
	case strings.HasSuffix(path, unfinishedSuffix):
		return removeAll(path)
	}

	unfinished := path + unfinishedSuffix
	err = errors.Join(removeAll(unfinished), os.Rename(path, unfinished), durable.SyncDir(filepath.Dir(path)))
	if err != nil {
		return err
	}
	return removeAll(unfinished)
}

// removeFile removes a copy that is a single file. Its SQLite logs follow once that is durable.
func removeFile(path string) error {
	if err := os.Remove(path); err != nil {
		return err
	}
	if !hasLogs(path) {
		return nil
	}

	if err := durable.SyncDir(filepath.Dir(path)); err != nil {
		return err
	}
	return removeLogs(path)
}

// removeAll is like os.RemoveAll, but also removes directories that lack write permission.
func removeAll(path string) error {
	if os.RemoveAll(path) == nil {
		return nil
	}
	_ = filepath.WalkDir(path, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			_ = os.Chmod(path, 0o700)
		}
		return nil
	})
	return os.RemoveAll(path)
}

// hasLogs reports whether path has auxiliary SQLite files, such as a write-ahead log.
func hasLogs(path string) bool {
	return slices.ContainsFunc(logSuffixes(), func(log string) bool { return exists(path + log) })
}

// removeLogs removes the auxiliary SQLite files of path.
func removeLogs(path string) (err error) {
	for _, log := range logSuffixes() {
		if exists(path + log) {
			err = errors.Join(err, os.Remove(path+log))
		}
	}
	return err
}
