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

// Parts of the file names of copies; see the package documentation.
const (
	copyInfix  = ".copy."
	savedInfix = ".saved."
	asideInfix = ".aside."
	timeFormat = "20060102T150405.000000000Z"
)

// A keptCopy is a copy of the data, or data that was set aside.
type keptCopy struct {
	path    string
	infix   string
	version string    // as returned by versionInName; "" for data that was set aside
	at      time.Time // the time in the file name, if any
}

// versionInName returns version in a form that is safe in a file name.
func versionInName(version string) string {
	return strings.ReplaceAll(version, string(filepath.Separator), "_")
}

// copyPath returns the standard path of the data copy that is kept for a rollback to version. Copies that are kept for
// longer have a timestamp in their name instead.
func (l layout) copyPath(version string) string { return l.home + copyInfix + versionInName(version) }

// datedPath returns an unused path that consists of prefix and the time t, advanced by nanoseconds if necessary.
func datedPath(prefix string, t time.Time) string {
	for {
		path := prefix + t.UTC().Format(timeFormat)
		if !exists(path) && !hasLogs(path) {
			return path
		}
		t = t.Add(time.Nanosecond)
	}
}

// asidePath returns an unused, timestamped path to which the current data can be moved before a copy replaces it.
func (l layout) asidePath() string { return datedPath(l.home+asideInfix, l.measure(l.path).written) }

// eachName calls f for every file that is named like a copy of the data, with its path, its kind (infix, such as
// ".copy.") and the rest of its name.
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

// isLog reports whether name is that of an auxiliary SQLite file, such as a write-ahead log.
func isLog(name string) bool {
	return slices.ContainsFunc(logSuffixes(), func(log string) bool { return strings.HasSuffix(name, log) })
}

// keptCopies returns all complete copies of the data, and all data that was set aside when a copy replaced it. The
// copies of each version are ordered oldest first.
func (l layout) keptCopies() []keptCopy {
	var copies []keptCopy
	l.eachName(func(path, infix, rest string) {
		if kept, ok := parseCopy(path, infix, rest); ok {
			copies = append(copies, kept)
		}
	})

	slices.SortStableFunc(copies, func(a, b keptCopy) int {
		return cmp.Or(l.ageRank(a)-l.ageRank(b), a.at.Compare(b.at), cmp.Compare(a.path, b.path))
	})
	return copies
}

// parseCopy describes the file at path, whose name ends in infix and rest. It reports false unless that is a complete
// copy, or data that was set aside.
func parseCopy(path, infix, rest string) (keptCopy, bool) {
	incomplete := strings.HasSuffix(rest, unfinishedSuffix) || strings.HasSuffix(rest, reservedSuffix)
	if incomplete || isLog(rest) {
		return keptCopy{}, false
	}
	if infix == copyInfix {
		return keptCopy{path: path, infix: infix, version: rest}, true
	}

	// The other kinds of names end in a timestamp.
	timeStart := max(0, len(rest)-len(timeFormat))
	at, err := time.Parse(timeFormat, rest[timeStart:])
	if err != nil {
		return keptCopy{}, false // not created by the library
	}
	version := strings.TrimSuffix(rest[:timeStart], ".")
	return keptCopy{path: path, infix: infix, version: version, at: at}, true
}

// ageRank orders the copies of one version by their kind of name, oldest first.
func (l layout) ageRank(k keptCopy) int {
	switch {
	case k.infix != copyInfix: // it has a timestamp
		return 0
	case k.path != l.copyPath(k.version): // it is not where new copies are made
		return 1
	}
	return 2
}

// latest returns the most recent copy of the data for version.
func (l layout) latest(version string) (k keptCopy, found bool) {
	for _, k := range slices.Backward(l.keptCopies()) {
		if k.infix != asideInfix && k.version == versionInName(version) {
			return k, true
		}
	}
	return keptCopy{}, false
}

// addDate preserves the data copy k by adding a timestamp to its file name, unless it has one, and returns its path. A
// later trial does not mistake such a copy for its own.
func (l layout) addDate(k keptCopy) (string, error) {
	if k.infix != copyInfix {
		return k.path, nil
	}
	home := strings.TrimSuffix(k.path, copyInfix+k.version)
	path := datedPath(home+savedInfix+k.version+".", l.measure(k.path).written)
	return path, rename(path, k.path)
}

// eachUndated calls f for each ordinary data copy of the versions that chosen selects, and joins the errors. It skips
// copies with a timestamp in their name, which are preserved for the operator.
func (l layout) eachUndated(chosen func(version string) bool, f func(keptCopy) error) (err error) {
	for _, k := range l.keptCopies() {
		if k.infix == copyInfix && chosen(k.version) {
			err = errors.Join(err, f(k))
		}
	}
	return err
}

// dateAll adds a timestamp to the file names of the chosen versions' data copies, so that later upgrades neither reuse
// nor remove them.
func (l layout) dateAll(chosen func(version string) bool) error {
	return l.eachUndated(chosen, func(k keptCopy) error {
		_, err := l.addDate(k)
		return err
	})
}

// removeUndated removes the data copies of the chosen versions, except those with a timestamp in their name, which are
// preserved for the operator.
func (l layout) removeUndated(chosen func(version string) bool) error {
	return l.eachUndated(chosen, func(k keptCopy) error { return remove(k.path) })
}

// anyVersion is a filter that selects the copies of all versions.
func anyVersion(string) bool { return true }

// only returns a filter that selects the copies of one version.
func only(version string) func(string) bool {
	return func(name string) bool { return name == versionInName(version) }
}

// sweep cleans up after crashes. It removes unfinished copies and gives finished ones their final names.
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

// CopyFor returns the path of the latest data copy for a rollback to version and true, or the path that a new copy
// would get and false.
func (s *Set) CopyFor(version string) (path string, found bool) {
	l := s.layout()
	if k, found := l.latest(version); found {
		return k.path, true
	}
	return l.copyPath(version), false
}

// Prune removes the data copies of all versions except the running one and keptVersions. Copies with a timestamp in
// their name stay, since they may be all that remains of data that a failed release destroyed.
func (s *Set) Prune(keptVersions []string) error {
	s.removing.Lock()
	defer s.removing.Unlock()

	keptVersions = append(slices.Clip(keptVersions), s.Version)
	return s.layout().removeUndated(func(name string) bool {
		return !slices.ContainsFunc(keptVersions, func(version string) bool { return versionInName(version) == name })
	})
}

// ForgetCopies removes the data copies that are kept for a rollback, for example before an irreversible migration.
// Timestamped copies, and data that a restore has set aside, stay for the operator.
func (s *Set) ForgetCopies() error { return s.layout().removeUndated(anyVersion) }

// Forget removes all data copies, all data that a restore has set aside, and this package's state files, once the
// operator has ruled out a rollback.
func (s *Set) Forget() error {
	s.removing.Lock()
	defer s.removing.Unlock()

	l := s.layout()
	l.releaseSpace()
	err := errors.Join(l.sweep(), l.writeNote(note{}))
	for _, k := range l.keptCopies() {
		err = errors.Join(err, remove(k.path))
	}

	if l.binary != "" && !s.detected {
		err = errors.Join(err, remove(l.file()))
	}
	if err == nil && l.home != l.path {
		_ = os.Remove(filepath.Dir(l.home)) // fails harmlessly if the directory holds other files
	}
	return err
}
