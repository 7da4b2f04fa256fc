package journal

import (
	"encoding/json"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// MaxLeaderCrashes is the number of crashes as the leader at which a machine rolls back. One may be bad luck.
const MaxLeaderCrashes = 2

// A Leadership is what the accepted binary has done as the leader during one run: see package successor.
type Leadership struct {
	Run string `json:"run"` // its ID

	// Leads makes the next crash count as that of a leader. It is set in advance, while a transfer or an election is
	// pending, because a binary may crash at the moment at which it wins. It stays set through a crash, until the next
	// process has seen another leader.
	Leads   bool `json:"leads,omitempty"`
	Crashes int  `json:"crashes,omitempty"`

	Failure string `json:"failure,omitempty"` // why it gives up leadership
}

// A LeaderBaseline is the traffic of the old leader, which that has sent during the run Run.
type LeaderBaseline struct {
	Run      string           `json:"run"`
	Length   time.Duration    `json:"length"`             // of the trial
	Baseline json.RawMessage  `json:"baseline,omitempty"` // contains request paths; nil without traffic
	Before   tracking.Traffic `json:"before,omitzero"`
}
