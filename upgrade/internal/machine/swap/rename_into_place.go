package swap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// commit durably installs the prepared files. It can resume a commit that was interrupted at any point, even in another
// process.
func (s *swap) commit(ctx context.Context) error {
	pending, err := s.advance(ctx)
	if err != nil {
		return err
	}
	if err := s.replace(pending); err != nil {
		return err
	}
	return s.finishCommit(pending.list)
}

// A pendingCommit is a Commit that has reached its last rename.
type pendingCommit struct {
	list   *List
	server *listFile // the server's binary; nil if it is already installed
}

// advance performs the steps of a Commit that precede the rename of the server's binary: it verifies the prepared
// files, preserves the old ones and installs the companions (extra files that are replaced with the binary). These
// steps are durable, so a power failure never leaves a new binary without its companions or rollback target.
func (s *swap) advance(ctx context.Context) (pendingCommit, error) {
	if ctx.Err() != nil {
		return pendingCommit{}, context.Cause(ctx)
	}

	list, err := s.loadList()
	if err != nil {
		return pendingCommit{}, err
	}
	if list == nil || !list.Complete {
		return pendingCommit{}, fmt.Errorf("nothing is prepared: %w", fs.ErrNotExist)
	}
	todo, err := s.uninstalled(ctx, list)
	if err != nil {
		return pendingCommit{}, err
	}

	// An upgrade turns the old files into the previous ones now. A rollback does so only after all renames, because
	// the previous files are its target, which must survive if the Commit is interrupted and discarded.
	if !list.Back {
		if err := s.rotate(list); err != nil {
			return pendingCommit{}, err
		}
	}

	// The server's binary is listed last, and is left to the caller.
	pending := pendingCommit{list: list}
	companions := todo
	if last := len(todo) - 1; last >= 0 && todo[last].Name == s.binary.Base() {
		pending.server = &todo[last]
		companions = todo[:last]
	}
	if len(companions) == 0 {
		return pending, nil
	}

	for _, file := range companions {
		if err := s.install(file); err != nil {
			return pendingCommit{}, err
		}
	}
	return pending, s.fs.SyncDir(s.binary.Dir())
}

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

// replace renames the server's new binary into place, unless it is already installed. It does not sync the directory.
func (s *swap) replace(p pendingCommit) error {
	if p.server == nil {
		return nil
	}
	return s.install(*p.server)
}

// finishCommit makes the renames of a Commit durable and removes the list of prepared files. In a rollback, it also
// makes the replaced files the previous ones.
func (s *swap) finishCommit(l *List) error {
	if err := s.fs.SyncDir(s.binary.Dir()); err != nil {
		return fmt.Errorf("the change may not survive a power failure: %w", err)
	}
	if l.Back {
		if err := s.rotate(l); err != nil {
			return err
		}
	}
	return s.remove(binfile.ListPath(s.binary))
}

