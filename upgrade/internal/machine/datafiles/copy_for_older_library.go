package datafiles

import (
	"errors"
)

// copyForLegacy copies the data for a previous binary with an older library version, and returns the updated state.
// That binary looks for its copy in only one place, and always removes the copy after a rollback. A second copy is
// therefore made under a timestamped name, which that binary ignores.
func (s *Set) copyForLegacy(l layout, n note, start Start) (note, error) {
	if n.Trial == start.Run { // the data's state file shows that an earlier start has handled this trial
		return n, nil
	}

	dated, err := s.makeLegacyCopies(l, start.UpgradedFrom)
	if err != nil {
		return n, err
	}
	n.Trial = start.Run
	n.Copy = dated
	return n, nil
}

// makeLegacyCopies copies the data for the previous binary, which has an older (legacy) library. It makes up to two
// copies: one where the legacy library looks, and one with a timestamp. It returns the path of the timestamped copy, or
// "" if that copy was optional and has failed.
func (s *Set) makeLegacyCopies(l layout, version string) (dated string, err error) {
	dated = datedPath(l.home+savedInfix+versionInName(version)+".", l.measure(l.path).written)
	legacyPath := l.legacyHome() + copyInfix + versionInName(version)
	legacyRestores := l.legacyCanRestore()
	if legacyRestores && legacyPath == l.copyPath(version) {
		// Both library versions look at the same path, so the timestamped copy is optional.
		return s.makeSharedLegacyCopies(l, legacyPath, dated)
	}

	if err := l.retireEarlierCopies(legacyPath, version); err != nil {
		return "", err
	}
	if legacyRestores { // the legacy library can restore this data, so it gets its own copy
		if err := l.copyIfMissing(legacyPath); err != nil {
			return "", err
		}
	}

	// This library version finds only the timestamped copy, so a failure to make it is an error.
	if err := l.copy(dated, l.path); err != nil {
		return "", err
	}
	if !legacyRestores && exists(dated) { // dated is missing if there was no data to copy
		s.Logger.Warn("the previous version cannot restore these data after a rollback: "+
			"use put-back --restore-data of this version", "version", version, "copy", dated)
	}
	return dated, nil
}

// retireEarlierCopies ensures that no earlier copy for version is reused. It removes the one at legacyPath, which may
// lack an SQLite log, and adds a timestamp to the one at l.copyPath, which is outdated.
func (l layout) retireEarlierCopies(legacyPath, version string) error {
	return errors.Join(remove(legacyPath), l.dateAll(only(version)))
}

// makeSharedLegacyCopies copies the data to shared, where both library versions look for a copy, and to dated. The
// second copy is optional: the result is dated, or "" if only that copy has failed.
func (s *Set) makeSharedLegacyCopies(l layout, shared, dated string) (string, error) {
	if err := l.copyIfMissing(shared); err != nil {
		return "", err
	}
	if err := l.copy(dated, l.path); err != nil {
		s.Logger.Warn("cannot make a second data copy, the previous version removes the first after a rollback",
			"error", err)
		return "", nil
	}
	return dated, nil
}

// copyIfMissing copies the data to path, unless there is a copy already.
func (l layout) copyIfMissing(path string) error {
	if exists(path) {
		return nil
	}
	return l.copy(path, l.path)
}
