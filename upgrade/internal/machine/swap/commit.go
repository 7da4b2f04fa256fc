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

// commit may follow one that was interrupted anywhere, in another process.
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

// A pendingCommit is a Commit that has come to its last rename.
type pendingCommit struct {
	list   *List
	server *listFile // still to be put in place; nil if it is
}

// advance does what comes before the program is replaced: the way back is durable, and
// so are its companions. A power cut never leaves the server ahead of them.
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
		p.server, todo = &todo[n-1], todo[:n-1]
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

// replace puts the program in place. A power cut may undo it.
func (s *swap) replace(p pendingCommit) error {
	if p.server == nil {
		return nil
	}
	return s.install(*p.server)
}

// finishCommit makes that durable, and lets go of what a Commit needs to be gone on with.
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

// install looks once more at what it displaces: the disk was waited for since, and
// somebody may have put another program there.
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

// inspect reports whether f is in place already. If not, what is to be put there
// and what it displaces must be as Prepare left them.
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

// checkUnchanged returns an error unless now, which lies at the path of p, is what Prepare has
// seen there.
func checkUnchanged(p binfile.Program, f listFile, now durable.Info) error {
	if !f.Old.File(now) {
		return fmt.Errorf("%s was replaced externally: %w", p.Path, ErrChanged)
	}
	return nil
}

// recheck reads a prepared file whose stamp proves nothing, because it was made
// a moment ago, something touched it, or the machine was started since and
// numbers its files otherwise.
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
	if f.Mode == 0 { // else it has its own
		if err := s.copier.Copy(ctx, p.NextPath(), p.Path); err != nil {
			return err
		}
	}
	if err := h.Sync(); err != nil {
		return err
	}
	// Everything was read through one file; it must still be the one there.
	now, err := s.fs.Lstat(p.NextPath())
	if err == nil && !now.Same(info) {
		err = fmt.Errorf("%s: %w", p.NextPath(), ErrChanged)
	}
	return err
}

// isNew reports whether now, which lies at the path of f, is what f put there.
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

// rotate makes what is about to be displaced the previous files.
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
		case hasPrevious && kept.Same(previous): // rename would do nothing, and say that it had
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

// discard removes what is prepared. If a Commit stopped between two files, those
// it had put in place are put back: the server goes with its companions.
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
		if !waiting { // all is in place, and nothing in the list is half a Commit
			return s.clear(s.listedFiles(l))
		}
		if err := s.undoCompanions(ctx, l); err != nil {
			return err
		}
		// From here on it is no preparation any more, for no process: one that
		// goes on after a crash must not take half of it for a Commit. A rename
		// needs no room on a full disk.
		if err := s.fs.Rename(binfile.ListPath(s.binary), binfile.RetiredPath(s.binary)); err != nil {
			return err
		}
		if err := s.fs.SyncDir(s.binary.Dir()); err != nil {
			return err
		}
	}
	return s.clear(s.listedFiles(l))
}

// finishRotation goes on with a rotation that was interrupted. The older way back
// is lost for some files then; for the others it must be too, or Restore would
// put together programs of two releases. On the way back the rotation comes last:
// it is due once the server is in place.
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

// renamePending reports whether the server of l is still to be put in place.
func (s *swap) renamePending(l *List) (bool, error) {
	_, exists, err := s.lstat(s.sibling(l.Files[len(l.Files)-1].Name).NextPath())
	return exists, err
}

// undoCompanions puts back the companions of a server that was not replaced in the end.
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
			continue // somebody else's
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
