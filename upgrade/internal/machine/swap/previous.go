package swap

import (
	"context"
	"fmt"
	"io/fs"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// Previous returns the digest of the previous binary, which Restore would install. It reads the whole file. If there is
// none, the error wraps fs.ErrNotExist.
func (e *Executable) Previous(ctx context.Context) (archive.Digest, error) {
	s, err := e.Swap("read the previous binary of")
	if err != nil {
		return "", err
	}
	path, err := s.previousPath()
	if err != nil {
		return "", s.wrap(err)
	}
	d, _, err := s.digest(ctx, path)
	return d, s.wrap(err)
}

// previousPath returns the current path of the binary that a rollback would restore. That is PreviousPath or, after an
// interrupted rollback, the temporary name KeptPath.
func (s *swap) previousPath() (string, error) {
	path := s.binary.PreviousPath()
	l, err := s.loadList()
	if err != nil {
		return "", err
	}
	if l == nil || !l.Complete || !l.Back { // no rollback is in progress
		return path, nil
	}

	stillPrepared, err := s.renamePending(l)
	if err != nil {
		return "", err
	}
	_, hasKept, err := s.lstat(binfile.KeptPath(s.binary))
	if err != nil {
		return "", err
	}

	// A rollback renames the prepared binary into place, and then the replaced binary from KeptPath to PreviousPath.
	if hasKept && !stillPrepared {
		// The rollback has stopped between these two renames. Restore would finish the second one, and so restore the
		// binary that is now at KeptPath.
		return binfile.KeptPath(s.binary), nil
	}
	return path, nil
}

// OriginOfPrevious determines whether the binary that Restore would install is the old or new binary of p, another
// file, or missing. Callers use it to verify that a rollback would restore the right binary.
func OriginOfPrevious(e *Executable, ctx context.Context, p Pair) (Origin, error) {
	s, err := e.Swap("read the previous binary of")
	if err != nil {
		return Missing, err
	}
	path, err := s.previousPath()
	if err != nil {
		return Missing, s.wrap(err)
	}
	w, err := s.origin(ctx, path, p)
	return w, s.wrap(err)
}

// origin determines whether the file at path is the old or new binary of p, another file, or missing.
func (s *swap) origin(ctx context.Context, path string, p Pair) (Origin, error) {
	info, exists, err := s.lstat(path)
	if err != nil || !exists {
		return Missing, err
	}
	return p.Origin(info, func() (archive.Digest, error) {
		d, _, err := s.digest(ctx, path)
		return d, err
	})
}

// Forget deletes the previous binary and its companions. The binary is deleted first, because without it no companion
// is ever restored.
func (e *Executable) Forget(ctx context.Context) error {
	return e.do("remove the previous binary of", func(s *swap) error { return s.forget(ctx) })
}

// forget durably deletes the previous binary and then its companions. It fails while a new binary is prepared.
func (s *swap) forget(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	if err := s.requireNothingPrepared(); err != nil {
		return err
	}
	if err := s.discard(ctx); err != nil {
		return err
	}

	// The binary goes first, because without it no companion is ever restored.
	if err := s.removePrevious(s.binary); err != nil {
		return err
	}
	return s.removePrevious(s.companions...)
}

// requireNothingPrepared returns an error if a completely prepared binary still waits to be installed.
func (s *swap) requireNothingPrepared() error {
	l, err := s.loadList()
	if err != nil || l == nil || !l.Complete {
		return err
	}

	waiting, err := s.renamePending(l)
	if err != nil {
		return err
	}
	if waiting {
		return fmt.Errorf("a binary is prepared; commit or discard it first: %w", fs.ErrExist)
	}
	return nil
}

// removePrevious durably deletes the previous version of each file that has one.
func (s *swap) removePrevious(files ...binfile.Program) error {
	removed := false
	for _, file := range files {
		_, exists, err := s.lstat(file.PreviousPath())
		if err != nil {
			return err
		}
		if !exists {
			continue
		}
		if err := s.remove(file.PreviousPath()); err != nil {
			return err
		}
		removed = true
	}

	if !removed {
		return nil
	}
	return s.fs.SyncDir(s.binary.Dir())
}
