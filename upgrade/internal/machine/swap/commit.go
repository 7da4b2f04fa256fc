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
	p, err := s.advance(ctx)
	if err == nil {
		err = s.replace(p)
	}
	if err == nil {
		err = s.finishCommit(p.list)
	}
	return err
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
	l, err := s.loadList()
	if err != nil {
		return pendingCommit{}, err
	}
	if l == nil || !l.Complete {
		return pendingCommit{}, fmt.Errorf("nothing is prepared: %w", fs.ErrNotExist)
	}
	var todo []listFile
	for _, f := range l.Files {
		done, err := s.inspect(ctx, f)
		if err != nil {
			return pendingCommit{}, err
		}
		if !done {
			todo = append(todo, f)
		}
	}
	if !l.Back {
		if err := s.rotate(l); err != nil {
			return pendingCommit{}, err
		}
	}
	p := pendingCommit{list: l}
	if n := len(todo); n > 0 && todo[n-1].Name == s.binary.Base() {
		p.server = &todo[n-1]
		todo = todo[:n-1]
	}
	for _, f := range todo {
		if err := s.install(f); err != nil {
			return pendingCommit{}, err
		}
	}
	if len(todo) > 0 {
		err = s.fs.SyncDir(s.binary.Dir())
	}
	return p, err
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
	if err == nil {
		err = checkUnchanged(p, f, now)
	}
	if err != nil {
		return err
	}
	return s.fs.Rename(p.NextPath(), p.Path)
}

// inspect reports whether the prepared file f is already installed. If it is not, inspect returns an error unless both
// f and the file to be replaced are unchanged since Prepare.
func (s *swap) inspect(ctx context.Context, f listFile) (done bool, err error) {
	p := s.sibling(f.Name)
	next, exists, err := s.lstat(p.NextPath())
	if err != nil {
		return false, err
	}
	now, err := s.fs.Lstat(p.Path)
	if err != nil {
		return false, err
	}
	if !exists {
		if done, err = s.isNew(ctx, f, now); err == nil && !done {
			err = fmt.Errorf("%s is gone: %w", p.NextPath(), ErrChanged)
		}
		return done, err
	}
	if err := checkUnchanged(p, f, now); err != nil {
		return false, err
	}
	if f.Next.Untouched(next) {
		return false, nil
	}
	return false, s.recheck(ctx, p, f, now)
}

// checkUnchanged returns an error unless now, the file currently at p.Path, is the one that Prepare found there.
func checkUnchanged(p binfile.Program, f listFile, now durable.Info) error {
	if !f.Old.File(now) {
		return fmt.Errorf("%s was replaced externally: %w", p.Path, ErrChanged)
	}
	return nil
}

// recheck verifies the size, mode and digest of a prepared file by reading it. That is necessary if its recorded
// metadata is inconclusive: the file is very recent or was touched, or a reboot has changed its inode number.
func (s *swap) recheck(ctx context.Context, p binfile.Program, f listFile, old durable.Info) error {
	h, err := s.fs.Open(p.NextPath())
	if err != nil {
		return err
	}
	defer h.Close()
	info, err := h.Stat()
	if err != nil {
		return err
	}
	if info.Size != f.Size {
		return fmt.Errorf("%s has %d bytes instead of %d: %w", p.NextPath(), info.Size, f.Size, ErrChanged)
	}
	mode := old.Mode
	if f.Mode != 0 {
		mode = f.Mode
	}
	if info.Mode != mode {
		return fmt.Errorf("%s has mode %v instead of %v: %w", p.NextPath(), info.Mode, mode, ErrChanged)
	}
	digest, err := copyAndHash(ctx, io.Discard, h, info.Size)
	if err != nil {
		return err
	}
	if digest != f.Digest {
		return fmt.Errorf("%s has %s instead of %s: %w", p.NextPath(), digest, f.Digest, ErrChanged)
	}
	if f.Mode == 0 { // a rollback target keeps its own capabilities
		if err := s.copier.Copy(ctx, p.NextPath(), p.Path); err != nil {
			return err
		}
	}
	if err := h.Sync(); err != nil {
		return err
	}
	// The path must still refer to the file that was verified.
	now, err := s.fs.Lstat(p.NextPath())
	if err == nil && !now.Same(info) {
		err = fmt.Errorf("%s: %w", p.NextPath(), ErrChanged)
	}
	return err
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
	for _, f := range l.Files {
		p := s.sibling(f.Name)
		kept, exists, err := s.lstat(binfile.KeptPath(p))
		if err != nil {
			return err
		}
		previous, hasPrevious, err := s.lstat(p.PreviousPath())
		if err != nil {
			return err
		}
		switch {
		case !f.Keep || !exists && hasPrevious:
			continue
		case !exists:
			return fmt.Errorf("%s, which holds the rollback target, is missing: %w", binfile.KeptPath(p), ErrChanged)
		case hasPrevious && kept.Same(previous): // a rename between links to one file would leave both
			err = s.fs.Remove(binfile.KeptPath(p))
		default:
			err = s.fs.Rename(binfile.KeptPath(p), p.PreviousPath())
		}
		if err != nil {
			return err
		}
		changed = true
	}
	for _, name := range l.Drop {
		path := s.sibling(name).PreviousPath()
		if _, exists, err := s.lstat(path); err != nil {
			return err
		} else if !exists {
			continue
		}
		if err := s.fs.Remove(path); err != nil {
			return err
		}
		changed = true
	}
	if !changed {
		return nil
	}
	return s.fs.SyncDir(s.binary.Dir())
}