// install renames the prepared file f into place. It checks the old file once more, because that may have been replaced
// externally during the preceding syncs.
func (s *swap) install(f listFile) error {
	p := s.sibling(f.Name)
	now, err := s.fs.Lstat(p.Path)
	if err != nil {
		return err
	}
	if err := checkUnchanged(p, f, now); err != nil {
		return err
	}
	return s.fs.Rename(p.NextPath(), p.Path)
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

	// The path must still refer to the file that was verified.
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

// rotate keeps the files that l replaces for a rollback, by renaming their temporary links (KeptPath) to PreviousPath.
// It also removes the outdated previous files in l.Drop. It is idempotent.
func (s *swap) rotate(l *List) error {
	changed := false
	for _, file := range l.Files {
		rotated, err := s.rotateFile(file)
		if err != nil {
			return err
		}
		changed = changed || rotated
	}

	for _, name := range l.Drop {
		outdated := s.sibling(name).PreviousPath()
		_, exists, err := s.lstat(outdated)
		if err != nil {
			return err
		}
		if !exists {
			continue
		}
		if err := s.fs.Remove(outdated); err != nil {
			return err
		}
		changed = true
	}

	if !changed {
		return nil
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// rotateFile makes the file that f replaces the previous one, if it is to be kept. It reports whether there was
// anything to do.
func (s *swap) rotateFile(f listFile) (changed bool, err error) {
	file := s.sibling(f.Name)
	keptPath := binfile.KeptPath(file)
	kept, hasKept, err := s.lstat(keptPath)
	if err != nil {
		return false, err
	}
	previous, hasPrevious, err := s.lstat(file.PreviousPath())
	if err != nil {
		return false, err
	}

	switch {
	case !f.Keep:
		return false, nil
	case !hasKept && hasPrevious: // an earlier call has rotated it
		return false, nil
	case !hasKept:
		return false, fmt.Errorf("%s, which holds the rollback target, is missing: %w", keptPath, ErrChanged)
	case hasPrevious && kept.Same(previous): // a rename between links to one file would leave both
		return true, s.fs.Remove(keptPath)
	}
	return true, s.fs.Rename(keptPath, file.PreviousPath())
}

// discard removes the prepared files. If a Commit was interrupted before it replaced the server's binary, discard
// restores the companions that were already replaced, so that they match the binary.
func (s *swap) discard(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	list, err := s.loadList()
	if err != nil {
		return err
	}
	if list != nil && list.Complete { // a Commit may have begun
		if err := s.abandonCommit(ctx, list); err != nil {
			return err
		}
	}
	return s.clear(s.listedFiles(list))
}

// abandonCommit leaves the installed and previous files consistent after a Commit of list that may have stopped at any
// point, so that the prepared files can be removed.
func (s *swap) abandonCommit(ctx context.Context, list *List) error {
	if err := s.finishRotation(list); err != nil {
		return err
	}

	waiting, err := s.renamePending(list)
	if err != nil {
		return err
	}
	if !waiting { // the Commit is complete, so there is nothing to undo
		return nil
	}
	if err := s.undoCompanions(ctx, list); err != nil {
		return err
	}

	// Invalidate the list first, so that a process that resumes after a crash does not mistake half-removed files
	// for a partial Commit. A rename works even on a full disk.
	if err := s.fs.Rename(binfile.ListPath(s.binary), binfile.RetiredPath(s.binary)); err != nil {
		return err
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// finishRotation completes an interrupted rotate, the step that makes the replaced files the previous ones. Once some
// previous files have been overwritten, the others must follow, or Restore would mix files of two releases.
func (s *swap) finishRotation(l *List) error {
	// A rollback rotates last, so its rotation is due once the server's binary is installed.
	if l.Back {
		if waiting, err := s.renamePending(l); err != nil || waiting {
			return err
		}
		return s.rotate(l)
	}

	begun, err := s.rotationBegun(l)
	if err != nil || !begun {
		return err
	}
	return s.rotate(l)
}

// rotationBegun reports whether the upgrade l has begun to turn the replaced files into the previous ones (see rotate).
func (s *swap) rotationBegun(l *List) (begun bool, err error) {
	// The rotation renames each file that is to be kept, so its temporary name (KeptPath) disappears.
	for _, f := range l.Files {
		_, exists, err := s.lstat(binfile.KeptPath(s.sibling(f.Name)))
		if err != nil {
			return false, err
		}
		if f.Keep && !exists {
			begun = true
		}
	}

	// The rotation also removes the outdated previous files that l.Drop names.
	for _, name := range l.Drop {
		_, exists, err := s.lstat(s.sibling(name).PreviousPath())
		if err != nil {
			return false, err
		}
		if !exists {
			begun = true
		}
	}
	return begun, nil
}

// renamePending reports whether the server's binary in l is still waiting to be renamed into place.
func (s *swap) renamePending(l *List) (bool, error) {
	_, exists, err := s.lstat(s.sibling(l.Files[len(l.Files)-1].Name).NextPath())
	return exists, err
}

// undoCompanions restores the extra files (companions) that an unfinished Commit of l has already replaced, so that
// they match the server's binary, which it has not.
func (s *swap) undoCompanions(ctx context.Context, l *List) error {
	changed := false
	companions := l.Files[:len(l.Files)-1]
	for _, file := range companions {
		restored, err := s.undoCompanion(ctx, l, file)
		if err != nil {
			return err
		}
		changed = changed || restored
	}

	if !changed {
		return nil
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// undoCompanion restores the companion f if a Commit of l has replaced it, and reports whether it did.
func (s *swap) undoCompanion(ctx context.Context, l *List, f listFile) (restored bool, err error) {
	companion := s.sibling(f.Name)
	now, exists, err := s.lstat(companion.Path)
	if err != nil {
		return false, err
	}
	if !exists || f.Old.File(now) { // the companion is gone, or is still the old file
		return false, nil
	}

	installed, err := s.isNew(ctx, f, now)
	if err != nil {
		return false, err
	}
	if !installed {
		return false, nil // replaced externally
	}

	from := companion.PreviousPath()
	if l.Back && f.Keep { // a rollback renames the old file to PreviousPath only at its end
		from = binfile.KeptPath(companion)
	}
	restored, err = s.restoreFile(ctx, companion, from)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("restore %s: %w", f.Name, err)
	}
	return restored, nil
}
