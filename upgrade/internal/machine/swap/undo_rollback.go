package swap

import (
	"context"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// Exchange undoes a rollback from p.Old to p.New. Like Restore, it reinstalls p.Old, but it also keeps p.New as the
// previous binary, since there is no other copy. If that is impossible, for example on a full disk, it falls back to
// Restore.
//
// Exchange can be repeated after a crash. Once p.Old is installed, [KeepTarget] can also finish the job.
func Exchange(e *Executable, ctx context.Context, p Pair) error {
	return e.do("restore", func(s *swap) error { return s.exchange(ctx, p) })
}

// exchange undoes a rollback by swapping the installed and previous binaries; see [Exchange].
func (s *swap) exchange(ctx context.Context, p Pair) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	installed, err := s.origin(ctx, s.binary.Path, p)
	if err == nil && installed == OldBinary {
		_, err = s.keepTarget(ctx, p)
		return err
	}
	if _, exists, err := s.lstat(s.binary.PreviousPath()); err == nil && !exists {
		return s.restore(ctx, true) // reports the missing binary
	}
	if err == nil {
		err = s.SetAside(ctx)
	}
	if err != nil {
		// Serving again matters more than keeping the target. Remove the binary's link first, because it signals that
		// all files were set aside.
		if err := s.remove(binfile.KeptPath(s.binary)); err != nil {
			return err
		}
		return s.restore(ctx, true)
	}
	if err := s.RestoreAll(ctx, true); err != nil {
		return err
	}
	// The binary is restored. If the rotation fails, the next start completes it.
	_ = s.rotateAside()
	return nil
}

// SetAside preserves each installed file under a temporary name (KeptPath) before a failed rollback is undone, so that
// the rollback's target remains available for another attempt. The server's binary comes last: once it is set aside,
// all files are, even those that have since been replaced.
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

// rotateAside is the last step of undoing a rollback: it renames the removed files from their temporary names to the
// previous paths, so that the rollback can be tried again. Their replacements must already be durable. The server's
// binary comes last, because its link signals that the rotation is unfinished.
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

// KeepTarget finishes undoing a rollback, after [Exchange] has already reinstalled p.Old. It reports whether p.New, the
// target of the undone rollback, is now the previous binary.
func KeepTarget(e *Executable, ctx context.Context, p Pair) (bool, error) {
	s, err := e.Swap("keep the binary displaced by")
	if err != nil {
		return false, err
	}
	kept, err := s.keepTarget(ctx, p)
	return kept, s.wrap(err)
}

// keepTarget finishes undoing a rollback to p.New, once p.Old is installed again. It reports whether p.New is now kept
// as the previous binary, so that the rollback can be tried again.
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
	if err == nil && aside == NewBinary {
		if err = s.fs.SyncDir(s.binary.Dir()); err == nil {
			err = s.rotateAside()
		}
	}
	if err != nil {
		return false, err
	}
	kept, err := s.origin(ctx, s.binary.PreviousPath(), p)
	return kept == NewBinary, err
}

// sameOrEqual reports whether a and b are links to one file, or have equal content, mode and capabilities.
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
