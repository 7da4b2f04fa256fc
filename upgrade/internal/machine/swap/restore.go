package swap

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// restore discards any prepared files and reinstalls the previous ones. Unless the disk is full, the previous files
// also stay at their paths, so the call can be repeated. Without syncDir, a crash may undo the rename of the server's
// binary.
func (s *swap) restore(ctx context.Context, syncDir bool) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	previous, exists, err := s.lstat(s.binary.PreviousPath())
	if err != nil {
		return err
	}
	if !exists {
		return fmt.Errorf("no previous binary is kept: %w", fs.ErrNotExist)
	}
	if !previous.Mode.IsRegular() {
		return fmt.Errorf("%s is not a regular file but %v: %w", s.binary.PreviousPath(), previous.Mode.Type(), fs.ErrInvalid)
	}

	if err := s.discard(ctx); err != nil {
		return err
	}
	return s.RestoreAll(ctx, syncDir)
}

// RestoreAll reinstalls the previous versions of the companions (the extra files that were replaced with the binary),
// and then the previous binary. The rename of the binary is durable only if syncDir is set.
func (s *swap) RestoreAll(ctx context.Context, syncDir bool) error {
	if err := s.restoreCompanions(ctx); err != nil {
		return err
	}

	if _, err := s.restoreFile(ctx, s.binary, s.binary.PreviousPath()); err != nil {
		return err
	}
	if !syncDir {
		return nil
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// restoreCompanions reinstalls the previous versions of the companions. It syncs them, because they must be durable
// before the binary follows.
func (s *swap) restoreCompanions(ctx context.Context) error {
	changed := false
	for _, companion := range s.companions {
		_, exists, err := s.lstat(companion.Path)
		if err != nil {
			return err
		}
		if !exists {
			continue // the companion has since been removed, so the server does not need it
		}

		// A companion that has no previous version (ErrNotExist) stays as it is.
		restored, err := s.restoreFile(ctx, companion, companion.PreviousPath())
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("companion %s: %w", companion.Base(), err)
		}
		changed = changed || restored
	}

	if !changed {
		return nil
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// restoreFile atomically installs the file source at p.Path, and reports whether that was necessary. It renames a hard
// link or copy of source, so that source stays too, unless the disk is full.
func (s *swap) restoreFile(ctx context.Context, p binfile.Program, source string) (bool, error) {
	sourceInfo, err := s.fs.Lstat(source)
	if err != nil {
		return false, err
	}
	installed, exists, err := s.lstat(p.Path)
	if err != nil {
		return false, err
	}
	if exists && installed.Same(sourceInfo) { // a rename between two names of one file does nothing
		return false, nil
	}

	// Link or copy source to a temporary name.
	if err := s.remove(p.NextPath()); err != nil {
		return false, err
	}
	err = s.linkOrCopyFile(ctx, p, source, p.NextPath())

	switch {
	case err == nil:
		err = s.fs.Rename(p.NextPath(), p.Path)
	case durable.IsNoSpace(err):
		// There is no space for the temporary name, so move source itself.
		err = s.fs.Rename(source, p.Path)
	}
	if err != nil {
		return false, errors.Join(err, s.remove(p.NextPath()))
	}
	return true, nil
}

// linkOrCopyFile hard-links from, a version of the file p, to the path to. It copies if the kernel refuses the link.
func (s *swap) linkOrCopyFile(ctx context.Context, p binfile.Program, from, to string) error {
	err := s.fs.Link(from, to)
	if linkRefused(err) {
		return s.copyFile(ctx, p, from, to)
	}
	return err
}
