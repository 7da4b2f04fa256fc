package journal

import (
	"slices"
	"time"
)

// The symptoms for which the previous binary is monitored after a rollback.
const (
	Unready = "unready"
	Crashes = "crashes"
)

// A Setback is the last automatic rollback on this machine. The previous binary is monitored afterwards, and the
// release is excused if that binary fails in the same way.
type Setback struct {
	Version string    `json:"version"` // the version that was rolled back
	Run     string    `json:"run"`
	At      time.Time `json:"at"`
	Failure
	Repeats int  `json:"repeats,omitempty"` // earlier setbacks of this version in a row
	Excused bool `json:"excused,omitempty"`

	Symptom string        `json:"symptom,omitempty"` // "" if the previous binary is not monitored, or no longer
	Within  time.Duration `json:"within,omitempty"`  // the limit for becoming ready, or the time in which crashes count
	Took    time.Duration `json:"took,omitempty"`    // time that the previous binary last needed to become ready

	CrashesLeft int    `json:"crashes_left,omitempty"` // crashes of the previous binary until the release is excused
	Running     bool   `json:"running,omitempty"`      // as in Bake
	Process     string `json:"process,omitempty"`      // as in Bake
}

// Excuse records that version may not have caused the failure for which it was rolled back, so that it may be installed
// again. It applies only to the last automatic rollback on this machine, so a rollback by an operator is never excused.
func (j *Journal) Excuse(version string) {
	if version != "" && j.Setback.Version == version {
		j.Setback.Excused = true
		j.Setback.Symptom = ""
	}
}

// Blamed returns the binaries that were rolled back here, except one whose failure was excused as not its fault. The
// pre-upgrade checks refuse to install them again.
func (j Journal) Blamed() []FailedBinary {
	excused := func(f FailedBinary) bool { return j.Setback.Excused && f.Version == j.Setback.Version }
	return slices.DeleteFunc(slices.Clone(j.Failed), excused)
}

// NoteSetback records that version is being rolled back automatically because of f, and chooses the symptom for which
// the previous binary is monitored. If that binary crashes or stays unready in the same way, the release is no longer
// blamed. It does nothing if this rollback is already recorded.
func (j *Journal) NoteSetback(version string, f Failure) {
	last := j.Setback
	if last.Version == version && last.Run == j.Run {
		return
	}

	guard := j.latestGuard()
	setback := Setback{
		Version: version,
		Run:     j.Run,
		At:      time.Now().UTC(),
		Failure: f,
		Within:  guard.Confirm,
		Took:    guard.Took,
	}
	if last.Version == version { // the same version has failed again, in another run
		setback.Repeats = last.Repeats + 1
	}

	// The previous binary is held to the limit that the release has exceeded.
	switch f.Cause {
	case CauseCrashes: // the release crashed too often after its acceptance
		setback.Symptom = Crashes
		setback.CrashesLeft = j.Bake.Limit
		setback.Within = j.Bake.Time
	case CauseStartLimit: // the release had too many short-lived starts, each of which was allowed guard.Confirm
		setback.Symptom = Crashes
		setback.CrashesLeft = guard.Limit
		setback.Within = time.Duration(guard.Limit) * guard.Confirm
	case CauseDied: // a watchdog rolls back at the first crash
		setback.Symptom = Crashes
		setback.CrashesLeft = 1
	case CauseUnready:
		if guard.Confirm > 0 { // the previous binary can be found unready only against a time limit
			setback.Symptom = Unready
		}
	}
	j.Setback = setback
}

// EndedByOperator reports whether an operator began the rollback with the put-back command, as opposed to an automatic
// rollback.
func (j Journal) EndedByOperator() bool { return j.Cause == CauseOperator }

// NoteReturn records the local rollback in progress in j.Setback, so that the restored binary is monitored for the same
// failure, which would clear the release of blame.
func (j *Journal) NoteReturn() {
	if j.EndedByOperator() {
		j.Setback = Setback{} // a rollback by an operator is never reconsidered
		return
	}

	// A rollback that fails is no setback of a release. A release that fails after its acceptance only looks like
	// such a rollback; see Revoked.
	releaseFailedLate := j.Why == j.Bake.Failed && !j.Bake.Restored
	if j.IsRollback() && !releaseFailedLate {
		return
	}
	j.NoteSetback(j.NewVersion, j.Failure)
}

// acceptAfterSetback updates j.Setback, the entry for the last automatic rollback, when a binary is accepted. Accepting
// the version that had failed clears the entry. Any other upgrade ends the check of whether the previous binary fails
// in the same way.
func (j *Journal) acceptAfterSetback() {
	if j.Setback.Version == j.NewVersion {
		j.Setback = Setback{}
	} else if !j.IsRollback() { // New is not the previous binary
		j.Setback.Symptom = ""
	}
}

// Monitors reports whether the running version is being monitored for symptom, to see if it fails like the release that
// was rolled back.
func (b Setback) Monitors(version, symptom string) bool {
	return b.Symptom == symptom && b.Version != version
}
