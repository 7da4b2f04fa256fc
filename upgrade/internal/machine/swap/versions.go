package swap

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// KeepVersion gives the program that is installed, or the previous one, a name under
// which later swaps leave it alone. Its companions come first: once the server has its
// name, all have.
func KeepVersion(e *Executable, ctx context.Context, v binfile.Version, previous bool) error {
	s, err := e.Swap("keep " + v.Name + " next to")
	if err != nil {
		return err
	}
	return s.wrap(s.keepVersion(ctx, v, previous))
}

// keepVersion keeps all or nothing: a companion without the program is no version, and
// nobody would look for it.
func (s *swap) keepVersion(ctx context.Context, v binfile.Version, previous bool) (err error) {
	var made []string
	defer func() {
		if err != nil {
			for _, path := range made {
				_ = s.remove(path) // the next call of DropVersions tries again
			}
		}
	}()
	if _, exists, err := s.lstat(binfile.VersionPath(s.binary, v)); err != nil || exists {
		return err
	}
	for _, p := range slices.Concat(s.companions, []binfile.Program{s.binary}) {
		from, to := p.Path, binfile.VersionPath(p, v)
		if previous {
			from = p.PreviousPath()
		}
		info, exists, err := s.lstat(from)
		switch {
		case err != nil:
			return err
		case (!exists || !info.Mode.IsRegular()) && p.Path != s.binary.Path:
			continue
		}
		if err := s.remove(to); err != nil { // of a call that was interrupted
			return err
		}
		made = append(made, to)
		err = s.fs.Link(from, to)
		if linkRefused(err) {
			err = s.copyFile(ctx, p, from, to)
		}
		if err != nil {
			return err
		}
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// DigestOfVersion reads what is kept as v. If that is another program the error wraps
// ErrChanged.
func DigestOfVersion(e *Executable, ctx context.Context, v binfile.Version) (archive.Digest, error) {
	s, err := e.Swap("read " + v.Name + " next to")
	if err != nil {
		return "", err
	}
	path := binfile.VersionPath(s.binary, v)
	d, _, err := s.digest(ctx, path)
	if err == nil && !v.Is(d) {
		err = fmt.Errorf("%s has %s: %w", path, d, ErrChanged)
	}
	return d, s.wrap(err)
}

// RecallVersion makes what is kept as v the previous program. The server comes last, so
// that the call can be repeated after a crash. Nothing may be in flight.
func RecallVersion(e *Executable, ctx context.Context, v binfile.Version) error {
	s, err := e.Swap("recall " + v.Name + " next to")
	if err != nil {
		return err
	}
	return s.wrap(s.recallVersion(ctx, v))
}

func (s *swap) recallVersion(ctx context.Context, v binfile.Version) error {
	if _, err := s.fs.Lstat(binfile.VersionPath(s.binary, v)); err != nil {
		return err
	}
	if err := s.discard(ctx); err != nil {
		return err
	}
	for _, p := range slices.Concat(s.companions, []binfile.Program{s.binary}) {
		kept, exists, err := s.lstat(binfile.VersionPath(p, v))
		if err != nil {
			return err
		}
		if !exists {
			continue // it did not belong to that version
		}
		previous, hasPrevious, err := s.lstat(p.PreviousPath())
		switch {
		case err != nil:
		case hasPrevious && kept.Same(previous): // rename would do nothing, and say that it had
			err = s.fs.Remove(binfile.VersionPath(p, v))
		default:
			err = s.fs.Rename(binfile.VersionPath(p, v), p.PreviousPath())
		}
		if err != nil {
			return err
		}
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// DropVersions removes what is kept by version, except for some.
func DropVersions(e *Executable, except func(binfile.Version) bool) error {
	s, err := e.Swap("remove versions next to")
	if err != nil {
		return err
	}
	var errs []error
	removed := false
	for _, p := range slices.Concat([]binfile.Program{s.binary}, s.companions) {
		all, err := binfile.Versions(p)
		errs = append(errs, err)
		for _, v := range all {
			if except(v) {
				continue
			}
			removed = true
			if err := s.fs.Remove(binfile.VersionPath(p, v)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				errs = append(errs, err)
			}
		}
	}
	if removed {
		errs = append(errs, s.fs.SyncDir(s.binary.Dir()))
	}
	return s.wrap(errors.Join(errs...))
}
