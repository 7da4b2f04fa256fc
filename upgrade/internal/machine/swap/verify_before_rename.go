package swap

import (
	"context"
	"fmt"
	"io"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// uninstalled verifies the prepared files in list, and returns those that no interrupted Commit has installed yet.
func (s *swap) uninstalled(ctx context.Context, list *List) ([]listFile, error) {
	var todo []listFile
	for _, file := range list.Files {
		installed, err := s.inspect(ctx, file)
		if err != nil {
			return nil, err
		}
		if !installed {
			todo = append(todo, file)
		}
	}
	return todo, nil
}

// inspect reports whether the prepared file f is already installed. For a file that has yet to be installed, it
// returns an error if either f or the file to be replaced has changed since Prepare.
func (s *swap) inspect(ctx context.Context, f listFile) (done bool, err error) {
	p := s.sibling(f.Name)
	prepared, hasPrepared, err := s.lstat(p.NextPath())
	if err != nil {
		return false, err
	}
	installed, err := s.fs.Lstat(p.Path)
	if err != nil {
		return false, err
	}

	// If the prepared file is gone, that is an error unless an earlier Commit has installed it.
	if !hasPrepared {
		done, err = s.isNew(ctx, f, installed)
		if err == nil && !done {
			err = fmt.Errorf("%s is gone: %w", p.NextPath(), ErrChanged)
		}
		return done, err
	}

	if err := checkUnchanged(p, f, installed); err != nil {
		return false, err
	}
	if f.Next.Untouched(prepared) { // the stamp from Prepare proves that it is unchanged, so it need not be read
		return false, nil
	}
	return false, s.recheck(ctx, p, f, installed)
}

// checkUnchanged returns an error unless now, the file currently at p.Path, is the one that Prepare found there.
func checkUnchanged(p binfile.Program, f listFile, now durable.Info) error {
	if !f.Old.File(now) {
		return fmt.Errorf("%s was replaced externally: %w", p.Path, ErrChanged)
	}
	return nil
}

// recheck reads the prepared replacement of p, and verifies its size, mode and digest against want. That is necessary
// if its recorded metadata is inconclusive: the file is very recent or was touched, or a reboot has changed its inode
// number. installed describes the file to be replaced.
func (s *swap) recheck(ctx context.Context, p binfile.Program, want listFile, installed durable.Info) error {
	path := p.NextPath()
	prepared, err := s.fs.Open(path)
	if err != nil {
		return err
	}
	defer prepared.Close()
	info, err := prepared.Stat()
	if err != nil {
		return err
	}

	if info.Size != want.Size {
		return fmt.Errorf("%s has %d bytes instead of %d: %w", path, info.Size, want.Size, ErrChanged)
	}

	// Only the target of a rollback has a mode of its own. A new file takes that of the file it replaces.
	isRollbackTarget := want.Mode != 0
	wantMode := installed.Mode
	if isRollbackTarget {
		wantMode = want.Mode
	}
	if info.Mode != wantMode {
		return fmt.Errorf("%s has mode %v instead of %v: %w", path, info.Mode, wantMode, ErrChanged)
	}

	digest, err := copyAndHash(ctx, io.Discard, prepared, info.Size)
	if err != nil {
		return err
	}
	if digest != want.Digest {
		return fmt.Errorf("%s has %s instead of %s: %w", path, digest, want.Digest, ErrChanged)
	}

	// A write would have dropped the capabilities, so copy them again. A rollback target keeps its own.
	if !isRollbackTarget {
		if err := s.copier.Copy(ctx, path, p.Path); err != nil {
			return err
		}
	}
	if err := prepared.Sync(); err != nil {
		return err
	}

	return s.requireSameFileAt(path, info)
}

// requireSameFileAt returns ErrChanged unless path still refers to the verified file, which info describes.
func (s *swap) requireSameFileAt(path string, info durable.Info) error {
	now, err := s.fs.Lstat(path)
	if err != nil {
		return err
	}
	if !now.Same(info) {
		return fmt.Errorf("%s: %w", path, ErrChanged)
	}
	return nil
}

// isNew reports whether now, the file currently installed under the name of f, has the content prepared for f.
func (s *swap) isNew(ctx context.Context, f listFile, now durable.Info) (bool, error) {
	if f.Next.File(now) {
		return true, nil
	}
	if now.Size != f.Size || !now.Mode.IsRegular() {
		return false, nil
	}
	d, _, err := s.digest(ctx, s.sibling(f.Name).Path)
	return d == f.Digest, err
}
