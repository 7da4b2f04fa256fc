package bake

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// totalFailure describes how a binary that was accepted unjudged fails on routes that it has never served. It returns
// "" if it does not, or if that is no reason for a rollback.
func (m *Monitor) totalFailure(bake journal.Bake) string {
	why := m.c.Unserved()
	if why == "" {
		return ""
	}

	run := m.c.LastRun()
	if !decide.Alarmed(&run, bake.Version) { // most members do well
		return ""
	}
	evidence := run.Analyzed().Evidence
	if evidence != nil && evidence.LastGood != "" { // that alarm rolls nothing back
		return ""
	}
	return fmt.Sprintf("%s %s on %s", bake.Version, why, m.c.Self)
}

// findingInWatch returns the total failure of a binary that is observed without a bake time, if it has one. Canary
// analysis has raised the alarm for it.
func (m *Monitor) findingInWatch(bake journal.Bake) response.Finding {
	fault := m.totalFailure(bake)
	if fault == "" {
		return response.Finding{}
	}

	finding := response.Finding{
		Case: consequence.Case{
			Finding:    consequence.Unserved,
			Phase:      bake.Observation().Phase,
			Reversible: bake.NoRollback == "" && bake.Barred == "",
		},
		Release: releaseOf(bake, fault),
	}
	finding.Then = func(_ context.Context, outcome response.Outcome) {
		m.blameIfUnserved(bake, outcome)

		// The request is repeated at every tick, so only a change is logged.
		if outcome.Text != m.loggedOutcome {
			m.loggedOutcome = outcome.Text
			m.c.Log.Warn("this binary fails its first requests", "which", fault, "outcome", outcome.Text)
		}
	}
	return finding
}

// blameIfUnserved lists the binary of bake as failed in the journal, if its rollback was requested, and it fails on
// routes that it has never served.
func (m *Monitor) blameIfUnserved(bake journal.Bake, outcome response.Outcome) {
	why := m.c.Unserved()
	if why == "" || !outcome.Requested {
		return
	}

	// On error, the release can be installed again without a warning.
	_ = m.c.Started.Journal.Note(func(j *journal.Journal) {
		j.Blame(journal.FailedBinary{Program: bake.Program, Version: bake.Version, Why: why})
	})
}
