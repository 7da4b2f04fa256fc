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

// TakeBack makes sure that this version finds data that it can read, after a program that was
// started beside it had them. It may be called again wherever it was cut off.
func (s *Set) TakeBack() error {
	l := s.layout()
	n, err := l.resume(s.Version, false)
	if err != nil {
		return err
	}
	return s.comeBack(l, n, "", true)
}

// comeBack sees to data that the program other may have had since this one left them. After a
// trial of that one, the copy is restored if this version cannot read them.
func (s *Set) comeBack(l layout, n note, other string, afterTrial bool) (err error) {
	other = cmp.Or(other, "another version")
	switch u := n.Undo; {
	case u.By == s.Version && (afterTrial || l.untouched(u)):
		return s.undoRestore(l, n)
	case u.For == s.Version, n.Outcome.For == s.Version && n.Outcome.Run != "" && !afterTrial, n.Trial != "" && !afterTrial:
		// It was confirmed, and the process came no further; or put-back has restored the data.
		if n, err = s.accepted(l, n); err != nil {
			return err
		}
	}
	was := n
	n = n.afterTrial()
	n.Unjudged = ""
	if n.Outcome.For != s.Version {
		n.Outcome = outcome{}
	}
	k, found := l.latest(s.Version)
	switch {
	case found && (k.infix == copyInfix || k.path == was.Unjudged):
		n, err = s.choose(l, k, other, afterTrial && k.path != was.Unjudged)
	case afterTrial && (s.NoCopy || was.Uncopied || !found && n.Outcome.State == tracking.DataUnchecked):
		n, err = s.goOn(l, other)
	case afterTrial && n.Outcome == outcome{}: // the other version never came to open them
		n.Outcome = unchanged(s.Version)
	}
	if err != nil || n == was {
		return err
	}
	if err := l.write(n); err != nil { // on a full disk: to serve comes first
		s.Logger.Warn("status will not say what has become of the data", "error", err)
	}
	return nil
}

// goOn judges data that have no copy.
func (s *Set) goOn(l layout, other string) (note, error) {
	switch v, err := s.judge(l, ""); {
	case err != nil:
		return note{}, fmt.Errorf("the data in %s: %w", l.path, err)
	case v.bad != nil:
		return note{}, fmt.Errorf("the data in %s: %w; there is no copy of them: put a backup in their place, or start %s again",
			l.path, v.bad, other)
	case v.checked:
		return note{Outcome: checked(s.Version, other)}, nil
	}
	return note{Outcome: l.unchecked(s.Version, other, "")}, nil
}

// choose decides between the data and their copy k.
func (s *Set) choose(l layout, k kept, other string, mayRestore bool) (n note, err error) {
	v, err := s.judge(l, k.path)
	switch {
	case err != nil, v.bad != nil && !mayRestore:
		if n.Outcome = l.unchecked(s.Version, other, k.path); !mayRestore {
			n.Unjudged = k.path
		}
		_ = l.write(n) // tells that command whose copy is meant
		return n, fmt.Errorf("the data in %s: %w; their copy of %s is %s; to go on with that and put the rest aside: "+
			"upgrade put-back --restore-data", l.path, cmp.Or(err, v.bad), clock(l.measure(k.path).written), k.path)
	case v.same:
		return note{Outcome: unchanged(s.Version)}, remove(k.path)
	case v.bad == nil && v.checked && !v.otherFormat: // clients were answered from them
		return note{Outcome: checked(s.Version, other)}, remove(k.path)
	case v.bad == nil:
		path, err := l.date(k)
		if n.Outcome = l.unchecked(s.Version, other, path); v.checked {
			n.Outcome = checked(s.Version, other)
		} else if err == nil {
			s.Logger.Warn("this version goes on with data that another has changed, and has no Check that says whether it can read them",
				"changed_by", other, "copy_from_before", path, "to_restore_it", "upgrade put-back --restore-data")
		}
		return n, err
	case l.Replicated && l.looksLikeRaft():
		return n, fmt.Errorf("the data in %s: %w; they are not replaced by their copy: raft would forget what this member has "+
			"promised; remove the member from the cluster, and let it join again with an empty directory", l.path, v.bad)
	}
	var worse error
	if s.Check != nil {
		l.ask(k.path, func() { worse = s.Check(k.path) })
	}
	if worse != nil {
		return n, fmt.Errorf("neither the data in %s nor the copy of them in %s can be read: %w; %w; "+
			"put a backup in place of %[1]s, move the copy away, and start the server again", l.path, k.path, v.bad, worse)
	}
	n.Move = move{Out: l.asidePath(), In: k.path}
	n.Outcome = l.replaced(s.Version, n.Move)
	since := l.measure(k.path).written.Format(time.RFC3339)
	if n, err = l.carryOut(n); err == nil {
		s.Logger.Warn("the data are back as this version left them: what was written since is in that file only",
			"since", since, "because", v.bad, "file", cmp.Or(n.Outcome.Path, "none: the data were gone"))
	}
	return n, err
}

