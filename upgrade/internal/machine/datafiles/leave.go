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
	if s.NoCopy || !s.settled.Load() || !quickToCopy(l.path) {
		return
	}
	path := l.copyPath(s.Version) + reservedSuffix
	if errors.Join(makeDir(filepath.Dir(path)), remove(path)) != nil {
		return
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o200) // fill makes it readable once it is complete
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
// outcome, frees the path for a new copy, and reserves space for a restore. If the next binary has an older library
// version (legacy), BeginTurn also moves all data copies to timestamped names, since that binary would otherwise remove
// them.
func (s *Set) BeginTurn(legacy bool) error {
	l := s.layout()
	n, err := l.readNote()            // the data's state file
	if err == nil && s.trial.Load() { // a rollback ends the trial
		n, err = s.finishTrial(l, n)
	}
	var next note
	if n.Outcome.State == tracking.DataUnchecked { // the warning still applies if the turn is abandoned
		next.Outcome = n.Outcome
	}
	if err == nil && n != next {
		err = l.writeNote(next)
	}
	if err == nil {
		err = s.clearOwnCopy(l)
	}
	if err == nil && legacy {
		err = l.dateAll(anyVersion)
	}
	if err == nil && !s.NoCopy {
		if err := l.reserveSpace(); err != nil {
			s.Logger.Warn("cannot reserve space for restoring the data on a full disk", "error", err)
		}
	}
	return err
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
	err := context.Cause(ctx)
	if err == nil {
		err = errors.Join(removeLogs(path), fill(path+reservedSuffix, l.path))
	}
	if err == nil {
		err = os.Rename(path+reservedSuffix, path)
	}
	if err == nil {
		s.reserved.Store(false)
	} else {
		// Remove the partial copy durably, so that it is never mistaken for a complete one.
		s.Release()
		_ = durable.SyncDir(filepath.Dir(path))
		s.Logger.Warn("cannot leave a copy of the data, the next version makes it", "error", err)
	}
}

// quickToCopy reports whether the data at path is a single non-empty file of at most chunkSize, without SQLite logs.
// The old process copies only such data itself, and leaves anything else to the new binary.
func quickToCopy(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && 0 < info.Size() && info.Size() <= chunkSize && !hasLogs(path)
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
