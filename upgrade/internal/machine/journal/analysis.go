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
	ID      string         `json:"id"`  // identifies this attempt
	Run     string         `json:"run"` // tracking.Run.Chain
	Old     archive.Digest `json:"old"`
	New     archive.Digest `json:"new"`
	Version string         `json:"version"` // version of New

	// Limit is how long after its start the trial of New may be prolonged; 0 forbids that. Wait is the corresponding
	// limit for missing or inconclusive traffic, which prolongs a trial even if the application has set MinHealthy.
	Limit     time.Duration `json:"limit,omitempty"`
	Wait      time.Duration `json:"wait,omitempty"`
	Automatic bool          `json:"automatic,omitempty"` // no operator is waiting for the run
	Prolonged bool          `json:"prolonged,omitempty"` // Journal.Starts includes a start that outlasted StartTime

	// Baseline and Before describe the traffic of Old. Both are removed when the analysis ends. Baseline contains
	// request paths.
	Baseline json.RawMessage  `json:"baseline,omitempty"`
	Before   tracking.Traffic `json:"before,omitzero"`

	Result *tracking.Analysis `json:"result,omitempty"` // the latest result that must survive a restart
	Route  string             `json:"route,omitempty"`  // the worst route in Result, if learned from request paths
}
