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

// KeepVersion preserves the installed binary, or the previous one if previous is set, under the versioned name of v,
// which later swaps do not touch. Companions come first, so if the binary is kept, they are too.
func KeepVersion(e *Executable, ctx context.Context, v binfile.Version, previous bool) error {
	return e.do("keep "+v.Name+" next to", func(s *swap) error { return s.keepVersion(ctx, v, previous) })
}

// keepVersion links or copies the binary and its companions to the versioned names of v, which keeps them for a
// rollback beyond the next upgrade. previous selects the previous files instead of the installed ones. On error it
// removes the names that it has created, since companions are useless without their binary.
func (s *swap) keepVersion(ctx context.Context, v binfile.Version, previous bool) (err error) {
	var made []string
	defer func() {
		if err != nil {
			for _, path := range made {
				_ = s.remove(path) // the next call of DropVersions tries again
			}
		}
	}()

	_, alreadyKept, err := s.lstat(binfile.VersionPath(s.binary, v))
	if err != nil || alreadyKept {
		return err
	}

	// The binary comes last, so that its versioned name, which is tested above, proves that the companions are kept.
	for _, file := range slices.Concat(s.companions, []binfile.Program{s.binary}) {
		to := binfile.VersionPath(file, v)
		from := file.Path
		if previous {
			from = file.PreviousPath()
		}

		info, exists, err := s.lstat(from)
		if err != nil {
			return err
		}
		isCompanion := file.Path != s.binary.Path
		isFile := exists && info.Mode.IsRegular()
		if isCompanion && !isFile { // a companion may be absent; only the binary is required
			continue
		}

		if err := s.remove(to); err != nil { // left by an interrupted call
			return err
		}
		made = append(made, to)
		if err := s.linkOrCopyFile(ctx, file, from, to); err != nil {
			return err
		}
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// DigestOfVersion computes the digest of the binary kept as v. If it does not match v, the error wraps ErrChanged.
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

// RecallVersion makes the binary kept as v, with its companions, the previous one, which the next rollback installs.
// The binary comes last, so that the call can be repeated after a crash. No replacement may be in progress.
func RecallVersion(e *Executable, ctx context.Context, v binfile.Version) error {
	return e.do("recall "+v.Name+" next to", func(s *swap) error { return s.recallVersion(ctx, v) })
}

// recallVersion makes the files kept as version v the ones that the next rollback installs, by renaming them to their
// previous paths.
func (s *swap) recallVersion(ctx context.Context, v binfile.Version) error {
	if _, err := s.fs.Lstat(binfile.VersionPath(s.binary, v)); err != nil {
		return err
	}
	if err := s.discard(ctx); err != nil {
		return err
	}

	for _, p := range slices.Concat(s.companions, []binfile.Program{s.binary}) {
		if err := s.recallFile(p, v); err != nil {
			return err
		}
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// recallFile moves the file kept as version v of p to the previous path of p. It does nothing if p did not belong to
// that version.
func (s *swap) recallFile(p binfile.Program, v binfile.Version) error {
	kept, exists, err := s.lstat(binfile.VersionPath(p, v))
	if err != nil || !exists {
		return err
	}

	previous, hasPrevious, err := s.lstat(p.PreviousPath())
	if err != nil {
		return err
	}
	if hasPrevious && kept.Same(previous) { // a rename between links to one file would leave both
		return s.fs.Remove(binfile.VersionPath(p, v))
	}
	return s.fs.Rename(binfile.VersionPath(p, v), p.PreviousPath())
}

// DropVersions removes the binaries and companions kept under versioned names, apart from versions for which except
// returns true.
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
