package journal

import "github.com/leaderlast/leaderlast/archive"

// Migrated reports whether the new binary has made its upgrade irreversible by calling NoWayBack. A rollback that is
// only blocked for now, by an error of the Readable hook (Unreadable), does not count.
func (j Journal) Migrated() bool { return j.NoWayBack && j.Unreadable == "" }

// NoteReadable forbids or permits a rollback during a trial, according to the application's Readable hook. why is the
// hook's error, or "" if the previous binary can read the data. It never overrides a call of NoWayBack.
func (j *Journal) NoteReadable(why string) {
	if !j.Migrated() {
		j.NoWayBack = why != ""
		j.Unreadable = why
	}
}

// Irreversible reports whether the binary with the digest running has forbidden a rollback, by calling NoWayBack since
// it was installed.
func (j Journal) Irreversible(running archive.Digest) bool {
	if j.Migrated() && j.New == running { // the journal still has the turn that installed it
		return true
	}
	target := j.Target()
	return target != nil && target.Shut && target.New == running
}

// Shut records that the previous binary can no longer read the data, which forbids a rollback.
func (j *Journal) Shut() { j.setShut(true) }

// Reopen permits a rollback again after the upgrade was marked irreversible, for example because the data migration did
// not take place.
func (j *Journal) Reopen() {
	j.setShut(false)
	j.Fleet.Migrated = ""
}

// setShut forbids or permits a rollback, in the current turn or otherwise in the stored rollback target.
func (j *Journal) setShut(shut bool) {
	switch {
	case j.Phase == PhaseRunning, j.Phase == PhaseReplacing:
		j.NoWayBack = shut
		j.Unreadable = ""
	case j.Kept != nil:
		kept := *j.Kept // copies of j share the pointer
		kept.Shut = shut
		j.Kept = &kept
	}
}

// Barred returns the previous version if a rollback to it is forbidden because the upgrade was marked irreversible, and
// otherwise "". Reopen removes that mark.
func (j Journal) Barred() string {
	switch {
	case j.Phase == PhaseRunning, j.Phase == PhaseReplacing:
		if j.Migrated() {
			return j.OldVersion
		}
	case j.Kept != nil && j.Kept.Shut:
		return j.Kept.OldVersion
	}
	return ""
}