// A verdict is what this version makes of the data.
type verdict struct {
	same                    bool  // as their copy
	checked                 bool  // Check has passed them
	sameFormat, otherFormat bool  // than their copy, by Format
	bad                     error // why they cannot be read; it wraps ErrUnreadable
}

// judge looks at the data, which are closed, and at their copy if that is not "". An error says
// nothing about them: the disk may not answer.
func (s *Set) judge(l layout, copy string) (v verdict, err error) {
	switch {
	case copy != "" && l.same(l.path, copy):
		return verdict{same: true}, nil
	case copy == "" && !exists(l.path):
		return v, nil
	case !exists(l.path):
		return verdict{bad: fmt.Errorf("%w: they are gone", ErrUnreadable)}, nil
	case copy != "" && l.measure(l.path).size == 0 && l.measure(copy).size > 0:
		return verdict{bad: fmt.Errorf("%w: there is nothing in them", ErrUnreadable)}, nil
	}
	if s.Check != nil {
		switch err := s.Check(l.Path); {
		case errors.Is(err, ErrUnreadable):
			return verdict{bad: err}, nil
		case errors.Is(err, fs.ErrNotExist): // a file among them
			return verdict{bad: fmt.Errorf("%w: %w", ErrUnreadable, err)}, nil
		case err != nil:
			return v, fmt.Errorf("check them: %w", err)
		}
		v.checked = true
	}
	if s.Format == nil || copy == "" {
		return v, nil
	}
	switch then, now, err := s.formats(l, copy); {
	case err != nil: // then they count as not checked
		s.Logger.Warn("ask for the format of the data", "error", err)
	case now == then:
		v.sameFormat = true
	case v.checked:
		v.otherFormat = true
	default:
		v.bad = fmt.Errorf("%w: they are of format %s, and it has left format %s", ErrUnreadable, now, then)
	}
	return v, nil
}

func (s *Set) formats(l layout, copy string) (then, now string, err error) {
	if l.ask(copy, func() { then, err = s.Format(copy) }); err == nil {
		now, err = s.Format(l.Path)
	}
	return then, now, err
}

// looksLikeRaft reports whether the data have a name that stores of raft use. A member of a
// cluster may have data of its own too, and those are restored after a trial like any others.
func (l layout) looksLikeRaft() (yes bool) {
	_ = l.walk(l.path, func(rest string, _ fs.FileInfo) error {
		words := strings.FieldsFunc(strings.ToLower(filepath.Base(l.path+rest)), func(r rune) bool { return r < 'a' || r > 'z' })
		yes = yes || slices.ContainsFunc(words, func(w string) bool { return strings.HasPrefix(w, "raft") || w == "snapshots" })
		return nil
	})
	return yes
}
