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
	if l.releaseSpace(); err != nil || !exists(l.path) {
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
	m := n.Move // the note n is the content of the data's state file
	var err error
	if m.Step == "" {
		if _, err := os.Lstat(m.In); err != nil {
			return n, fmt.Errorf("the data in %s were not replaced: %w", l.path, err)
		}
		n.Move.Step = stepOut
		err = l.writeNote(n)
	}
	if err == nil && n.Move.Step == stepOut {
		if err = l.moveAll(m.Out, l.path, moveOut); err == nil {
			n.Move.Step = stepIn
			err = l.writeNote(n)
		}
	}
	if err == nil {
		err = l.moveAll(l.path, m.In, moveIn)
	}
	if err == nil {
		err = errors.Join(remove(m.In), durable.SyncDir(filepath.Dir(m.In))) // no data remains in m.In
	}
	if err == nil {
		n.Move = move{}
		err = l.writeNote(n)
	}
	if err != nil {
		return n, fmt.Errorf("restore %s over the data in %s, which move to %s: %w; "+
			"nothing is lost: fix the error and start the server again", m.In, l.path, m.Out, err)
	}
	return n, nil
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
	for _, d := range slices.Backward(dirs) {
		if err != nil {
			break
		}
		_ = copyMetadata(to+d.rest, d.info) // another user may own a mount point
		if err = durable.SyncDir(to + d.rest); d.rest == "" || err != nil || os.Remove(from+d.rest) != nil {
			// The directory stays: it is the root or a mount point, or contains the binary.
			err = errors.Join(err, durable.SyncDir(from+d.rest))
		}
	}
	for _, path := range []string{to, from} {
		if err == nil && len(dirs) == 0 && exists(filepath.Dir(path)) {
			err = durable.SyncDir(filepath.Dir(path))
		}
	}
	return err
}

// moveOut moves one file out of the data to make way for a restored copy, and copies the file if a rename fails. A file
// that cannot be removed, such as a mount point, is truncated, so that a stale log is never applied to the restored
// copy.
func moveOut(to, from string, info fs.FileInfo) error {
	if !exists(to) {
		if os.Rename(from, to) == nil {
			return nil
		}
		if err := createAtomically(to, func(next string) error { return copyEntry(next, from, info, func() {}) }); err != nil {
			return err
		}
	}
	if err := os.Remove(from); err == nil || !info.Mode().IsRegular() {
		return err
	}
	f, err := durable.OpenFile(from, os.O_WRONLY|os.O_TRUNC)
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
