package datafiles

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// An undo says that the program By has restored the copy for the program For, on the operator's
// word. If that one does not stay, By gets its own data back.
type undo struct {
	By      string    `json:"by"`
	For     string    `json:"for"`
	Aside   string    `json:"aside"`
	Copy    string    `json:"copy"`    // the name that it had
	Written time.Time `json:"written"` // of the copy
	Size    int64     `json:"size"`
}

// untouched reports whether the data are still the copy that was restored.
func (l layout) untouched(u undo) bool {
	m := l.measure(l.path)
	return m.written.Equal(u.Written) && m.size == u.Size
}

// formatTimeout is how long Format may take on data that are open. It may wait for the server's own lock.
const formatTimeout = 3 * time.Second

// Readable says why version, which ran before, could not read the data, which are open. It is nil
// if that is not known: Format is asked again once they are closed.
func (s *Set) Readable(ctx context.Context, version string) error {
	if s.Format == nil || s.asking.Swap(true) {
		return nil
	}
	answer := make(chan error, 1)
	go func() {
		err := s.StillReadable(version)
		s.asking.Store(false)
		answer <- err
	}()
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(formatTimeout):
		s.Logger.Warn("Format does not answer while the data are open, retrying after they are closed", "within", formatTimeout)
		return nil
	}
}

// StillReadable is Readable of data that are closed.
func (s *Set) StillReadable(version string) error {
	l := s.layout()
	k, found := l.latest(version)
	if s.Format == nil || !found {
		return nil
	}
	then, now, err := s.formats(l, k.path)
	if err == nil && now != then {
		err = fmt.Errorf("the data now have format %s, and all writes since the copy %s would be lost", now, k.path)
	}
	return err
}

// ErrReplicated is why the data of a member of a cluster over raft are not restored.
var ErrReplicated = errors.New("its data are replicated, and this member would lose acknowledged raft state")

// source is what a restore gives the program to: its own data, if the last restore has put them
// aside, and otherwise its latest copy.
func (l layout) source(n note, to string) (keptCopy, bool) {
	if o := n.Outcome; o.By == to && o.State == tracking.DataReplaced && n.Move == (move{}) && exists(o.Path) {
		return keptCopy{path: o.Path}, true
	}
	return l.latest(to)
}

// PlanRestore notes that the copy for the program to is to replace the data of the program by,
// which leaves. Restore does that, or the start of that program if the two run side by side.
// If both are the same version there is no trial, and nothing is ever undone.
func (s *Set) PlanRestore(by, to string) error {
	l := s.layout()
	n, err := l.readNote()
	if err != nil || n.Move.Step != "" { // one that was cut off is completed
		return err
	}
	l.releaseSpace()
	k, found := l.source(n, to)
	switch {
	case l.Replicated:
		return ErrReplicated
	case !found:
		return fmt.Errorf("there is no copy of the data for %s next to %s", to, l.home)
	}
	n = note{Move: move{In: k.path}, Outcome: outcome{For: to}}
	if m := l.measure(k.path); by != to {
		n.Outcome.By = by
		n.Undo = undo{By: by, For: to, Copy: k.path, Written: m.written, Size: m.size}
	}
	return l.writeNote(n)
}

// Restore does what PlanRestore has noted. The data are closed.
func (s *Set) Restore() error {
	l := s.layout()
	n, err := l.readNote()
	if err == nil && n.Move != (move{}) {
		_, err = l.restore(n)
	}
	return err
}

// restore carries the move of n out. One that was only planned gets the rest of what it needs,
// now that nobody writes any more.
func (l layout) restore(n note) (note, error) {
	if n.Move.Out == "" {
		n.Move.Out = l.asidePath()
		n.Outcome = l.replaced(n.Outcome, n.Move)
	}
	if n.Move.Step == "" && n.Undo != (undo{}) {
		// What the leaving program has copied for itself is put aside anyway. The trial copies what
		// is restored, so that it is not lost.
		if err := remove(l.copyPath(n.Undo.By)); err != nil {
			return n, err
		}
		n.Undo.Aside = n.Move.Out
	}
	return l.completeMove(n)
}

// undoRestore gives this program its own data back, and the other one its copy.
func (s *Set) undoRestore(l layout, n note) error {
	u := n.Undo
	n = note{Move: move{Out: u.Copy, In: u.Aside}, Outcome: l.unchanged(s.Version, u.Aside, verdict{})}
	fresh := l.untouched(u) && !exists(u.Copy)
	if !fresh {
		n.Move.Out = l.asidePath()
		text := "the data are as they were before the rollback"
		if rest := l.uncopied(u.Aside); rest != "" {
			text = "the files from before the rollback were restored" + rest
		}
		n.Outcome.Path = n.Move.Out
		n.Outcome.Text = fmt.Sprintf("%s; the data written by %s are in %s", text, u.For, n.Move.Out)
	}
	err := l.eachUndated(only(s.Version), func(k keptCopy) error { // the trial has made it, of the data that were restored
		if fresh || exists(u.Copy) {
			return remove(k.path)
		}
		return rename(k.path[:len(k.path)-len(k.version)]+versionInName(u.For), k.path)
	})
	if err != nil {
		return err
	}
	if !exists(u.Aside) { // the operator has taken them
		return l.writeNote(note{})
	}
	if _, err = l.completeMove(n); err == nil {
		s.Logger.Warn("the rollback failed, and the data of this version were restored", "which_means", n.Outcome.Text)
	}
	return err
}
