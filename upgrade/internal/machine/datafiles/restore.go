package datafiles

import (
	"fmt"
	"strings"
	"time"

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

// source returns the data to restore in a rollback to the version to. If the last restore replaced that version's data,
// this is the data that it set aside. Otherwise it is that version's latest copy.
func (l layout) source(n note, to string) (keptCopy, bool) {
	last := n.Outcome
	wasReplaced := last.By == to && last.State == tracking.DataReplaced
	if wasReplaced && n.Move == (move{}) && exists(last.Path) {
		return keptCopy{path: last.Path}, true
	}
	return l.latest(to)
}

// PlanRestore records that a rollback from the version outgoing will replace the data with the copy for the version
// target. Restore executes the plan or, in a hand-over, the new process does so at startup.
func (s *Set) PlanRestore(outgoing, target string) error {
	l := s.layout()
	state, err := l.readNote()
	if err != nil {
		return err
	}
	if state.Move.Step != "" { // an interrupted move takes precedence
		return nil
	}
	l.releaseSpace()

	source, found := l.source(state, target)
	switch {
	case l.Replicated:
		return ErrReplicated
	case !found:
		return fmt.Errorf("there is no copy of the data for %s next to %s", target, l.home)
	}

	plan := note{Move: move{In: source.path}, Outcome: outcome{For: target}}
	measured := l.measure(source.path)

	// A rollback to another version has a trial. If that trial fails, the outgoing version needs its data back.
	if outgoing != target {
		plan.Outcome.By = outgoing
		plan.Undo = undo{By: outgoing, For: target, Copy: source.path, Written: measured.written, Size: measured.size}
	}
	return l.writeNote(plan)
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

// undoRestore reverses the data restore of a failed rollback from this version to an earlier one, the target. That
// restore moved this version's data to n.Undo.Aside, and replaced it with the target's copy from n.Undo.Copy.
func (s *Set) undoRestore(l layout, n note) error {
	restore := n.Undo

	// Plan the opposite move: the data in use goes out, and this version's data comes back in.
	plan := note{
		Move:    move{Out: restore.Copy, In: restore.Aside},
		Outcome: l.unchanged(s.Version, restore.Aside, verdict{}),
	}

	// If the target wrote nothing, the data in use can simply become its copy again. Otherwise it is set aside.
	becomesCopy := l.untouched(restore) && !exists(restore.Copy)
	if !becomesCopy {
		plan.Move.Out = l.asidePath()
		plan.Outcome.Path = plan.Move.Out
		plan.Outcome.Text = l.describeUndo(restore, plan.Move.Out)
	}

	// The target's trial has left a spare copy, which holds the target's data but is named after this version.
	err := l.eachUndated(only(s.Version), func(spare keptCopy) error {
		if becomesCopy || exists(restore.Copy) {
			return remove(spare.path) // the target gets a copy from the move, or already has one
		}
		return spare.reassignTo(restore.For) // the target would otherwise have no copy
	})
	if err != nil {
		return err
	}

	if !exists(restore.Aside) { // the operator has removed the data that was set aside
		return l.writeNote(note{})
	}
	if _, err := l.completeMove(plan); err != nil {
		return err
	}
	s.Logger.Warn("the rollback failed, and the data of this version were restored", "which_means", plan.Outcome.Text)
	return nil
}

// reassignTo renames the undated copy k, whose path ends in its version, so that it becomes the copy for version.
func (k keptCopy) reassignTo(version string) error {
	prefix := strings.TrimSuffix(k.path, k.version)
	return rename(prefix+versionInName(version), k.path)
}

// describeUndo returns the operator's report on the reversal of restore, in which the data that the rollback's target
// has written moves to the path out.
func (l layout) describeUndo(restore undo, out string) string {
	text := "the data are as they were before the rollback"
	if omitted := l.uncopied(restore.Aside); omitted != "" {
		text = "the files from before the rollback were restored" + omitted
	}
	return fmt.Sprintf("%s; the data written by %s are in %s", text, restore.For, out)
}
