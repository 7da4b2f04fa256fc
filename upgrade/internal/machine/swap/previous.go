package swap

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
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
	if hasKept && !stillPrepared {
		// The rollback's Commit has installed its binary, but has not renamed the replaced one from KeptPath to
		// PreviousPath. Restore would complete that rename first.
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

// PrepareBack prepares a rollback: the next Commit installs the previous binary, through a hard link or, if the kernel
// refuses that, a copy. Companions are included if they have a previous file.
func (e *Executable) PrepareBack(ctx context.Context) (Prepared, error) {
	s, err := e.Swap("prepare the rollback of")
	if err != nil {
		return Prepared{}, err
	}
	if err := s.discard(ctx); err != nil {
		return Prepared{}, s.wrap(err)
	}

	var targets []target
	for _, file := range slices.Concat(s.companions, []binfile.Program{s.binary}) {
		t, err := s.rollbackTarget(ctx, file)
		isCompanion := file.Path != s.binary.Path
		if isCompanion && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return Prepared{}, s.wrap(err)
		}
		targets = append(targets, t)
	}

	link := func(t target) (durable.Info, error) { return s.linkPrevious(ctx, t) }
	return s.prepareAll(ctx, targets, &List{Back: true}, link)
}

// rollbackTarget describes the replacement of the installed file p by its previous version, for preparing a rollback.
// The error wraps fs.ErrNotExist if either file is missing.
func (s *swap) rollbackTarget(ctx context.Context, p binfile.Program) (target, error) {
	installed, err := s.fs.Lstat(p.Path)
	if err != nil {
		return target{}, err
	}
	previous, exists, err := s.lstat(p.PreviousPath())
	switch {
	case err != nil:
		return target{}, err
	case !exists:
		return target{}, fmt.Errorf("no previous binary is kept of %s: %w", p.Base(), fs.ErrNotExist)
	case !installed.Mode.IsRegular():
		return target{}, fmt.Errorf("%s is not a regular file but %v: %w", p.Path, installed.Mode.Type(), fs.ErrInvalid)
	case !previous.Mode.IsRegular():
		return target{}, fmt.Errorf("%s is not a regular file but %v: %w", p.PreviousPath(), previous.Mode.Type(), fs.ErrInvalid)
	}

	// t.old describes the file to be replaced, and t.file its replacement, which here is the previous file.
	t := target{Program: p, old: installed, mode: previous.Mode}
	t.file.Name = p.PreviousPath()
	t.file.Size = previous.Size
	t.file.Digest, _, err = s.digest(ctx, p.PreviousPath())
	if err != nil {
		return t, err
	}

	// Keep the replaced file as the next rollback target, unless it is identical to its replacement.
	installedDigest, _, err := s.digest(ctx, p.Path)
	t.keep = installedDigest != t.file.Digest
	return t, err
}

// linkPrevious hard-links the previous file of t to t.NextPath, for Commit to install. It makes a copy if a link is
// refused or unsuitable, and returns the metadata of the link or copy.
func (s *swap) linkPrevious(ctx context.Context, t target) (durable.Info, error) {
	previous, err := s.fs.Lstat(t.PreviousPath())
	if err != nil {
		return durable.Info{}, err
	}

	// If the previous file is the installed one, renaming a link over it would do nothing.
	if previous.Same(t.old) {
		return s.copyPreviousToNext(ctx, t)
	}

	// If another server has locked the previous file, a link would make the next process run from that same file.
	if !s.isRunning(previous) && sysinfo.Locked(t.PreviousPath()) {
		s.note("another server still runs from the previous %s; a copy of it is put in place.", t.Base())
		return s.copyPreviousToNext(ctx, t)
	}

	err = s.fs.Link(t.PreviousPath(), t.NextPath())
	if linkRefused(err) {
		s.note("the kernel does not let this process make a hard link to the previous %s (%v); "+
			"a copy of it is put in place.", t.Base(), ErrnoOf(err))
		return s.copyPreviousToNext(ctx, t)
	}
	if err != nil {
		return durable.Info{}, err
	}
	return s.fs.Lstat(t.NextPath())
}

// copyPreviousToNext copies the previous file of t to t.NextPath, and returns the metadata of the copy.
func (s *swap) copyPreviousToNext(ctx context.Context, t target) (durable.Info, error) {
	f, err := s.fs.Open(t.PreviousPath())
	if err != nil {
		return durable.Info{}, err
	}
	defer f.Close()
	return s.createFile(ctx, copyJob{
		to:   t.NextPath(),
		from: f,
		size: t.file.Size,
		want: t.file.Digest,
		like: t.PreviousPath(),
	})
}

// isRunning reports whether this server was started from file.
func (s *swap) isRunning(file durable.Info) bool {
	own := s.binary.Info
	return own != nil && file.Same(durable.InfoOf(own))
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

	l, err := s.loadList()
	if err != nil {
		return err
	}
	if l != nil && l.Complete {
		waiting, err := s.renamePending(l)
		if err != nil {
			return err
		}
		if waiting {
			return fmt.Errorf("a binary is prepared; commit or discard it first: %w", fs.ErrExist)
		}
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
