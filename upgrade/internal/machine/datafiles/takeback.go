package datafiles

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// TakeBack ensures that this version can read the data after a failed hand-over, in which another binary used it. It
// can be repeated after an interruption at any point.
func (s *Set) TakeBack() error {
	l := s.layout()
	n, err := l.resume(s.Version, false)
	if err != nil {
		return err
	}
	return s.reclaim(l, n, "", true)
}

// reclaim checks data that the version other may have used since this version last ran, and records the outcome. If the
// data is unreadable and other has just failed its trial (afterTrial), reclaim restores the copy.
func (s *Set) reclaim(l layout, n note, other string, afterTrial bool) (err error) {
	other = cmp.Or(other, "another version")
	l.releaseSpace()
	switch u := n.Undo; {
	case u.By == s.Version && (afterTrial || l.untouched(u)):
		// A rollback from this version restored an older copy, and then failed.
		return s.undoRestore(l, n)
	case !afterTrial && (u.For == s.Version || n.Outcome.For == s.Version && n.Outcome.Run != "" || n.Trial != ""):
		// This binary was accepted, but its process exited before cleaning up.
		if n, err = s.finishTrial(l, n); err != nil {
			return err
		}
	}
	was := n // the content of the data's state file, which is rewritten only if it changes
	n = n.afterTrial()
	n.Unjudged = ""
	if n.Outcome.For != s.Version {
		n.Outcome = outcome{}
	}
	k, found := l.latest(s.Version)
	switch {
	case found && (k.infix == copyInfix || k.path == was.Unjudged):
		// A copy from before the other version ran still awaits a decision. Unjudged marks one that is too old to
		// restore without the operator's consent.
		n, err = s.keepOrRestore(l, k, other, afterTrial && k.path != was.Unjudged)
	case afterTrial:
		n.Outcome, err = s.checkWithoutCopy(l, n.Outcome, k, other, s.NoCopy || was.Uncopied)
	}
	if err != nil || n == was {
		return err
	}
	if err := l.writeNote(n); err != nil { // a full disk must not keep the server from starting
		s.Logger.Warn("status will not report what happened to the data", "error", err)
	}
	return nil
}

// checkWithoutCopy checks the data after a failed trial for which there is no copy, and returns the outcome. o is the
// outcome recorded so far, and older is an earlier copy, if any. uncopied is set if the trial knowingly ran without a
// copy.
func (s *Set) checkWithoutCopy(l layout, o outcome, older keptCopy, other string, uncopied bool) (outcome, error) {
	v, err := s.judge(l, "")
	switch err = cmp.Or(err, v.bad); {
	case v.bad != nil && o.Unreadable: // an earlier start has decided to proceed
		return o, nil
	case err != nil && o.State == tracking.DataReplaced && o.By != "":
		return o, l.refuse(note{Outcome: o}, err, "they are a copy that was restored; to return to the data of "+o.By+" in "+o.Path+
			": upgrade put-back --restore-data --to "+o.By)
	case err != nil && o.State == tracking.DataReplaced:
		return o, l.refuse(note{Outcome: o}, err,
			"they are a copy that was restored; replace them with a backup, or with the previous data: "+o.Path)
	case err != nil && older.path != "":
		return o, l.refuseWithCopy(note{Outcome: l.unchecked(s.Version, other, older.path), Unjudged: older.path}, err)
	case err != nil:
		return o, l.refuse(note{Outcome: l.unchecked(s.Version, other, "")}, err,
			"there is no copy of the data; restore a backup, or roll back to the version that wrote them: upgrade put-back --to VERSION")
	case o == outcome{} && !uncopied && !exists(l.path):
		return outcome{For: s.Version, State: tracking.DataKept, Text: "there are no data, and no copy was made"}, nil
	case v.checked && (uncopied || o == outcome{} || o.State == tracking.DataUnchecked):
		return checked(s.Version, other), nil
	case uncopied || o == outcome{}: // the other version may have opened the data without making a copy
		return l.unchecked(s.Version, other, ""), nil
	}
	return o, nil
}

// refuse returns the error with which this version refuses to start on the data, and stores it in the state file, from
// which the put-back command reports it.
func (l layout) refuse(n note, why error, remedy string) error {
	err := fmt.Errorf("the data in %s: %w; %s", l.path, why, remedy)
	n.Refused = err.Error()
	_ = l.writeNote(n) // the error is also logged
	return err
}

// refuseWithCopy records and returns the error with which this version refuses to start on the data, advising the
// operator to restore the copy named in n.Outcome.
func (l layout) refuseWithCopy(n note, why error) error {
	path := n.Outcome.Path
	return l.refuse(n, why, fmt.Sprintf("the copy from %s is %s; to restore it and move the current data aside: upgrade put-back --restore-data",
		formatUTC(l.measure(path).written), path))
}