// discard removes the prepared files. If a Commit was interrupted before it replaced the server's binary, discard
// restores the companions that were already replaced, so that they match the binary.
func (s *swap) discard(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	l, err := s.loadList()
	if err != nil {
		return err
	}
	if l != nil && l.Complete {
		if err := s.finishRotation(l); err != nil {
			return err
		}
		waiting, err := s.renamePending(l)
		if err != nil {
			return err
		}
		if !waiting { // the Commit is complete, so there is nothing to undo
			return s.clear(s.listedFiles(l))
		}
		if err := s.undoCompanions(ctx, l); err != nil {
			return err
		}
		// Invalidate the list first, so that a process that resumes after a crash does not mistake half-removed files
		// for a partial Commit. A rename works even on a full disk.
		if err := s.fs.Rename(binfile.ListPath(s.binary), binfile.RetiredPath(s.binary)); err != nil {
			return err
		}
		if err := s.fs.SyncDir(s.binary.Dir()); err != nil {
			return err
		}
	}
	return s.clear(s.listedFiles(l))
}

// finishRotation completes an interrupted rotate, the step that makes the replaced files the previous ones. Once some
// previous files have been overwritten, the others must follow, or Restore would mix files of two releases. A rollback
// rotates last, so its rotation is due once the server's binary is installed.
func (s *swap) finishRotation(l *List) error {
	if l.Back {
		if waiting, err := s.renamePending(l); err != nil || waiting {
			return err
		}
		return s.rotate(l)
	}
	begun := false
	for _, f := range l.Files {
		_, exists, err := s.lstat(binfile.KeptPath(s.sibling(f.Name)))
		if err != nil {
			return err
		}
		begun = begun || f.Keep && !exists
	}
	for _, name := range l.Drop {
		_, exists, err := s.lstat(s.sibling(name).PreviousPath())
		if err != nil {
			return err
		}
		begun = begun || !exists
	}
	if !begun {
		return nil
	}
	return s.rotate(l)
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
	for _, f := range l.Files[:len(l.Files)-1] {
		p := s.sibling(f.Name)
		now, exists, err := s.lstat(p.Path)
		if err != nil {
			return err
		}
		if !exists || f.Old.File(now) {
			continue
		}
		if in, err := s.isNew(ctx, f, now); err != nil {
			return err
		} else if !in {
			continue // replaced externally
		}
		from := p.PreviousPath()
		if l.Back && f.Keep {
			from = binfile.KeptPath(p)
		}
		restored, err := s.restoreFile(ctx, p, from)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("restore %s: %w", f.Name, err)
		}
		changed = changed || restored
	}
	if !changed {
		return nil
	}
	return s.fs.SyncDir(s.binary.Dir())
}
