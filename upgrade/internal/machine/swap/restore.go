package swap

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// restore puts the previous files in place. They stay the previous ones, so that
// it can be repeated, unless there is no room for that. Where it does not last, a
// crash may undo that of the program.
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
	return s.PutAllBack(ctx, syncDir)
}

// PutAllBack puts the previous files in place, the server last.
func (s *swap) PutAllBack(ctx context.Context, syncDir bool) error {
	changed := false
	for _, c := range s.companions {
		if _, exists, err := s.lstat(c.Path); err != nil {
			return err
		} else if !exists {
			continue // taken away since; the server runs without
		}
		restored, err := s.restoreFile(ctx, c, c.PreviousPath())
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("companion %s: %w", c.Base(), err)
		}
		changed = changed || restored
	}
	if changed {
		if err := s.fs.SyncDir(s.binary.Dir()); err != nil {
			return err
		}
	}
	if _, err := s.restoreFile(ctx, s.binary, s.binary.PreviousPath()); err != nil || !syncDir {
		return err
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// restoreFile gives the file at from the name of p, by one rename of a second name or
// copy of it; of the file itself, where the disk has no room for either. It reports
// false if it has that name already.
func (s *swap) restoreFile(ctx context.Context, p binfile.Program, from string) (bool, error) {
	previous, err := s.fs.Lstat(from)
	if err != nil {
		return false, err
	}
	now, exists, err := s.lstat(p.Path)
	if err != nil {
		return false, err
	}
	if exists && now.Same(previous) { // a rename between two names of one file does nothing
		return false, nil
	}
	if err := s.remove(p.NextPath()); err != nil {
		return false, err
	}
	err = s.fs.Link(from, p.NextPath())
	if linkRefused(err) {
		err = s.copyFile(ctx, p, from, p.NextPath())
	}
	second := p.NextPath()
	if durable.NoRoom(err) {
		second, err = from, nil
	}
	if err == nil {
		err = s.fs.Rename(second, p.Path)
	}
	if err != nil {
		return false, errors.Join(err, s.remove(p.NextPath()))
	}
	return true, nil
}

// sweep removes what nothing refers to.
func (s *swap) sweep(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	l, err := s.loadList()
	if err != nil {
		return err
	}
	if l == nil || !l.Complete {
		return s.clear(s.listedFiles(l))
	}
	waiting := false
	for _, f := range l.Files {
		_, exists, err := s.lstat(s.sibling(f.Name).NextPath())
		if err != nil {
			return err
		}
		waiting = waiting || exists
	}
	if !waiting { // committed, or discarded: only the list was left to remove
		if err := s.finishRotation(l); err != nil {
			return err
		}
		return s.clear(s.listedFiles(l))
	}
	listed := func(p binfile.Program) bool {
		return slices.ContainsFunc(l.Files, func(f listFile) bool { return f.Name == p.Base() })
	}
	if err := s.remove(binfile.RetiredPath(s.binary)); err != nil {
		return err
	}
	return s.removePrepared(slices.DeleteFunc(s.listedFiles(nil), listed))
}

// listedFiles returns the files that the list and the configuration name.
func (s *swap) listedFiles(l *List) []binfile.Program {
	ps := slices.Concat(s.companions, []binfile.Program{s.binary})
	if l != nil {
		for _, f := range l.Files {
			ps = append(ps, s.sibling(f.Name))
		}
	}
	return ps
}

func (s *swap) targetFiles(targets []target) []binfile.Program {
	ps := s.listedFiles(nil)
	for _, t := range targets {
		ps = append(ps, t.Program)
	}
	return ps
}

// clear removes everything prepared for ps and then, once that is durable, the
// list, which until then says what has to go.
func (s *swap) clear(ps []binfile.Program) error {
	if err := s.removePrepared(ps); err != nil {
		return err
	}
	paths := []string{binfile.RetiredPath(s.binary), binfile.ListPath(s.binary)}
	found := false
	for _, path := range paths {
		_, exists, err := s.lstat(path)
		if err != nil {
			return err
		}
		found = found || exists
	}
	if !found {
		return nil
	}
	if err := s.fs.SyncDir(s.binary.Dir()); err != nil {
		return err
	}
	if err := s.remove(paths...); err != nil {
		return err
	}
	return s.fs.SyncDir(s.binary.Dir())
}

func (s *swap) removePrepared(ps []binfile.Program) error {
	var errs []error
	for _, p := range ps {
		errs = append(errs, s.remove(p.NextPath(), binfile.KeptPath(p)))
	}
	return errors.Join(errs...)
}