// keepOrRestore decides after a rollback what to do with data that the version other has used. It keeps the data if
// this version can read it or it equals the copy k. Otherwise it restores k, or returns an error if that is unsafe or
// mayRestore is false. The returned note holds the outcome.
func (s *Set) keepOrRestore(l layout, k keptCopy, other string, mayRestore bool) (n note, err error) {
	v, err := s.judge(l, k.path)
	switch {
	case err != nil, v.bad != nil && !mayRestore && !v.same:
		n.Outcome = l.unchecked(s.Version, other, k.path)
		if !mayRestore {
			n.Unjudged = k.path
		}
		return n, l.refuseWithCopy(n, cmp.Or(err, v.bad))
	case v.same: // restoring the copy would change nothing
		n.Outcome = l.unchanged(s.Version, l.path, v)
		if v.bad != nil {
			s.Logger.Warn("starting with data that Check refuses", "result", n.Outcome.Text, "error", v.bad)
		}
		return n, remove(k.path)
	case v.bad == nil && v.checked && !v.otherFormat: // the data may hold acknowledged writes
		return note{Outcome: checked(s.Version, other)}, remove(k.path)
	case v.bad == nil:
		path, err := l.addDate(k)
		n.Outcome = l.unchecked(s.Version, other, path)
		if v.checked {
			n.Outcome = checked(s.Version, other)
		} else if err == nil {
			s.Logger.Warn("continuing with data that another version has changed; this version has no Check to verify that it can read them",
				"changed_by", other, "copy_from_before", path, "to_restore_it", "upgrade put-back --restore-data")
		}
		return n, err
	case l.Replicated && l.looksLikeRaft():
		return n, fmt.Errorf("the data in %s: %w; the copy is not restored: this member would lose acknowledged raft state; "+
			"remove the member from the cluster, and let it join again with an empty directory", l.path, v.bad)
	}
	var copyErr error
	if s.Check != nil {
		l.preservingTimes(k.path, func() { copyErr = s.Check(k.path) })
	}
	if copyErr != nil {
		return n, fmt.Errorf("neither the data in %s nor the copy of them in %s can be read: "+
			"%w; %w%s; restore a backup to %[1]s, move the copy away, and start the server again",
			l.path, k.path, v.bad, copyErr, l.uncopied(k.path))
	}
	n.Move = move{Out: l.asidePath(), In: k.path}
	n.Outcome = l.replaced(outcome{For: s.Version}, n.Move)
	since := l.measure(k.path).written.Format(time.RFC3339)
	if n, err = l.completeMove(n); err == nil {
		s.Logger.Warn("restored the data as this version left them: later writes are only in that file",
			"since", since, "because", v.bad, "file", cmp.Or(n.Outcome.Path, "none: the data were missing"))
	}
	return n, err
}

// A verdict is the result of checking whether this version can use the data.
type verdict struct {
	same                    bool  // the data equals the copy; the targets of links are not compared
	checked                 bool  // Check has accepted the data
	sameFormat, otherFormat bool  // how the data's Format compares with the copy's, if known
	bad                     error // why the data cannot be read; wraps ErrUnreadable
}

// judge determines whether this version can read the closed data, using the application's hooks and the copy at the
// given path, which may be "". An error means that the check itself failed, and implies nothing about the data.
func (s *Set) judge(l layout, copy string) (v verdict, err error) {
	v.same = copy != "" && l.same(l.path, copy)
	linked := copy != "" && len(l.outwardLinks(copy)) > 0 // the data and the copy then share files
	switch {
	case v.same && !linked, copy == "" && !exists(l.path):
		return v, nil
	case !exists(l.path):
		return verdict{bad: fmt.Errorf("%w: they are missing", ErrUnreadable)}, nil
	case copy != "" && l.measure(l.path).size == 0 && l.measure(copy).size > 0:
		return verdict{bad: fmt.Errorf("%w: they are empty", ErrUnreadable)}, nil
	}
	if s.Check != nil {
		switch err := s.Check(l.Path); {
		case errors.Is(err, ErrUnreadable):
			return verdict{same: v.same, bad: err}, nil
		case errors.Is(err, fs.ErrNotExist): // one of the data's files is missing
			return verdict{same: v.same, bad: fmt.Errorf("%w: %w", ErrUnreadable, err)}, nil
		case err != nil:
			return v, fmt.Errorf("check them: %w", err)
		}
		v.checked = true
	}
	if s.Format == nil || copy == "" || v.same {
		return v, nil
	}
	switch then, now, err := s.formats(l, copy); {
	case err != nil: // the format then counts as unknown
		s.Logger.Warn("cannot determine the format of the data", "error", err)
	case now == then:
		v.sameFormat = !linked
	case v.checked:
		v.otherFormat = true
	default:
		v.bad = fmt.Errorf("%w: they have format %s, but this version left them in format %s", ErrUnreadable, now, then)
	}
	return v, nil
}

// formats returns the data format that the application's Format hook reports for the copy (then) and for the current
// data (now). A difference means that the data was migrated since the copy was made.
func (s *Set) formats(l layout, copy string) (then, now string, err error) {
	if l.preservingTimes(copy, func() { then, err = s.Format(copy) }); err == nil {
		now, err = s.Format(l.Path)
	}
	return then, now, err
}

// looksLikeRaft reports whether any file of the data is named like a raft store. Restoring such data would lose
// acknowledged raft state. A cluster member may also have purely local data, which is restored after a trial as usual.
func (l layout) looksLikeRaft() (yes bool) {
	_ = l.walk(l.path, func(rest string, _ fs.FileInfo) error {
		words := strings.FieldsFunc(strings.ToLower(filepath.Base(l.path+rest)), func(r rune) bool { return r < 'a' || r > 'z' })
		yes = yes || slices.ContainsFunc(words, func(w string) bool { return strings.HasPrefix(w, "raft") || w == "snapshots" })
		isEtcdLog, _ := filepath.Match("????????????????-????????????????.wal", filepath.Base(l.path+rest))
		yes = yes || isEtcdLog
		return nil
	})
	return yes
}
