package upgrade

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
)

// What an operator puts at the path while a run works stays there, started or not:
// only the program that ran when the run was looked at is displaced.

// replacedMeanwhile fails the turn if somebody has put another file at the path since
// the new program was prepared, or has it begin again if that is the program of this run.
// It is asked before anything is stopped.
func (o *Orchestrator) replacedMeanwhile(ctx context.Context, v decide.View) decide.Step {
	if !o.binaries.ChangedSincePrepare() {
		return decide.Step{} // Commit says what is wrong
	}
	t := *v.Run.Turn(o.self)
	if o.binaries.Installed(ctx, archive.Digest(t.Digest)) {
		o.undrain()
		return v.Again(t, "the program of this run was put in place by hand")
	}
	return o.failByHand(v, t)
}

func (o *Orchestrator) failByHand(v decide.View, t tracking.Turn) decide.Step {
	return v.FailTurn(t, "WrongDigest", fmt.Sprintf("still runs %s, and %s was replaced by somebody else, or removed, while this run worked; what lies there stays, and the next start runs it",
		v.Local.Version, o.started.Program.Path))
}

// notePlanned notes in the journal which program ran when the run was looked at here;
// last is the report from before. If that has looked already, it was a process of an
// earlier version that did not note it. Without the note a turn is as good as any.
func (o *Orchestrator) notePlanned(v decide.View, last tracking.Report) {
	j, planned := o.journal(), archive.Digest(v.Local.Program)
	if v.Run.Status != tracking.Working || j.Run == v.Run.ID || j.Phase != journal.PhaseNone && !(j.Phase == journal.PhaseRunning && j.Confirmed) {
		return
	}
	looked, admitted := false, false
	o.remember(func(m *memory) {
		var c tracking.Checked
		c, looked = m.checked[v.Run.ID]
		admitted = looked && c.Text == "" && c.Target != v.Local.Program
	})
	if c := last.Checked; c != nil && c.Run == v.Run.ID {
		looked, planned = true, archive.Digest(last.Program)
	}
	if !looked {
		return
	}
	if err := o.journalize(func(j *journal.Journal) {
		*j = j.Looked(v.Run.ID, planned)
		j.Admitted = admitted
	}); err != nil {
		o.c.Logger.Warn("note which program runs", "error", err)
	}
}
