package journal

import (
	"encoding/json"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
)

// An Analysis is the canary analysis of the last upgrade: see package canary. The previous binary writes it before the
// restart. The zero value means that the new binary is not judged.
type Analysis struct {
	ID      string         `json:"id"`  // of this attempt
	Run     string         `json:"run"` // tracking.Run.Chain
	Old     archive.Digest `json:"old"`
	New     archive.Digest `json:"new"`
	Version string         `json:"version"` // of New

	// Limit is for how long after its start the trial of New may be prolonged; 0 for not at all. Wait is the same for
	// silence and doubt alone, which prolong a trial even if the application has set MinHealthy.
	Limit     time.Duration `json:"limit,omitempty"`
	Wait      time.Duration `json:"wait,omitempty"`
	Automatic bool          `json:"automatic,omitempty"` // nobody waits for the run
	Prolonged bool          `json:"prolonged,omitempty"` // Starts includes one that has lasted for StartTime

	// Of Old. Both are removed when the analysis ends. Baseline contains request paths.
	Baseline json.RawMessage  `json:"baseline,omitempty"`
	Before   tracking.Traffic `json:"before,omitzero"`

	Result *tracking.Analysis `json:"result,omitempty"` // the last one that has to survive a restart
	Route  string             `json:"route,omitempty"`  // the worst one in Result, if it was learned from request paths
}
