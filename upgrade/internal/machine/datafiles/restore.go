package datafiles

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/tracking"
)

// An undo records that the version By restored the copy for the version For, at the operator's request. If the rollback
// fails, By uses it to reinstate its own data.
type undo struct {
	By      string    `json:"by"`
	For     string    `json:"for"`
	Aside   string    `json:"aside"`
	Copy    string    `json:"copy"`    // path of the copy before it was restored
	Written time.Time `json:"written"` // modification time of the copy
	Size    int64     `json:"size"`
}

// untouched reports whether the data still has the size and modification time of the copy that was restored. If so, the
// rollback target has written nothing, and the restore can be undone without loss.
func (l layout) untouched(u undo) bool {
	m := l.measure(l.path)
	return m.written.Equal(u.Written) && m.size == u.Size
}

// Readable returns an error if the Format hook shows that the earlier version could not read the open data. It returns
// nil if the hook is missing or blocks; StillReadable checks again once the data is closed.
func (s *Set) Readable(ctx context.Context, version string) error {
	compared := false
	defer func() { s.compared.Store(compared) }()
	if s.Format == nil {
		return nil
	}

	err := s.formatCalls.Call(ctx, cutoff.FormatOfOpenData, func(context.Context) error {
		return s.StillReadable(version)
	})
	switch {
	case errors.Is(err, cutoff.ErrEarlierCall):
		return nil
	case errors.Is(err, cutoff.ErrAbandoned) && ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, cutoff.ErrAbandoned):
		s.Logger.Warn("Format does not answer while the data are open, retrying after they are closed", "error", err)
		return nil
	}

	_, compared = s.CopyFor(version)
	return err
}

// ReadableAfterStop is like StillReadable, for a rollback that has just closed the data. It abandons a Format hook that
// takes longer than limit.
func (s *Set) ReadableAfterStop(ctx context.Context, version string, limit time.Duration) error {
	return s.formatCalls.CallWithin(ctx, cutoff.FormatInRollback, limit, func(context.Context) error {
		return s.StillReadable(version)
	})
}

// StillReadable returns an error if the Format hook fails, or finds that the data and the copy for version differ in
// format, so that version could not read the data after a rollback. It has no time limit, so the data should be closed.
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

// ErrReplicated is returned for an attempt to restore the data of a raft member.
var ErrReplicated = errors.New("its data are replicated, and this member would lose acknowledged raft state")

// source returns the data to restore in a rollback to the version to. If the last restore replaced that version's data,
// this is the data that it set aside. Otherwise it is that version's latest copy.
func (l layout) source(n note, to string) (keptCopy, bool) {
	if o := n.Outcome; o.By == to && o.State == tracking.DataReplaced && n.Move == (move{}) && exists(o.Path) {
		return keptCopy{path: o.Path}, true
	}
	return l.latest(to)
}

// PlanRestore records that the copy for the version to will replace the data of the outgoing version by. Restore
// executes the plan or, in a hand-over, the new process does so at startup. If both versions are the same, there is no
// trial and the restore is never undone.
func (s *Set) PlanRestore(by, to string) error {
	l := s.layout()
	n, err := l.readNote()               // the data's state file, which will hold the plan
	if err != nil || n.Move.Step != "" { // an interrupted move takes precedence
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
	m := l.measure(k.path)
	if by != to {
		n.Outcome.By = by
		n.Undo = undo{By: by, For: to, Copy: k.path, Written: m.written, Size: m.size}
	}
	return l.writeNote(n)
}

// Restore replaces the data with the copy that PlanRestore has chosen, if any. The data must be closed.
func (s *Set) Restore() error {
	l := s.layout()
	n, err := l.readNote()
	if err == nil && n.Move != (move{}) {
		_, err = l.restore(n)
	}
	return err
}

// restore sets the data aside and replaces it with a copy, as n.Move describes, and returns the updated state. For a
// move that was only planned, it first fills in the details that depend on the final, closed state of the data.
func (l layout) restore(n note) (note, error) {
	if n.Move.Out == "" {
		n.Move.Out = l.asidePath()
		n.Outcome = l.replaced(n.Outcome, n.Move)
	}
	if n.Move.Step == "" && n.Undo != (undo{}) {
		// The outgoing version's copy is redundant, since its data is set aside. Removing it makes the trial copy the
		// restored data, which would otherwise be unprotected.
		if err := remove(l.copyPath(n.Undo.By)); err != nil {
			return n, err
		}
		n.Undo.Aside = n.Move.Out
	}
	return l.completeMove(n)
}

// undoRestore reverses the data restore of a failed rollback. It reinstates this version's data, and keeps the restored
// data as the other version's copy.
func (s *Set) undoRestore(l layout, n note) error {
	u := n.Undo // the restore to reverse, as recorded in the data's state file
	n = note{Move: move{Out: u.Copy, In: u.Aside}, Outcome: l.unchanged(s.Version, u.Aside, verdict{})}
	// If the other version wrote nothing, the restored data can simply become its copy again.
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
	err := l.eachUndated(only(s.Version), func(k keptCopy) error { // The trial made this copy from the restored data.
		if fresh || exists(u.Copy) {
			return remove(k.path)
		}
		return rename(k.path[:len(k.path)-len(k.version)]+versionInName(u.For), k.path)
	})
	if err != nil {
		return err
	}
	if !exists(u.Aside) { // the operator has removed the data that was set aside
		return l.writeNote(note{})
	}
	if _, err = l.completeMove(n); err == nil {
		s.Logger.Warn("the rollback failed, and the data of this version were restored", "which_means", n.Outcome.Text)
	}
	return err
}
