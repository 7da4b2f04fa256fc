package datafiles

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/tracking"
)

// If the data is quick to copy, the old process copies it before the new binary is installed, so that the new process
// can open the data without waiting for the disk. The copy's temporary name is made durable before the drain, and its
// content before the binary is renamed. If a power failure leaves the copy under that name, the new binary can still
// rely on it: had the copy not been finished, that binary would not be running.

// reservedSuffix marks the temporary name of a copy made by the old process.
const reservedSuffix = ".left"

// Reserve durably creates the empty file into which LeaveCopy will copy the data for a rollback. Doing so before the
// drain shortens the wait for clients. If the data is not quick to copy, or Reserve fails, the next binary makes the
// copy instead.
func (s *Set) Reserve() {
	l := s.layout()
	if s.NoCopy || !s.settled.Load() || !quickToCopy(l.path) { // settled means that this binary is confirmed
		return
	}

	path := l.copyPath(s.Version) + reservedSuffix
	if errors.Join(makeDir(filepath.Dir(path)), remove(path)) != nil {
		return
	}

	// The file is write-only for now. It becomes readable once the copy is complete.
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o200)
	if err != nil {
		return
	}
	if errors.Join(f.Close(), durable.SyncDir(filepath.Dir(path))) != nil {
		_ = remove(path)
		return
	}
	s.reserved.Store(true)
}

// Release removes the placeholder file that Reserve created for a copy of the data, unless the copy has been made.
func (s *Set) Release() {
	if s.reserved.Swap(false) {
		_ = remove(s.layout().copyPath(s.Version) + reservedSuffix)
	}
}

// Leave moves older copies for this version out of the way before another binary takes over the data, so that its trial
// gets a fresh copy. It does nothing if this binary is itself on trial, and so is being rolled back.
func (s *Set) Leave() error {
	if s.trial.Load() {
		return nil
	}
	return s.clearOwnCopy(s.layout())
}

// clearOwnCopy frees the path for a new copy of this version's data. It moves an existing copy to a timestamped name,
// and removes a placeholder file left by an earlier attempt.
func (s *Set) clearOwnCopy(l layout) error {
	if !s.reserved.Load() {
		if err := remove(l.copyPath(s.Version) + reservedSuffix); err != nil {
			return err
		}
	}
	return l.dateAll(only(s.Version))
}

// BeginTurn prepares for the replacement of the binary while the server is still serving. It clears the last rollback's
// outcome, frees the path for a new copy, and reserves space for a restore.
func (s *Set) BeginTurn() error {
	l := s.layout()
	state, err := l.readNote()
	if err != nil {
		return err
	}
	if s.trial.Load() { // a rollback ends the trial
		state, err = s.finishTrial(l, state)
		if err != nil {
			return err
		}
	}

	// Clear the stored state, except for a warning, which still applies if the turn is abandoned.
	var next note
	if state.Outcome.State == tracking.DataUnchecked {
		next.Outcome = state.Outcome
	}
	if state != next {
		if err := l.writeNote(next); err != nil {
			return err
		}
	}

	if err := s.clearOwnCopy(l); err != nil {
		return err
	}

	if s.NoCopy {
		return nil
	}
	if err := l.reserveSpace(); err != nil {
		s.Logger.Warn("cannot reserve space for restoring the data on a full disk", "error", err)
	}
	return nil
}

// LeaveCopy copies the data, which the application has closed, into the file created by Reserve, so that the next
// binary can start without first making a copy for a rollback. If there is no such file or the copy fails, the next
// binary makes the copy.
func (s *Set) LeaveCopy(ctx context.Context) {
	if !s.reserved.Load() {
		return
	}

	l := s.layout()
	path := l.copyPath(s.Version)
	if err := l.fillReserved(ctx, path); err != nil {
		// Remove the partial copy durably, so that it is never mistaken for a complete one.
		s.Release()
		_ = durable.SyncDir(filepath.Dir(path))
		s.Logger.Warn("cannot leave a copy of the data, the next version makes it", "error", err)
		return
	}
	s.reserved.Store(false)
}

// fillReserved copies the data into the file that is reserved for the copy at path, and renames that file to path.
func (l layout) fillReserved(ctx context.Context, path string) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	if err := errors.Join(removeLogs(path), fill(path+reservedSuffix, l.path)); err != nil {
		return err
	}
	return os.Rename(path+reservedSuffix, path)
}

// quickToCopy reports whether the data at path is a single non-empty file of at most chunkSize, without SQLite logs.
// The old process copies only such data itself, and leaves anything else to the new binary.
func quickToCopy(path string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	return 0 < info.Size() && info.Size() <= chunkSize && !hasLogs(path)
}

// fill copies the file from into the empty file at path, durably. It fails if the data is no longer a single small
// file.
func fill(path, from string) error {
	if !quickToCopy(from) {
		return fs.ErrInvalid
	}

	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return err
	}

	out, err := durable.OpenFile(path, os.O_WRONLY)
	if err != nil {
		return err
	}
	err = copyBytes(out, in, info.Size(), func() {})
	if err == nil {
		err = copyMetadata(path, info)
	}
	return errors.Join(err, out.Sync(), out.Close())
}

// restoreName renames a finished copy from its temporary name to path, in case a power failure undid that rename. An
// empty or unreadable file was never finished, and is removed.
func restoreName(path string) error {
	info, err := os.Lstat(path + reservedSuffix)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Size() == 0 || info.Mode()&0o400 == 0:
		return remove(path + reservedSuffix)
	}
	if err := os.Rename(path+reservedSuffix, path); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}
