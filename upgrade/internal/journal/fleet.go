package journal

import "github.com/leaderlast/leaderlast/archive"

// A Fleet is what a member of a fleet remembers over its restarts. It is zero on any other machine.
type Fleet struct {
	Member string `json:"member,omitempty"` // its ID, unless the application names one
	Host   string `json:"host,omitempty"`   // the name that the machine had when Member was made

	Program archive.Digest   `json:"program,omitempty"` // that ran when it last looked
	Ran     []archive.Digest `json:"ran,omitempty"`     // the last programs that were members here

	// Pinned is the run that had set the target when a person or a rollback put Program here. The
	// member does not catch up to that target.
	Pinned string         `json:"pinned,omitempty"`
	Shared archive.Digest `json:"shared,omitempty"` // the program whose NoWayBack the fleet has heard of

	// Rev is a revision of the run that it has seen, when the fleet was last in the state Seen. If the
	// record has a lower one, commits were lost.
	Rev  uint64 `json:"rev,omitempty"`
	Seen string `json:"seen,omitempty"`
}

// Shut notes that the previous program cannot read the data any more.
func (j *Journal) Shut() {
	switch {
	case j.Phase == PhaseRunning, j.Phase == PhaseReplacing:
		j.NoWayBack = true
	case j.Kept != nil:
		shut := *j.Kept
		shut.Shut = true
		j.Kept = &shut
	}
}
