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

// exchange undoes a rollback, which has replaced the binary p.Old by its target p.New. It reinstalls p.Old, and keeps
// the target as the previous binary if possible.
func (s *swap) exchange(ctx context.Context, p Pair) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	installed, originErr := s.origin(ctx, s.binary.Path, p)
	if originErr == nil && installed == OldBinary { // an interrupted call has already undone the rollback
		_, err := s.keepTarget(ctx, p)
		return err
	}

	const syncDir = true

	// p.Old should be kept as the previous binary. If that file is missing, restore only returns the error for it.
	_, hasPrevious, err := s.lstat(s.binary.PreviousPath())
	if err == nil && !hasPrevious {
		return s.restore(ctx, syncDir)
	}

	// The installed binary is set aside as the target only if origin could examine it.
	isSetAside := originErr == nil && s.SetAside(ctx) == nil
	if !isSetAside { // serving again matters more than keeping the target
		return s.restoreWithoutTarget(ctx)
	}

	if err := s.RestoreAll(ctx, syncDir); err != nil {
		return err
	}
	// Make the files that were set aside the previous ones. If that fails, the next start completes it.
	_ = s.rotateAside()
	return nil
}

// restoreWithoutTarget undoes a rollback whose target could not be set aside. Serving again matters more than keeping
// that target.
func (s *swap) restoreWithoutTarget(ctx context.Context) error {
	// The binary's temporary link would signal that all files were set aside.
	if err := s.remove(binfile.KeptPath(s.binary)); err != nil {
		return err
	}
	const syncDir = true
	return s.restore(ctx, syncDir)
}

// SetAside preserves each installed file under a temporary name (KeptPath) before a failed rollback is undone, so that
// the rollback's target remains available for another attempt.
func (s *swap) SetAside(ctx context.Context) error {
	done, err := s.alreadyAside(ctx)
	if err != nil || done {
		return err
	}
	if err := s.discard(ctx); err != nil {
		return err
	}

	if err := s.setCompanionsAside(ctx); err != nil {
		return err
	}
	return s.setBinaryAside(ctx)
}

// setCompanionsAside durably preserves, under KeptPath, each companion that undoing the rollback will replace.
func (s *swap) setCompanionsAside(ctx context.Context) error {
	for _, companion := range s.companions {
		now, exists, err := s.lstat(companion.Path)
		if err != nil {
			return err
		}
		_, hasPrevious, err := s.lstat(companion.PreviousPath())
		if err != nil {
			return err
		}
		if !exists || !hasPrevious {
			continue // undoing the rollback does not replace this companion
		}
		if _, err := s.keep(ctx, companion, now); err != nil {
			return err
		}
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// setBinaryAside durably preserves the server's binary under KeptPath. It must follow setCompanionsAside, because that
// name proves to a repeated SetAside that all companions were set aside, even those that have since been replaced.
func (s *swap) setBinaryAside(ctx context.Context) error {
	now, err := s.fs.Lstat(s.binary.Path)
	if err != nil {
		return err
	}
	if _, err := s.keep(ctx, s.binary, now); err != nil {
		return err
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// alreadyAside reports whether an earlier call of SetAside has preserved the installed binary, and so all files.
func (s *swap) alreadyAside(ctx context.Context) (bool, error) {
	list, err := s.loadList()
	if err != nil {
		return false, err
	}
	keptPath := binfile.KeptPath(s.binary)
	_, exists, err := s.lstat(keptPath)
	if err != nil {
		return false, err
	}

	// While there is a list, the file at keptPath belongs to that preparation.
	if !exists || list != nil {
		return false, nil
	}
	return s.sameOrEqual(ctx, s.binary.Path, keptPath)
}

// rotateAside is the last step of undoing a rollback: it renames the removed files from their temporary names to the
// previous paths, so that the rollback can be tried again. Their replacements must already be durable. The server's
// binary comes last, because its link signals that the rotation is unfinished.
func (s *swap) rotateAside() error {
	for _, files := range [][]binfile.Program{s.companions, {s.binary}} {
		var aside List
		for _, file := range files {
			_, exists, err := s.lstat(binfile.KeptPath(file))
			if err != nil {
				return err
			}
			if exists {
				aside.Files = append(aside.Files, listFile{Name: file.Base(), Keep: true})
			}
		}

		if err := s.rotate(&aside); err != nil {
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

// keepTarget finishes undoing a rollback, once the binary from before that rollback is installed again. It reports
// whether the rollback's target (p.New) is now kept as the previous binary, so that the rollback can be tried again.
func (s *swap) keepTarget(ctx context.Context, p Pair) (bool, error) {
	list, err := s.loadList()
	if err != nil {
		return false, err
	}
	if list != nil && list.Complete && list.Back { // the rollback's Commit was interrupted before its last step
		if err := s.discard(ctx); err != nil {
			return false, err
		}
	}

	if err := s.rotateTargetIfAside(ctx, p); err != nil {
		return false, err
	}

	previous, err := s.origin(ctx, s.binary.PreviousPath(), p)
	return previous == NewBinary, err
}

// rotateTargetIfAside moves the files that were set aside to their previous paths, if the rollback's target (p.New) is
// still under its temporary name.
func (s *swap) rotateTargetIfAside(ctx context.Context, p Pair) error {
	aside, err := s.origin(ctx, binfile.KeptPath(s.binary), p)
	if err != nil || aside != NewBinary {
		return err
	}

	// The restored files must be durable in place before the rotation overwrites their previous paths.
	if err := s.fs.SyncDir(s.binary.Dir()); err != nil {
		return err
	}
	return s.rotateAside()
}

// sameOrEqual reports whether a and b are links to one file, or have equal content, mode and capabilities.
func (s *swap) sameOrEqual(ctx context.Context, a, b string) (bool, error) {
	infoA, err := s.fs.Lstat(a)
	if err != nil {
		return false, err
	}
	infoB, err := s.fs.Lstat(b)
	if err != nil {
		return false, err
	}

	if infoA.Same(infoB) {
		return true, nil
	}
	return s.equalFiles(ctx, a, b)
}
