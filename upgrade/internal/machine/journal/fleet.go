package journal

import (
	"cmp"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
)

// A Fleet is what a member of a fleet remembers over its restarts. It is zero on any other machine.
type Fleet struct {
	Member string `json:"member,omitempty"` // its ID, unless the application names one
	Host   string `json:"host,omitempty"`   // the name of the machine that wrote this

	// Name is that of the fleet. Place tells apart machines with one host name: it is a digest of the machine ID, the
	// path of the journal and the configured member ID. Released binaries drop both.
	Name  string `json:"name,omitempty"`
	Place string `json:"place,omitempty"`

	Program archive.Digest   `json:"program,omitempty"` // that ran when it last looked
	Ran     []archive.Digest `json:"ran,omitempty"`     // the last programs that were members here

	// Pinned is the run that had set the target when a person or a rollback put Program here. The
	// member does not catch up to that target.
	Pinned string         `json:"pinned,omitempty"`
	Shared archive.Digest `json:"shared,omitempty"` // the program whose NoWayBack the fleet has heard of

	// Oldest is the highest commit or NoWayBack that an accepted binary has met here. It never falls.
	Oldest string `json:"oldest,omitempty"`
	// Migrated is the version that last called NoWayBack here, unless that was retracted.
	Migrated string `json:"migrated,omitempty"`

	// Via is the version of a required release that was installed only because it can verify the target.
	Via string `json:"via,omitempty"`
	// Waited is set while a start tries to catch up before the application runs. The next start does not try.
	Waited bool `json:"waited,omitempty"`

	// Suspect was rolled back because it never used the record. It is blamed if the previous binary does so at once.
	Suspect FailedProgram `json:"suspect,omitzero"`

	// Rev is a revision of the run that it has seen, when the fleet was last in the state Seen. If the
	// record has a lower one, commits were lost.
	Rev  uint64 `json:"rev,omitempty"`
	Seen string `json:"seen,omitempty"`
	Mark string `json:"mark,omitempty"` // of that revision: see tracking.FleetState.Trail

	// Outcomes is this member's copy of tracking.FleetState.Outcomes.
	Outcomes []tracking.Outcome `json:"outcomes,omitempty"`
}

// Adopt makes j the journal of the machine with the Host, Name and Place of here. here.Member is an unused ID, or ""
// if the application sets one. A value that j lacks counts as the same.
//
// A copy from another machine or fleet forgets the ID, the pin, the last seen binary, and its copy of the record.
// Everything about the binaries on the disk stays: a trial, failures, Ran, and the limits on downgrades. So does
// Shared, or else the copy would announce a NoWayBack that it has only heard of.
func (j *Journal) Adopt(here Fleet) {
	f, was := &j.Fleet, j.Fleet
	differs := func(noted, now string) bool { return noted != "" && noted != now }
	otherFleet := differs(was.Name, here.Name)
	f.Host, f.Name, f.Place = here.Host, here.Name, here.Place
	if otherFleet || differs(was.Host, here.Host) || differs(was.Place, here.Place) {
		f.Member, f.Program, f.Pinned, f.Waited = "", "", "", false
		f.Rev, f.Seen, f.Mark, f.Outcomes = 0, "", "", nil
		if j.Phase == PhaseNone && j.Planned != "" { // a run has noted the binary here, and has not replaced it
			*j = j.Closed()
		}
		// The machine may get another host name at each start. A turn has to find its member again, so a later start
		// renews the ID.
		if !otherFleet && !j.Idle() && here.Member != "" && was.Member != "" {
			f.Member, f.Host, f.Place = was.Member, was.Host, was.Place
		}
	}
	if otherFleet { // its runs and its schema must not roll back or outdate this one
		j.Bake, j.Analysis = Bake{}, Analysis{}
		if target := j.Target(); target != nil && target.Shut {
			f.Shared = target.New
		}
	}
	f.Member = cmp.Or(f.Member, here.Member)
}

// Irreversible reports whether the binary running has called NoWayBack since the upgrade to it.
func (j Journal) Irreversible(running archive.Digest) bool {
	target := j.Target()
	return j.Migrated() && j.New == running || target != nil && target.Shut && target.New == running
}

// Shut notes that the previous program cannot read the data any more.
func (j *Journal) Shut() { j.setShut(true) }

// Reopen undoes Shut, or the NoWayBack of the running binary.
func (j *Journal) Reopen() {
	j.setShut(false)
	j.Fleet.Migrated = ""
}

func (j *Journal) setShut(shut bool) {
	switch {
	case j.Phase == PhaseRunning, j.Phase == PhaseReplacing:
		j.NoWayBack, j.Unreadable = shut, ""
	case j.Kept != nil:
		kept := *j.Kept
		kept.Shut = shut
		j.Kept = &kept
	}
}

// Barred returns the previous version if Reopen would change anything, and otherwise "".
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
