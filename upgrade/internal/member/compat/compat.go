// Package compat writes what only library version 0.7.0 reads. That version still served its own predecessors, and
// takes a member or binary for one of them unless it finds these values. This version needs none of them, so the
// package can go once features.OldestLibrary has moved on.
package compat

import (
	"encoding/json"
	"slices"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// MemberFeatures returns the features that a member reports. Without them, 0.7.0 drops waves and the leader's trial,
// and refuses drains. Later versions read only the last entry.
func MemberFeatures() []string {
	return []string{
		"pause-after", "rollback-check", "feed", "bake", "waves", "fleet-rollback", "retry", "fetch-by-wave", "watch",
		"restart", "snapshot", "installed", "drain", features.Label,
	}
}

// BinaryFeatures returns the features that a binary lists when it is probed. The list includes the ten strings for
// which 0.7.0 searches a staged or kept binary that it has not probed, so that they are linked.
func BinaryFeatures() []string {
	return append(MemberFeatures(),
		"args-sum", "data-copies", "output-trace", "socket-aliases", "optional-upgrades",

		`json:"by_zone,`, `json:"from_archive,`, `json:"leader_trial,`, `json:"rolling_restart,`, `json:"snapshot_of,`,
		`json:"args_sum`, `json:"replicated_data`, `json:"output_of"`, `json:"socket_aliases`, "upgrades-enabled")
}

// Report completes a member's report before it is written. A coordinator with 0.7.0 would otherwise upgrade one member
// at a time.
func Report(r *runstate.Report) {
	if r.Checked != nil {
		checked := *r.Checked // other reports may share it
		checked.Waves = true
		r.Checked = &checked
	}
}

// Run completes a run before it is written. A member with 0.7.0 would otherwise assume that the coordinator knows
// nothing of busy members, the leader's trial, or downloads by wave.
func Run(r *runstate.Run) {
	r.Turns = slices.Clone(r.Turns) // other runs may share them
	for i := range r.Turns {
		turn := &r.Turns[i]
		turn.Yields = true
		if turn.LeaderTrial != 0 {
			turn.LeaderTrial = r.Takeover
		}
	}

	if r.Fetch.Of != "" {
		r.Fetch.Takeover = r.Takeover
	}
}

// Journal completes the journal of a turn that begins.
func Journal(j *journal.Journal) {
	// A new binary with 0.7.0 would otherwise copy the data again, and hide the copies from this version.
	j.KeepsCopies = true

	// It expects this text while nothing is wrong.
	j.Trouble = journal.ManualInstall

	// It takes a missing list for a predecessor that cannot check the next upgrade.
	if j.Predecessor.Passed == nil {
		j.Predecessor.Passed = []string{}
	}
}

// Plan completes a plan. The commands of 0.7.0 would otherwise warn of all that 0.6.0 lacks.
func Plan(p *api.PlanReport) { p.OlderLibraries = []json.RawMessage{} }
