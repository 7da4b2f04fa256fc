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
	timeFormat = "20060102T150405.000000000Z"
)

// A keptCopy is a copy, or data that were put aside.
type keptCopy struct {
	path    string
	infix   string
	version string    // as names have it; "" of what was put aside
	at      time.Time // that the name has, if it has one
}

func versionInName(version string) string {
	return strings.ReplaceAll(version, string(filepath.Separator), "_")
}

// copyPath is where the data lie as version left them.
func (l layout) copyPath(version string) string { return l.home + copyInfix + versionInName(version) }

// datedPath is a name that nothing has yet, for data that were written last at t.
func datedPath(prefix string, t time.Time) string {
	for exists(prefix+t.UTC().Format(timeFormat)) || hasLogs(prefix+t.UTC().Format(timeFormat)) {
		t = t.Add(time.Nanosecond)
	}
	return prefix + t.UTC().Format(timeFormat)
}

func (l layout) asidePath() string { return datedPath(l.home+asideInfix, l.measure(l.path).written) }

// eachName calls f with each path that begins with a home and an infix.
func (l layout) eachName(f func(path, infix, rest string)) {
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
	return slices.ContainsFunc(logSuffixes(), func(log string) bool { return strings.HasSuffix(name, log) })
}

// keptCopies returns what is kept and whole. Of the copies for one version the latest comes last.
func (l layout) keptCopies() (keptCopies []keptCopy) {
	l.eachName(func(path, infix, rest string) {
		k := keptCopy{path: path, infix: infix, version: rest}
		if isLog(rest) || strings.HasSuffix(rest, unfinishedSuffix) || strings.HasSuffix(rest, reservedSuffix) {
			return
		}
		if infix != copyInfix {
			n := max(0, len(rest)-len(timeFormat))
			at, err := time.Parse(timeFormat, rest[n:])
			if err != nil {
				return // the operator's own
			}
			k.version, k.at = strings.TrimSuffix(rest[:n], "."), at
		}
		keptCopies = append(keptCopies, k)
	})
	rank := func(k keptCopy) int {
		switch {
		case k.infix != copyInfix:
			return 0
		case k.path != l.copyPath(k.version):
			return 1
		}
		return 2
	}
	slices.SortFunc(keptCopies, func(a, b keptCopy) int {
		return cmp.Or(rank(a)-rank(b), a.at.Compare(b.at), cmp.Compare(a.path, b.path))
	})
	return keptCopies
}

// latest is the last copy that version has left.
func (l layout) latest(version string) (k keptCopy, found bool) {
	for _, k := range slices.Backward(l.keptCopies()) {
		if k.infix != asideInfix && k.version == versionInName(version) {
			return k, true
		}
	}
	return keptCopy{}, false
}

// addDate gives the copy k a name with its time. Then no trial takes it for its own, and no
// program of an earlier version removes it.
func (l layout) addDate(k keptCopy) (string, error) {
	if k.infix != copyInfix {
		return k.path, nil
	}
	home := strings.TrimSuffix(k.path, copyInfix+k.version)
	path := datedPath(home+savedInfix+k.version+".", l.measure(k.path).written)
	return path, rename(path, k.path)
}

// eachUndated calls f for the copies without a date whose version is chosen.
func (l layout) eachUndated(chosen func(version string) bool, f func(keptCopy) error) (err error) {
	for _, k := range l.keptCopies() {
		if k.infix == copyInfix && chosen(k.version) {
			err = errors.Join(err, f(k))
		}
	}
	return err
}

func (l layout) dateAll(chosen func(version string) bool) error {
	return l.eachUndated(chosen, func(k keptCopy) error { _, err := l.addDate(k); return err })
}

func (l layout) removeUndated(chosen func(version string) bool) error {
	return l.eachUndated(chosen, func(k keptCopy) error { return remove(k.path) })
}

func only(version string) func(string) bool {
	return func(name string) bool { return name == versionInName(version) }
}

// sweep removes what crashes have left unfinished, and gives copies their names back.
func (l layout) sweep() (err error) {
	l.eachName(func(path, _, _ string) {
		if name, left := strings.CutSuffix(path, reservedSuffix); left {
			err = errors.Join(err, restoreName(name))
		} else if strings.HasSuffix(path, unfinishedSuffix) {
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
func (s *Set) Prune(keptVersions []string) error {
	keptVersions = append(slices.Clip(keptVersions), s.Version)
	return s.layout().removeUndated(func(name string) bool {
		return !slices.ContainsFunc(keptVersions, func(version string) bool { return versionInName(version) == name })
	})
}

// ForgetCopies removes the copies without a date.
func (s *Set) ForgetCopies() error {
	return s.layout().removeUndated(func(string) bool { return true })
}

// Forget removes all copies, what was put aside, and what tells of them.
func (s *Set) Forget() error {
	l := s.layout()
	l.releaseSpace()
	err := errors.Join(l.sweep(), l.writeNote(note{}))
	for _, k := range l.keptCopies() {
		err = errors.Join(err, remove(k.path))
	}
	if l.binary != "" {
		err = errors.Join(err, remove(l.file()))
	}
	if err == nil && l.home != l.path {
		_ = os.Remove(filepath.Dir(l.home)) // unless somebody has put something there
	}
	return err
}
