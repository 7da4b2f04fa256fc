package archive

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"
)

// Sweep removes files that interrupted writers have left: temporary files of this package
// that no process has locked. Where files cannot be locked, it removes those that are
// unchanged for an hour. NewDir calls it.
func (d *Dir) Sweep(ctx context.Context) error {
	names, err := d.names(d.tmp())
	if err != nil {
		return fmt.Errorf("archive: sweep: %w", err)
	}
	for _, name := range names {
		if ctx.Err() != nil {
			return fmt.Errorf("archive: sweep: %w", context.Cause(ctx))
		}
		if !isTempName(name) {
			continue
		}

		path := filepath.Join(d.tmp(), name)
		info, err := d.fsys.Stat(path)
		if err != nil || !info.Mode().IsRegular() {
			continue // a writer leaves only regular files, and may have renamed this one since the listing
		}

		// A file that has vanished meanwhile needs no removal, so ErrNotExist is no failure.
		err = d.removeStale(path, info)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("archive: sweep: %w", err)
		}
	}
	return nil
}

// isTempName reports whether name has the form that create gives to temporary files.
func isTempName(name string) bool {
	digits, ok := strings.CutPrefix(name, tempPrefix)
	random, err := hex.DecodeString(digits)
	return ok && err == nil && len(random) == 16
}

// removeStale removes a temporary file that an interrupted Put has left behind. It spares a file that its writer still
// locks or, where locking is unavailable, that was modified within staleAfter.
func (d *Dir) removeStale(path string, info fs.FileInfo) error {
	f, err := d.fsys.Open(path)
	if err != nil {
		return err
	}
	defer f.Close() // hold the lock until the file is removed

	locked, heldByWriter := lock(f)
	if heldByWriter {
		return nil
	}
	if !locked && time.Since(info.ModTime()) < staleAfter {
		// Without locks, only the age shows whether the writer is alive.
		return nil
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fsys.Remove(path)
}
