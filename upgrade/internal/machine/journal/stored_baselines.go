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
	ID         string         `json:"id"`  // identifies this attempt
	Run        string         `json:"run"` // runstate.Run.Chain
	Old        archive.Digest `json:"old"`
	New        archive.Digest `json:"new"`
	Version    string         `json:"version"` // version of New
	OldVersion string         `json:"old_version,omitempty"`

	// Limit is how long after its start New may stay on trial as a canary. It is 0 if the MinHealthy of Old shortens
	// trials. Wait is the corresponding limit for missing or inconclusive traffic, which prolongs every trial.
	Limit     time.Duration `json:"limit,omitempty"`
	Wait      time.Duration `json:"wait,omitempty"`
	Automatic bool          `json:"automatic,omitempty"` // no operator is waiting for the run
	Prolonged bool          `json:"prolonged,omitempty"` // Journal.Starts includes a start that outlasted StartTime

	// Baseline and Before describe the traffic of Old. Both are removed when the analysis ends. Baseline contains
	// request paths.
	Baseline json.RawMessage  `json:"baseline,omitempty"`
	Before   tracking.Traffic `json:"before,omitzero"`

	LastGood LastGood `json:"last_good,omitzero"`

	Result *tracking.Analysis `json:"result,omitempty"` // the latest result that must survive a restart
	Route  string             `json:"route,omitempty"`  // the worst route in Result, if learned from request paths
}

// A LastGood describes the traffic of the version that ran before a release which was replaced under its alarm.
type LastGood struct {
	Version  string           `json:"version"`
	Baseline json.RawMessage  `json:"baseline,omitempty"`
	AsLeader json.RawMessage  `json:"as_leader,omitempty"`
	Before   tracking.Traffic `json:"before,omitzero"`

	Run      string   `json:"run,omitempty"`      // runstate.Run.Chain of the release under that alarm
	Finding  string   `json:"finding,omitempty"`  // the key of the finding that raised it here
	Accepted []string `json:"accepted,omitempty"` // the changes since Version that operators have accepted

	Result *tracking.Analysis `json:"result,omitempty"` // set while the binary does worse than Version
}

// Judged returns the analysis of the last turn, whether that was an upgrade or a rollback.
func (j *Journal) Judged() *Analysis {
	lastWasRollback := j.Analysis.ID == "" && j.Rollback.Analysis.ID != ""
	if lastWasRollback {
		return &j.Rollback.Analysis
	}
	return &j.Analysis
}

// baselineBytes returns the size of all baselines in j, including the results of a replica.
func (j *Journal) baselineBytes() int {
	analysis := j.Judged()
	size := len(analysis.Baseline)
	size += len(analysis.LastGood.Baseline)
	size += len(analysis.LastGood.AsLeader)
	size += len(j.OldLeader.Baseline)
	size += len(j.Rollback.Results)
	return size
}
