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

// A program that is replaced leaves the copy for itself, if that is soon made: it is durable
// before the next program lies at its path, and so that one, on trial, need not wait for the
// disk before it opens the data. The name of the copy is durable before the clients leave.
// Whoever finds it under that name alone, after a power cut, knows that it is whole: the
// program that looks for it would not run otherwise.

// reservedSuffix ends the name of such a copy until it has its own.
const reservedSuffix = ".left"

// Reserve makes the file for the copy, empty, with a name that no power cut takes away.
// Without one the next program makes the copy.
func (s *Set) Reserve() {
	l := s.layout()
	if s.NoCopy || !s.settled.Load() || !quickToCopy(l.path) {
		return
	}
	path := l.copyPath(s.Version) + reservedSuffix
	if errors.Join(makeDir(filepath.Dir(path)), remove(path)) != nil {
		return
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o200) // fill lets it be read, last of all
	if err != nil {
		return
	}
	if errors.Join(f.Close(), durable.SyncDir(filepath.Dir(path))) != nil {
		_ = remove(path)
		return
	}
	s.reserved.Store(true)
}

// Release gives the place up.
func (s *Set) Release() {
	if s.reserved.Swap(false) {
		_ = remove(s.layout().copyPath(s.Version) + reservedSuffix)
	}
}

// Leave is called before another program takes the data over, so that its trial has a fresh copy.
// A program that is put back itself leaves all as it is.
func (s *Set) Leave() error {
	if s.trial.Load() {
		return nil
	}
	return s.clearOwnCopy(s.layout())
}

// clearOwnCopy takes an older copy for this version out of the way.
func (s *Set) clearOwnCopy(l layout) error {
	if !s.reserved.Load() {
		if err := remove(l.copyPath(s.Version) + reservedSuffix); err != nil {
			return err
		}
	}
	return l.dateAll(only(s.Version))
}

// MakeWay is called in the turn of this member, while it still serves. What was said of the data
// is no news any more. A next program of an earlier version would remove the copies of all
// others.
func (s *Set) MakeWay(legacy bool) error {
	l := s.layout()
	n, err := l.readNote()
	if err == nil && s.trial.Load() { // a rollback ends the trial
		n, err = s.finishTrial(l, n)
	}
	var next note
	if n.Outcome.State == tracking.DataUnchecked { // that holds on if the turn comes to nothing
		next.Outcome = n.Outcome
	}
	if err == nil && n != next {
		err = l.writeNote(next)
	}
	if err == nil {
		err = s.clearOwnCopy(l)
	}
	if err == nil && legacy {
		err = l.dateAll(func(string) bool { return true })
	}
	if err == nil && !s.NoCopy {
		if err := l.reserveSpace(); err != nil {
			s.Logger.Warn("cannot reserve space for restoring the data on a full disk", "error", err)
		}
	}
	return err
}

// LeaveCopy copies the data, which the host has closed.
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
		// Nobody may take it for whole, also after a power cut.
		s.Release()
		_ = durable.SyncDir(filepath.Dir(path))
		s.Logger.Warn("cannot leave a copy of the data, the next version makes it", "error", err)
	}
}

// quickToCopy reports whether the data at path are one file that takes no time to copy.
func quickToCopy(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && 0 < info.Size() && info.Size() <= chunkSize && !hasLogs(path)
}

// fill copies the file from into the empty file at path, durably.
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

// restoreName gives the copy that belongs at path its name again, if a power cut took that away.
// One that was not finished cannot be read yet: it is a place that was given up.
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
