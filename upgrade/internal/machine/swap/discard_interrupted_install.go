package swap

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// discard removes the prepared files. If a Commit was interrupted before it replaced the server's binary, discard
// restores the companions that were already replaced, so that they match the binary.
func (s *swap) discard(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	list, err := s.loadList()
	if err != nil {
		return err
	}
	if list != nil && list.Complete { // a Commit may have begun
		if err := s.abandonCommit(ctx, list); err != nil {
			return err
		}
	}
	return s.clear(s.listedFiles(list))
}

// abandonCommit leaves the installed and previous files consistent after a Commit of list that may have stopped at any
// point, so that the prepared files can be removed.
func (s *swap) abandonCommit(ctx context.Context, list *List) error {
	// The Commit may have turned only some of the replaced files into previous files. The others must follow, or the
	// previous files would mix two releases.
	if err := s.finishRotation(list); err != nil {
		return err
	}

	waiting, err := s.renamePending(list)
	if err != nil {
		return err
	}
	if !waiting { // the Commit is complete, so there is nothing to undo
		return nil
	}

	// The old binary is still installed, so it needs its old companions back.
	if err := s.undoCompanions(ctx, list); err != nil {
		return err
	}

	// Invalidate the list before the caller removes the prepared files. After a crash, a valid list with missing files
	// would look like a partial Commit. A rename works even on a full disk.
	if err := s.fs.Rename(binfile.ListPath(s.binary), binfile.RetiredPath(s.binary)); err != nil {
		return err
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// finishRotation completes an interrupted rotate, the step that makes the replaced files the previous ones. Once some
// previous files have been overwritten, the others must follow, or Restore would mix files of two releases.
func (s *swap) finishRotation(l *List) error {
	// A rollback rotates last, so its rotation is due once the server's binary is installed.
	if l.Back {
		if waiting, err := s.renamePending(l); err != nil || waiting {
			return err
		}
		return s.rotate(l)
	}

	begun, err := s.rotationBegun(l)
	if err != nil || !begun {
		return err
	}
	return s.rotate(l)
}

// rotationBegun reports whether the upgrade l has begun to turn the replaced files into the previous ones (see rotate).
func (s *swap) rotationBegun(l *List) (begun bool, err error) {
	// The rotation renames each file that is to be kept, so its temporary name (KeptPath) disappears.
	for _, f := range l.Files {
		_, exists, err := s.lstat(binfile.KeptPath(s.sibling(f.Name)))
		if err != nil {
			return false, err
		}
		if f.Keep && !exists {
			begun = true
		}
	}

	// The rotation also removes the outdated previous files that l.Drop names.
	for _, name := range l.Drop {
		_, exists, err := s.lstat(s.sibling(name).PreviousPath())
		if err != nil {
			return false, err
		}
		if !exists {
			begun = true
		}
	}
	return begun, nil
}

// renamePending reports whether the server's binary in l is still waiting to be renamed into place.
func (s *swap) renamePending(l *List) (bool, error) {
	_, exists, err := s.lstat(s.sibling(l.Files[len(l.Files)-1].Name).NextPath())
	return exists, err
}

// undoCompanions restores the extra files (companions) that an unfinished Commit of l has already replaced, so that
// they match the server's binary, which it has not.
func (s *swap) undoCompanions(ctx context.Context, l *List) error {
	changed := false
	companions := l.Files[:len(l.Files)-1]
	for _, file := range companions {
		restored, err := s.undoCompanion(ctx, l, file)
		if err != nil {
			return err
		}
		changed = changed || restored
	}

	if !changed {
		return nil
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// undoCompanion restores the companion f if a Commit of l has replaced it, and reports whether it did.
func (s *swap) undoCompanion(ctx context.Context, l *List, f listFile) (restored bool, err error) {
	companion := s.sibling(f.Name)
	now, exists, err := s.lstat(companion.Path)
	if err != nil {
		return false, err
	}
	if !exists || f.Old.File(now) { // the companion is gone, or is still the old file
		return false, nil
	}

	replacedByCommit, err := s.isNew(ctx, f, now)
	if err != nil {
		return false, err
	}
	if !replacedByCommit {
		return false, nil // someone else has replaced the companion, so it stays
	}

	from := companion.PreviousPath()
	if l.Back && f.Keep { // a rollback renames the old file to PreviousPath only at its end
		from = binfile.KeptPath(companion)
	}
	restored, err = s.restoreFile(ctx, companion, from)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a missing old file is no error: there is nothing to restore
		return false, fmt.Errorf("restore %s: %w", f.Name, err)
	}
	return restored, nil
}
