package runstate

import (
	"github.com/leaderlast/leaderlast/tracking"
)

// dropLeftovers removes the parts of a stored run that describe another run. A binary that does not know a field
// preserves it, even when it begins a new run. Raft logs and backups can hold such values indefinitely.
func (r *Run) dropLeftovers() {
	if r.Data.Run != r.ID {
		r.Data = tracking.DataOutcome{}
	}
	if r.Wave.Of != r.ID {
		r.Wave = Wave{}
	}
	if r.Fetch.Of != r.ID {
		r.Fetch = Fetch{}
	}
	// such a binary has also removed runs without starting their rollback
	if r.Back.Of != r.ID || r.Status == tracking.None {
		r.Back = Back{}
	}
	if r.Fleet.Terms.Of != r.Fleet.SetBy {
		r.Fleet.Terms = Terms{}
	}
}
