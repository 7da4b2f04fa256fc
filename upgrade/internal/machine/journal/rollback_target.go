package journal

import (
	"cmp"

	"github.com/leaderlast/leaderlast/archive"
)

// A RollbackTarget records that the running binary New can be rolled back to the previous binary Old.
type RollbackTarget struct {
	Run        string         `json:"run"` // the run that installed New; if runs continued one another, the first
	Old        archive.Digest `json:"old"` // the previous binary
	New        archive.Digest `json:"new"`
	OldVersion string         `json:"old_version"`
	NewVersion string         `json:"new_version"`
	Shut       bool           `json:"shut,omitempty"` // New has declared that Old cannot read its data
}

// Target returns the current rollback target, or nil if the journal has none. Once a turn's new binary runs, that is
// the binary it replaced; otherwise it is the target stored earlier.
func (j Journal) Target() *RollbackTarget {
	if j.Phase != PhaseRunning {
		return j.Kept
	}
	if j.Old == "" || j.Old == j.New {
		return nil
	}

	return &RollbackTarget{
		Run:        cmp.Or(j.Origin, j.Run),
		Old:        j.Old,
		New:        j.New,
		OldVersion: j.OldVersion,
		NewVersion: j.NewVersion,
		Shut:       j.Migrated(),
	}
}

// WithoutTarget returns a copy of j without the current turn and without a rollback target.
func (j Journal) WithoutTarget() Journal {
	closed := j.Closed()
	closed.Kept = nil
	return closed
}

// WithTarget returns a copy of the idle journal j with the given rollback target.
func (j Journal) WithTarget(target *RollbackTarget) Journal {
	if j.Phase == PhaseRunning {
		j = j.Closed() // the old binary of the finished turn would otherwise remain the target
	}
	j.Kept = target
	return j
}
