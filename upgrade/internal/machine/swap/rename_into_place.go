package swap

import (
	"context"
	"fmt"
	"io/fs"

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

	return s.installListedCompanions(list, todo)
}

// installListedCompanions durably installs the companions in todo, the files of list that are not installed yet. The
// server's binary, which is listed last, is left to the caller.
func (s *swap) installListedCompanions(list *List, todo []listFile) (pendingCommit, error) {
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
