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

// A move puts a copy in the place of the data: first they go to Out, then In comes to their path.
// It goes file by file, and never renames the directory of the data. So that may be a mount
// point or the working directory, and may hold the program. The note says how far it is, and
// whoever finds it begun goes on before anything else.
type move struct {
	Out  string `json:"out"`
	In   string `json:"in"`
	Step string `json:"step,omitempty"` // "" while it is only planned
}

const (
	stepOut = "out"
	stepIn  = "in"
)

func (l layout) sparePath() string { return notePath(l.home) + ".spare" }

// reserveSpace takes the room on the disk that a move needs for its note and its directories: the
// program on trial may fill the disk.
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

// releaseSpace gives that room back.
func (l layout) releaseSpace() { _ = os.Remove(l.sparePath()) }

// completeMove does what is left of the move of n, and returns the note after it.
func (l layout) completeMove(n note) (note, error) {
	m := n.Move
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
		err = errors.Join(remove(m.In), durable.SyncDir(filepath.Dir(m.In))) // what is left of it is no data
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

// moveAll moves what belongs to the data at from, durably. It may be called again wherever it
// was cut off.
func (l layout) moveAll(to, from string, moveEntry func(to, from string, info fs.FileInfo) error) error {
	var dirs []entry
	err := l.walk(from, func(rest string, info fs.FileInfo) error {
		if !info.IsDir() {
			return moveEntry(to+rest, from+rest, info)
		}
		dirs = append(dirs, entry{rest, info})
		if info.Mode()&0o200 == 0 { // else nothing can be taken out of it
			_ = os.Chmod(from+rest, info.Mode().Perm()|0o700)
		}
		return makeDir(to + rest)
	})
	for _, d := range slices.Backward(dirs) {
		if err != nil {
			break
		}
		_ = copyMetadata(to+d.rest, d.info) // a mount point may be somebody else's
		if err = durable.SyncDir(to + d.rest); d.rest == "" || err != nil || os.Remove(from+d.rest) != nil {
			err = errors.Join(err, durable.SyncDir(from+d.rest)) // it stays: the top, a mount point, or one with the program
		}
	}
	for _, path := range []string{to, from} {
		if err == nil && len(dirs) == 0 && exists(filepath.Dir(path)) {
			err = durable.SyncDir(filepath.Dir(path))
		}
	}
	return err
}

// moveOut takes a file of the data away. One that cannot be renamed is copied. If it cannot be
// removed either, like a mount point, it is emptied: an old log must not meet the copy.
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

// moveIn puts a file of the copy in place. Where it cannot be renamed, its bytes are written there.
func moveIn(to, from string, info fs.FileInfo) error {
	if there, err := os.Lstat(to); err == nil && there.IsDir() {
		_ = os.Remove(to) // the other version has made a directory of the file
	}
	if os.Rename(from, to) == nil {
		return nil
	}
	if err := errors.Join(copyEntry(to, from, info, func() {}), durable.SyncDir(filepath.Dir(to))); err != nil {
		return err
	}
	return os.Remove(from)
}
