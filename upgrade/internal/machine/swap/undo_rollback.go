package swap

import (
	"context"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// Exchange is Restore for a rollback between the programs of p: what it displaces was kept
// here alone, and is the previous program afterwards. Where that cannot be, for want
// of room, say, it is Restore. It can be repeated, and goes on with what a crash has
// left of it; so does keepTarget once the program is back.
func Exchange(e *Executable, ctx context.Context, p Pair) error {
	s, err := e.Swap("restore")
	if err != nil {
		return err
	}
	return s.wrap(s.exchange(ctx, p))
}

func (s *swap) exchange(ctx context.Context, p Pair) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	installed, err := s.origin(ctx, s.binary.Path, p)
	if err == nil && installed == OldProgram {
		_, err = s.keepTarget(ctx, p)
		return err
	}
	if _, exists, err := s.lstat(s.binary.PreviousPath()); err == nil && !exists {
		return s.restore(ctx, true) // which says so
	}
	if err == nil {
		err = s.SetAside(ctx)
	}
	if err != nil {
		// To serve again comes first. The file that says that all are aside goes
		// before the others do.
		if err := s.remove(binfile.KeptPath(s.binary)); err != nil {
			return err
		}
		return s.restore(ctx, true)
	}
	if err := s.PutAllBack(ctx, true); err != nil {
		return err
	}
	// The program is back; what is left to do its next start does as well.
	_ = s.rotateAside()
	return nil
}

// SetAside gives what is to be displaced the names under which it waits to become
// the previous files, the server last: once that has its own, all have, whatever
// of them was displaced since.
func (s *swap) SetAside(ctx context.Context) error {
	l, err := s.loadList()
	if err != nil {
		return err
	}
	if _, exists, err := s.lstat(binfile.KeptPath(s.binary)); err != nil {
		return err
	} else if exists && l == nil {
		if aside, err := s.sameOrEqual(ctx, s.binary.Path, binfile.KeptPath(s.binary)); err != nil || aside {
			return err
		}
	}
	if err := s.discard(ctx); err != nil {
		return err
	}
	for _, p := range s.companions {
		now, exists, err := s.lstat(p.Path)
		if err != nil {
			return err
		}
		_, hasPrevious, err := s.lstat(p.PreviousPath())
		if err != nil {
			return err
		}
		if !exists || !hasPrevious {
			continue // it stays as it is
		}
		if _, err := s.keep(ctx, p, now); err != nil {
			return err
		}
	}
	if err := s.fs.SyncDir(s.binary.Dir()); err != nil {
		return err
	}
	now, err := s.fs.Lstat(s.binary.Path)
	if err != nil {
		return err
	}
	if _, err := s.keep(ctx, s.binary, now); err != nil {
		return err
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// rotateAside makes what is aside the previous files, once what was put in their
// place is durable; the server last, which says that there is something to do.
func (s *swap) rotateAside() error {
	for _, ps := range [][]binfile.Program{s.companions, {s.binary}} {
		var l List
		for _, p := range ps {
			if _, exists, err := s.lstat(binfile.KeptPath(p)); err != nil {
				return err
			} else if exists {
				l.Files = append(l.Files, listFile{Name: p.Base(), Keep: true})
			}
		}
		if err := s.rotate(&l); err != nil {
			return err
		}
	}
	return nil
}

// KeepTarget goes on with an exchange that has put the old program of p back, and
// reports whether the one that it displaced is kept.
func KeepTarget(e *Executable, ctx context.Context, p Pair) (bool, error) {
	s, err := e.Swap("keep the binary displaced by")
	if err != nil {
		return false, err
	}
	kept, err := s.keepTarget(ctx, p)
	return kept, s.wrap(err)
}

func (s *swap) keepTarget(ctx context.Context, p Pair) (bool, error) {
	l, err := s.loadList()
	if err != nil {
		return false, err
	}
	if l != nil && l.Complete && l.Back { // a Commit that ended before its last step
		if err := s.discard(ctx); err != nil {
			return false, err
		}
	}
	aside, err := s.origin(ctx, binfile.KeptPath(s.binary), p)
	if err == nil && aside == NewProgram {
		if err = s.fs.SyncDir(s.binary.Dir()); err == nil {
			err = s.rotateAside()
		}
	}
	if err != nil {
		return false, err
	}
	kept, err := s.origin(ctx, s.binary.PreviousPath(), p)
	return kept == NewProgram, err
}

// sameOrEqual reports whether a and b are names of one file, or equal.
func (s *swap) sameOrEqual(ctx context.Context, a, b string) (bool, error) {
	ia, err := s.fs.Lstat(a)
	if err != nil {
		return false, err
	}
	ib, err := s.fs.Lstat(b)
	if err != nil || ia.Same(ib) {
		return err == nil, err
	}
	return s.equalFiles(ctx, a, b)
}
