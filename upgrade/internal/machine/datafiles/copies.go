package datafiles

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// The names beside the data.
const (
	copyInfix  = ".copy."
	savedInfix = ".saved."
	asideInfix = ".aside."
	stamp      = "20060102T150405.000000000Z"
)

// A kept is a copy, or data that were put aside.
type kept struct {
	path    string
	infix   string
	version string    // as names have it; "" of what was put aside
	at      time.Time // that the name has, if it has one
}

func nameOf(version string) string {
	return strings.ReplaceAll(version, string(filepath.Separator), "_")
}

// copyPath is where the data lie as version left them.
func (l layout) copyPath(version string) string { return l.home + copyInfix + nameOf(version) }

// datedPath is a name that nothing has yet, for data that were written last at t.
func datedPath(prefix string, t time.Time) string {
	for exists(prefix+t.UTC().Format(stamp)) || hasLogs(prefix+t.UTC().Format(stamp)) {
		t = t.Add(time.Nanosecond)
	}
	return prefix + t.UTC().Format(stamp)
}

func (l layout) asidePath() string { return datedPath(l.home+asideInfix, l.measure(l.path).written) }

// names calls f with each path that begins with a home and an infix.
func (l layout) names(f func(path, infix, rest string)) {
	for _, home := range l.homes {
		dir, name := filepath.Split(home)
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			for _, infix := range []string{copyInfix, savedInfix, asideInfix} {
				if rest, found := strings.CutPrefix(e.Name(), name+infix); found {
					f(dir+e.Name(), infix, rest)
				}
			}
		}
	}
}

func isLog(name string) bool {
	return slices.ContainsFunc(logs(), func(log string) bool { return strings.HasSuffix(name, log) })
}

// all returns what is kept and whole. Of the copies for one version the latest comes last.
func (l layout) all() (all []kept) {
	l.names(func(path, infix, rest string) {
		k := kept{path: path, infix: infix, version: rest}
		if isLog(rest) || strings.HasSuffix(rest, unfinished) || strings.HasSuffix(rest, leftBehind) {
			return
		}
		if infix != copyInfix {
			n := max(0, len(rest)-len(stamp))
			at, err := time.Parse(stamp, rest[n:])
			if err != nil {
				return // the operator's own
			}
			k.version, k.at = strings.TrimSuffix(rest[:n], "."), at
		}
		all = append(all, k)
	})
	rank := func(k kept) int {
		switch {
		case k.infix != copyInfix:
			return 0
		case k.path != l.copyPath(k.version):
			return 1
		}
		return 2
	}
	slices.SortFunc(all, func(a, b kept) int { return cmp.Or(rank(a)-rank(b), a.at.Compare(b.at), cmp.Compare(a.path, b.path)) })
	return all
}

// latest is the last copy that version has left.
func (l layout) latest(version string) (k kept, found bool) {
	for _, k := range slices.Backward(l.all()) {
		if k.infix != asideInfix && k.version == nameOf(version) {
			return k, true
		}
	}
	return kept{}, false
}

// date gives the copy k a name with its time. Then no trial takes it for its own, and no
// program of an earlier version removes it.
func (l layout) date(k kept) (string, error) {
	if k.infix != copyInfix {
		return k.path, nil
	}
	home := strings.TrimSuffix(k.path, copyInfix+k.version)
	path := datedPath(home+savedInfix+k.version+".", l.measure(k.path).written)
	return path, rename(path, k.path)
}

// each calls f for the copies without a date whose version is chosen.
func (l layout) each(chosen func(version string) bool, f func(kept) error) (err error) {
	for _, k := range l.all() {
		if k.infix == copyInfix && chosen(k.version) {
			err = errors.Join(err, f(k))
		}
	}
	return err
}

func (l layout) dateAll(chosen func(version string) bool) error {
	return l.each(chosen, func(k kept) error { _, err := l.date(k); return err })
}

func (l layout) removeAll(chosen func(version string) bool) error {
	return l.each(chosen, func(k kept) error { return remove(k.path) })
}

func only(version string) func(string) bool {
	return func(name string) bool { return name == nameOf(version) }
}

// sweep removes what crashes have left unfinished, and gives copies their names back.
func (l layout) sweep() (err error) {
	l.names(func(path, _, _ string) {
		if name, left := strings.CutSuffix(path, leftBehind); left {
			err = errors.Join(err, restoreName(name))
		} else if strings.HasSuffix(path, unfinished) {
			err = errors.Join(err, removeAll(path))
		}
	})
	return err
}

// CopyFor is where the latest copy for version lies, or where one would.
func (s *Set) CopyFor(version string) (path string, found bool) {
	l := s.layout()
	if k, found := l.latest(version); found {
		return k.path, true
	}
	return l.copyPath(version), false
}

// Prune removes the copies of programs that are not kept any more. Those with a date stay: they
// may be all that is left of what a failed release has destroyed.
func (s *Set) Prune(programs []string) error {
	programs = append(slices.Clip(programs), s.Version)
	return s.layout().removeAll(func(name string) bool {
		return !slices.ContainsFunc(programs, func(version string) bool { return nameOf(version) == name })
	})
}

// ForgetCopies removes the copies without a date.
func (s *Set) ForgetCopies() error { return s.layout().removeAll(func(string) bool { return true }) }

// Forget removes all copies, what was put aside, and what tells of them.
func (s *Set) Forget() error {
	l := s.layout()
	l.freeRoom()
	err := errors.Join(l.sweep(), l.write(note{}))
	for _, k := range l.all() {
		err = errors.Join(err, remove(k.path))
	}
	if l.program != "" {
		err = errors.Join(err, remove(l.file()))
	}
	if err == nil && l.home != l.path {
		_ = os.Remove(filepath.Dir(l.home)) // unless somebody has put something there
	}
	return err
}
