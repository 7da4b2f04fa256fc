package durable

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// MakeSpare creates a spare file that reserves size bytes, so that [WriteSpare] works even when the disk is full.
func MakeSpare(spare string, size int, perm fs.FileMode) error {
	return WriteFile(spare, bytes.Repeat([]byte{' '}, size), perm) // real data, since a sparse file reserves nothing
}

// WriteSpare atomically replaces the file at path without needing free disk space. It writes data into the existing
// file spare, padded with spaces, and swaps the two files. The data must fit into spare. The old file becomes the new
// spare, so the call can be repeated if that file is large enough. On systems that cannot swap files, the spare is used
// up.
//
// If spare is missing, the error wraps fs.ErrNotExist. After an error, path still holds the old content, unless the
// error wraps [ErrUnsynced].
func WriteSpare(path, spare string, data []byte) error {
	if err := fillSpare(path, spare, data); err != nil {
		return fmt.Errorf("durable: write %s into the spare file: %w", path, err)
	}
	if err := renameSynced(exchange, spare, path); err != nil {
		return fmt.Errorf("durable: write %s into the spare file: %w", path, err)
	}
	return nil
}

// fillSpare overwrites spare in place with data, pads it with spaces to its present size, and syncs it. It fails if
// spare is too small, is not a regular file, or is the same file as path.
func fillSpare(path, spare string, data []byte) (err error) {
	spareInfo, err := os.Lstat(spare)
	if err != nil {
		return err
	}
	if pathInfo, err := os.Lstat(path); err == nil && os.SameFile(spareInfo, pathInfo) {
		return fmt.Errorf("%s is the same file: %w", spare, fs.ErrInvalid)
	}
	padding := spareInfo.Size() - int64(len(data))
	if !spareInfo.Mode().IsRegular() || padding < 0 {
		return fmt.Errorf("%s has too little free space for %d bytes: %w", spare, len(data), fs.ErrInvalid)
	}

	f, err := os.OpenFile(spare, os.O_WRONLY|noFollow, 0)
	if err != nil {
		return err
	}
	defer func() {
		closeErr := f.Close()
		if err == nil {
			err = closeErr
		}
	}()

	// The file may have been replaced since it was checked.
	if opened, err := f.Stat(); err != nil || !os.SameFile(spareInfo, opened) {
		return errors.Join(fs.ErrInvalid, err)
	}

	spaces := bytes.Repeat([]byte{' '}, int(padding))
	if _, err := io.Copy(f, io.MultiReader(bytes.NewReader(data), bytes.NewReader(spaces))); err != nil {
		return err
	}
	return f.Sync()
}
