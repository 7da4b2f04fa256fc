package datafiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/leaderlast/leaderlast/internal/durable"
)

// A move replaces the data with a copy: first the data moves to Out, then In moves to the data's path. It proceeds file
// by file and never renames the data directory, which may therefore be a mount point or the working directory, or
// contain the binary. The note records the progress, and any process that finds an unfinished move completes it first.
type move struct {
	Out  string `json:"out"`
	In   string `json:"in"`
	Step string `json:"step,omitempty"` // "" while it is only planned
}

const (
	stepOut = "out"
	stepIn  = "in"
)

// sparePath returns the path of the file that reserves disk space for a restore.
func (l layout) sparePath() string { return notePath(l.home) + ".spare" }

// reserveSpace reserves the disk space that restoring a copy needs for its state file and directories, in case the
// binary on trial fills the disk.
func (l layout) reserveSpace() error {
	size := 32 << 10
	err := l.walk(l.path, func(_ string, info fs.FileInfo) error {
		if info.IsDir() {
			size += 8 << 10
		}
		return nil
	})

	l.releaseSpace()
	if err != nil || !exists(l.path) {
		return err
	}

	if err := makeDir(filepath.Dir(l.home)); err != nil {
		return err
	}
	return durable.MakeSpare(l.sparePath(), size, 0o600)
}

// releaseSpace frees the disk space that was reserved so that a data copy can be restored on a full disk.
func (l layout) releaseSpace() { _ = os.Remove(l.sparePath()) }

// completeMove performs the remaining steps of n.Move, which replaces the data with a copy: the data moves to Out, and
// then the copy In takes its place. It persists its progress after each step and returns the updated note.
func (l layout) completeMove(n note) (note, error) {
	planned := n.Move
	if planned.Step == "" {
		if _, err := os.Lstat(planned.In); err != nil {
			return n, fmt.Errorf("the data in %s were not replaced: %w", l.path, err)
		}
	}

	if err := l.runMoveSteps(&n); err != nil {
		return n, fmt.Errorf("restore %s over the data in %s, which move to %s: %w; "+
			"nothing is lost: fix the error and start the server again", planned.In, l.path, planned.Out, err)
	}
	return n, nil
}

// runMoveSteps continues state.Move from its recorded step. It updates state, and stores it before each further step.
func (l layout) runMoveSteps(state *note) error {
	if state.Move.Step == "" {
		state.Move.Step = stepOut
		if err := l.writeNote(*state); err != nil {
			return err
		}
	}

	// Move the data out of the way.
	if state.Move.Step == stepOut {
		if err := l.moveAll(state.Move.Out, l.path, moveOut); err != nil {
			return err
		}
		state.Move.Step = stepIn
		if err := l.writeNote(*state); err != nil {
			return err
		}
	}

	// Move the copy in. No data remains at its old path.
	copyPath := state.Move.In
	if err := l.moveAll(l.path, copyPath, moveIn); err != nil {
		return err
	}
	if err := errors.Join(remove(copyPath), durable.SyncDir(filepath.Dir(copyPath))); err != nil {
		return err
	}

	state.Move = move{}
	return l.writeNote(*state)
}

// moveAll durably moves the data at from to the path to, calling moveEntry for each file and link. It can be repeated
// after an interruption at any point.
func (l layout) moveAll(to, from string, moveEntry func(to, from string, info fs.FileInfo) error) error {
	var dirs []entry
	err := l.walk(from, func(rest string, info fs.FileInfo) error {
		if !info.IsDir() {
			return moveEntry(to+rest, from+rest, info)
		}
		dirs = append(dirs, entry{rest, info})
		if info.Mode()&0o200 == 0 { // moving entries out needs write permission
			_ = os.Chmod(from+rest, info.Mode().Perm()|0o700)
		}
		return makeDir(to + rest)
	})
	if err != nil {
		return err
	}

	if len(dirs) == 0 { // the data is a single file
		return syncParents(to, from)
	}
	for _, dir := range slices.Backward(dirs) { // subdirectories before their parents
		if err := finishMovedDir(to, from, dir); err != nil {
			return err
		}
	}
	return nil
}

// syncParents syncs the directory of each path, if it exists.
func syncParents(paths ...string) error {
	for _, path := range paths {
		parent := filepath.Dir(path)
		if !exists(parent) {
			continue
		}
		if err := durable.SyncDir(parent); err != nil {
			return err
		}
	}
	return nil
}

// finishMovedDir syncs dir, a directory whose entries have moved between the given roots, and removes the old
// directory if it can.
func finishMovedDir(to, from string, dir entry) error {
	_ = copyMetadata(to+dir.rest, dir.info) // another user may own a mount point
	err := durable.SyncDir(to + dir.rest)

	isRoot := dir.rest == ""
	if err == nil && !isRoot && os.Remove(from+dir.rest) == nil {
		return nil
	}

	// The directory stays: it is the root or a mount point, or contains the binary.
	return errors.Join(err, durable.SyncDir(from+dir.rest))
}

// moveOut moves one file out of the data, to make way for a restored copy. It can be repeated after an interruption.
func moveOut(to, from string, info fs.FileInfo) error {
	// Rename the file, or else copy it. If to exists, an earlier call has made the copy, and only the removal is left.
	if !exists(to) {
		if os.Rename(from, to) == nil {
			return nil
		}
		copyTo := func(next string) error { return copyEntry(next, from, info, func() {}) }
		if err := createAtomically(to, copyTo); err != nil {
			return err
		}
	}
	return removeOrTruncate(from, info)
}

// removeOrTruncate removes the entry at path, described by info. A regular file that cannot be removed, such as a mount
// point, is truncated instead, so that a stale log is never applied to the restored copy.
func removeOrTruncate(path string, info fs.FileInfo) error {
	err := os.Remove(path)
	if err == nil || !info.Mode().IsRegular() {
		return err
	}

	f, err := durable.OpenFile(path, os.O_WRONLY|os.O_TRUNC)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// moveIn moves one file of a copy into the data, copying its content if a rename fails.
func moveIn(to, from string, info fs.FileInfo) error {
	if there, err := os.Lstat(to); err == nil && there.IsDir() {
		_ = os.Remove(to) // the other version has replaced the file with a directory
	}
	if os.Rename(from, to) == nil {
		return nil
	}
	if err := errors.Join(copyEntry(to, from, info, func() {}), durable.SyncDir(filepath.Dir(to))); err != nil {
		return err
	}
	return os.Remove(from)
}
