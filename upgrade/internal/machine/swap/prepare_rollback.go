package swap

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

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

	// Servers detect each other by a lock on the file from which they run. If another server has locked the previous
	// file, a link to it would be locked too. A copy lets the next process start from an unlocked file.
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
