package bake

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// totalFailure describes how a binary that was accepted unjudged fails on routes that it has never served. It returns
// "" if it does not, or if that is no reason for a rollback.
func (m *Monitor) totalFailure(bake journal.Bake) string {
	why := m.c.Unserved()
	if why == "" || bake.Observation().Late {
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

// rollBackInRun requests a rollback for a total failure during a run without a bake time. Unlike a local rollback, that
// passes the gates, so the cluster keeps its quorum.
func (m *Monitor) rollBackInRun(ctx context.Context, bake journal.Bake) {
	fault := m.totalFailure(bake)
	prevented := bake.NoRollback != "" || bake.Barred != ""
	if fault == "" || prevented {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, handleTimeout)
	defer cancel()
	outcome := m.rollBack(ctx, bake, fault)

	// The request is repeated at every tick, so only a change is logged.
	if outcome != m.loggedOutcome {
		m.loggedOutcome = outcome
		m.c.Log.Warn("this binary fails its first requests", "which", fault, "outcome", outcome)
	}
}

// blameIfUnserved lists the binary of bake as failed in the journal, if it fails on routes that it has never served.
func (m *Monitor) blameIfUnserved(bake journal.Bake) {
	why := m.c.Unserved()
	if why == "" {
		return
	}

	// On error, the release can be installed again without a warning.
	_ = m.c.Started.Journal.Note(func(j *journal.Journal) {
		j.Blame(journal.FailedBinary{Program: bake.Program, Version: bake.Version, Why: why})
	})
}
