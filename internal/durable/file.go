package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// tempMark precedes the random suffix in the name of a temporary file: ".run.json.tmp-482917" for "run.json".
const tempMark = ".tmp-"

// WriteFile atomically creates or replaces the file at path. After a crash at any point, path holds either the complete
// old content or all of data. Once WriteFile has returned nil, the new content also survives a power loss.
//
// The new file has the mode perm (before the umask) and belongs to the user of the process. Root gives it to the owner
// of the old file or of the directory: see [Disown]. A symbolic link at path is replaced, not followed. Concurrent
// writers never mix their contents; the last rename wins.
//
// After an error, path still holds the old content, unless the error wraps [ErrUnsynced]. The temporary file is
// removed; use [SweepTemps] for those left by a crash. A failed fsync is not retried, because the kernel may drop the
// pages that it could not write and report success the second time.
func WriteFile(path string, data []byte, perm fs.FileMode) error {
	f, err := createTemp(path, perm)
	if err != nil {
		return fmt.Errorf("durable: write %s: %w", path, err)
	}

	disown(f.Name(), path)
	err = writeAndClose(f, data)
	if err == nil {
		err = renameSynced(os.Rename, f.Name(), path)
	}
	if err == nil {
		return nil
	}

	// With ErrUnsynced, the rename has happened, and no temporary file is left.
	if !errors.Is(err, ErrUnsynced) {
		err = errors.Join(err, os.Remove(f.Name()))
	}
	return fmt.Errorf("durable: write %s: %w", path, err)
}

// writeAndClose writes data to f and syncs it. It always closes f, and returns the first error.
func writeAndClose(f *os.File, data []byte) error {
	_, err := f.Write(data)
	if err == nil {
		err = f.Sync()
	}

	closeErr := f.Close()
	if err != nil {
		return err
	}
	return closeErr
}

// renameSynced renames within a directory, durably. It opens the directory first, so that a
// process without a free descriptor fails before anything has changed.
func renameSynced(rename func(from, to string) error, from, to string) error {
	dir, err := os.Open(filepath.Dir(to))
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := rename(from, to); err != nil {
		return err
	}
	if err := syncOpenDir(dir); err != nil {
		return fmt.Errorf("%w: %w", ErrUnsynced, err)
	}
	return nil
}

// FreeLater speeds up a rename over the file at path. It holds the file open, so that the rename does not have to free
// its disk blocks. Call free after the rename to release them in the background.
func FreeLater(path string) (free func()) {
	if runtime.GOOS == "windows" { // Windows cannot replace an open file
		return func() {}
	}
	f, err := OS{}.Open(path)
	if err != nil {
		return func() {}
	}
	return func() { go f.Close() }
}

// ErrUnsynced means that a file was replaced, but its directory could not be synced. The new content is visible, but a
// crash may restore the old content.
var ErrUnsynced = errors.New("replaced, but a crash may undo it")

// SweepTemps removes the temporary files left by processes that crashed while writing path. The caller must ensure that
// no write of path is in progress.
func SweepTemps(path string) error {
	dir, name := filepath.Split(path)
	if dir == "" {
		dir = "."
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("durable: sweep next to %s: %w", path, err)
	}

	var errs []error
	for _, e := range entries {
		// A temporary file is a regular file whose name has only digits after the prefix. A user's file may have the
		// same prefix.
		suffix, hasPrefix := strings.CutPrefix(e.Name(), "."+name+tempMark)
		if !hasPrefix || strings.Trim(suffix, "0123456789") != "" || !e.Type().IsRegular() {
			continue
		}
		if err := os.Remove(filepath.Join(dir, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, fmt.Errorf("durable: sweep next to %s: %w", path, err))
		}
	}
	return errors.Join(errs...)
}

// createTemp creates a new temporary file in the directory of path, so that a rename stays within one file system.
func createTemp(path string, perm fs.FileMode) (*os.File, error) {
	dir, name := filepath.Split(path)
	for range 10000 {
		temp := filepath.Join(dir, fmt.Sprintf(".%s%s%d", name, tempMark, rand.Uint32()))
		f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
		if !errors.Is(err, fs.ErrExist) {
			return f, err
		}
	}
	return nil, fmt.Errorf("no free name for a temporary file: %w", fs.ErrExist)
}
