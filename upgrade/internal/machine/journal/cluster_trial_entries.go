package journal

import (
	"encoding/json"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
)

// A Leadership records the accepted binary's failures as the leader during one run; see package successor.
type Leadership struct {
	Run string `json:"run"` // ID of the run

	// Leads makes the next crash count as that of a leader. It is set in advance, while a transfer or an election is
	// pending, because a binary may crash at the moment at which it wins. It stays set through a crash, until the next
	// process has seen another leader.
	Leads   bool `json:"leads,omitempty"`
	Crashes int  `json:"crashes,omitempty"`

	Failure string `json:"failure,omitempty"` // why the member steps down
}

// An Escape lets the last voter start its prepared binary, if the old one keeps crashing on a log entry that an upgraded
// leader has written. That member cannot ask for permission, since each start replays the entry.
type Escape struct {
	Armed    bool     `json:"armed"`
	Crashes  int      `json:"crashes,omitempty"` // in Apply, since it was armed
	Analysis Analysis `json:"analysis,omitzero"` // for the prepared binary
}

// A SnapshotTrial records the snapshot that an accepted binary takes for a run; see package integrity.
type SnapshotTrial struct {
	Run     string `json:"run"`
	Taking  bool   `json:"taking,omitempty"` // a crash is now that of the snapshot code
	Crashed bool   `json:"crashed,omitempty"`
}

// A LeaderBaseline is the traffic that the old leader reported during Run, for judging its successor.
type LeaderBaseline struct {
	Run      string           `json:"run"`
	Version  string           `json:"version,omitempty"`  // of that leader
	Length   time.Duration    `json:"length"`             // duration of the leader's trial
	Baseline json.RawMessage  `json:"baseline,omitempty"` // contains request paths; nil without traffic
	Before   tracking.Traffic `json:"before,omitzero"`
}

// A Mixed records an upgrade that has not finished, and has left this member on the old binary. The record may lose that
// run, while the versions still differ.
type Mixed struct {
	Run      string         `json:"run"` // runstate.Run.Chain
	Old      archive.Digest `json:"old"`
	Followed bool           `json:"followed,omitempty"` // the member has made way for an upgraded leader
}
