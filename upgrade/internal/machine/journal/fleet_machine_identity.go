package journal

import (
	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
)

// A Fleet is the state that a fleet member keeps across restarts. It is zero outside fleets.
type Fleet struct {
	Member string `json:"member,omitempty"` // the member's ID, unless the application sets one
	Host   string `json:"host,omitempty"`   // the name of the machine that wrote this

	// Name is the name of the fleet. Place distinguishes machines with the same host name: it is a digest of the
	// machine ID, the journal's path and the configured member ID.
	Name  string `json:"name,omitempty"`
	Place string `json:"place,omitempty"`

	Program archive.Digest   `json:"program,omitempty"` // the binary that was last seen running
	Ran     []archive.Digest `json:"ran,omitempty"`     // the most recent binaries that ran here as members

	// Pinned is the run that had set the fleet's target when an operator or a rollback installed Program. The member
	// does not catch up to that target.
	Pinned string         `json:"pinned,omitempty"`
	Shared archive.Digest `json:"shared,omitempty"` // the binary whose NoWayBack the fleet already knows about

	// Oldest is the oldest version that may still run: the highest commit or NoWayBack that an accepted binary has seen
	// here. It never decreases.
	Oldest string `json:"oldest,omitempty"`
	// Migrated is the version that last called NoWayBack here, unless that was retracted.
	Migrated string `json:"migrated,omitempty"`

	// Via is the version of a required release that was installed only because it can verify the target.
	Via string `json:"via,omitempty"`
	// Waited is set while a start tries to catch up before the application runs. The next start does not try.
	Waited bool `json:"waited,omitempty"`

	// Suspect was rolled back because it never used the record. It is blamed if the previous binary does so at once,
	// and stays so until other members accept the release.
	Suspect FailedBinary `json:"suspect,omitzero"`

	// Rev is the revision of the run when this member last saw the fleet in the state Seen. A lower revision in the
	// record means that the database has lost commits.
	Rev  uint64 `json:"rev,omitempty"`
	Seen string `json:"seen,omitempty"`
	Mark string `json:"mark,omitempty"` // marker of revision Rev; see runstate.FleetState.Trail

	// Outcomes is this member's copy of runstate.FleetState.Outcomes.
	Outcomes []runstate.Outcome `json:"outcomes,omitempty"`
}

// Adopt assigns j to this machine, which is identified by here.Host, here.Name and here.Place. here.Member is a fresh
// ID, or "" if the application sets the member's ID itself.
//
// A journal that was copied from another machine or fleet loses the state of the member that wrote it. It keeps
// everything about the binaries on disk: a trial, failures, Fleet.Ran, and the limits on downgrades. It also keeps
// Fleet.Shared, so that this machine does not announce another member's NoWayBack as its own.
func (j *Journal) Adopt(here Fleet) {
	// A value that is missing from the journal counts as a match.
	writer := j.Fleet
	differs := func(stored, current string) bool { return stored != "" && stored != current }
	otherFleet := differs(writer.Name, here.Name)
	otherMachine := differs(writer.Host, here.Host) || differs(writer.Place, here.Place)

	j.Fleet.Host = here.Host
	j.Fleet.Name = here.Name
	j.Fleet.Place = here.Place

	switch {
	case otherFleet:
		j.forgetMember()
		j.forgetOtherFleet()
	case otherMachine:
		j.forgetMember()
		generatedID := here.Member != "" && writer.Member != "" // the library, not the application, chooses the ID
		if generatedID && !j.Idle() {
			// A turn is in progress, and a member must keep its ID until the turn ends.
			j.keepIdentityDuringTurn(writer)
		}
	}

	if j.Fleet.Member == "" { // the journal has never had an ID, or has just forgotten it
		j.Fleet.Member = here.Member
	}
}

// forgetOtherFleet drops the state of the fleet that wrote j, whose runs and schema must not roll back or outdate this
// fleet.
func (j *Journal) forgetOtherFleet() {
	j.Bake = Bake{}
	j.Analysis = Analysis{}

	// If the running binary forbids a rollback, mark that as already shared, so that it is not announced to this fleet.
	if target := j.Target(); target != nil && target.Shut {
		j.Fleet.Shared = target.New
	}
}

// keepIdentityDuringTurn returns j to the identity of its writer. The machine may merely get another host name at each
// start, and a member must keep its ID during a turn. The first start after the turn finds the difference again, and
// renews the ID.
func (j *Journal) keepIdentityDuringTurn(writer Fleet) {
	j.Fleet.Member = writer.Member
	j.Fleet.Host = writer.Host
	j.Fleet.Place = writer.Place
}

// forgetMember removes from a copied journal the state of the member that wrote it.
func (j *Journal) forgetMember() {
	j.Fleet.Member = ""
	j.Fleet.Program = ""
	j.Fleet.Pinned = ""
	j.Fleet.Waited = false

	// These are the member's copy of the record.
	j.Fleet.Rev = 0
	j.Fleet.Seen = ""
	j.Fleet.Mark = ""
	j.Fleet.Outcomes = nil

	if j.Phase == PhaseNone && j.Planned != "" { // a run has noted the binary here, and has not replaced it
		*j = j.Closed()
	}
}
