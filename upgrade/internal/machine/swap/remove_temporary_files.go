package swap

import (
	"context"
	"errors"
	"slices"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// sweep removes the temporary files of a preparation, except those that are complete and still wait to be installed.
func (s *swap) sweep(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	list, err := s.loadList() // names the prepared files
	if err != nil {
		return err
	}
	if list == nil || !list.Complete { // no preparation has completed, so all temporary files are leftovers
		return s.clear(s.listedFiles(list))
	}

	pending, err := s.anyAwaitsRename(list)
	if err != nil {
		return err
	}
	if pending {
		return s.sweepUnlisted(list)
	}

	// No file waits to be installed, so the preparation was committed or discarded. An interrupted Commit may still
	// have to turn the replaced files into the previous ones.
	if err := s.finishRotation(list); err != nil {
		return err
	}
	return s.clear(s.listedFiles(list))
}

// anyAwaitsRename reports whether any prepared file of l has yet to be installed.
func (s *swap) anyAwaitsRename(l *List) (waiting bool, err error) {
	for _, f := range l.Files {
		_, exists, err := s.lstat(s.sibling(f.Name).NextPath())
		if err != nil {
			return false, err
		}
		waiting = waiting || exists
	}
	return waiting, nil
}

// sweepUnlisted removes the temporary files that are not part of the pending preparation l: a half-written list, and
// the leftovers of the configured companions that l does not name.
func (s *swap) sweepUnlisted(l *List) error {
	if err := s.remove(binfile.RetiredPath(s.binary)); err != nil {
		return err
	}
	listed := func(p binfile.Program) bool {
		return slices.ContainsFunc(l.Files, func(f listFile) bool { return f.Name == p.Base() })
	}
	configured := s.listedFiles(nil) // the binary and all companions
	unlisted := slices.DeleteFunc(configured, listed)
	return s.removePrepared(unlisted)
}

// listedFiles returns all files that may have temporary files to clean up: the server's binary, the configured
// companions and the files in l, which may be nil.
func (s *swap) listedFiles(l *List) []binfile.Program {
	ps := slices.Concat(s.companions, []binfile.Program{s.binary})
	if l != nil {
		for _, f := range l.Files {
			ps = append(ps, s.sibling(f.Name))
		}
	}
	return ps
}

// clear durably removes the prepared files of ps, and only then the list, which is needed to find them after a crash.
func (s *swap) clear(ps []binfile.Program) error {
	if err := s.removePrepared(ps); err != nil {
		return err
	}

	// The list may be at its temporary or its final path.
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

	// The removal of the files must be durable before the list goes.
	if err := s.fs.SyncDir(s.binary.Dir()); err != nil {
		return err
	}
	if err := s.remove(paths...); err != nil {
		return err
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// removePrepared removes the prepared replacement of each file in ps, and the temporary link to its old content.
func (s *swap) removePrepared(ps []binfile.Program) error {
	var errs []error
	for _, p := range ps {
		errs = append(errs, s.remove(p.NextPath(), binfile.KeptPath(p)))
	}
	return errors.Join(errs...)
}
