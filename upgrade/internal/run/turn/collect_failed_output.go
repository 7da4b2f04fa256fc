package turn

import (
	"context"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// trace returns the marker file that locates the new binary's output, for the run in the journal. If that binary fails,
// the restored one uses the marker to report its last lines.
func (p *Parts) trace() crashlog.Trace {
	return crashlog.Trace{Program: p.Started.Program, Run: p.journal().Run}
}

// CollectOutput saves the last output of the new binary if it has failed. Once the turn and the observation are over,
// it removes the trace, the marker file that locates that output. The loop calls it before each step, so the output is
// available before the failure is recorded.
func (t *Turn) CollectOutput(ctx context.Context, v *decide.View) {
	// Drop the output of any other run.
	hasRun := v.Run.Status != tracking.None
	if hasRun {
		t.Output.Retain(v.Run.ID)
	} else {
		t.Output.Retain("")
	}

	// There is no trace if it was removed already, or if the server shares its process, as in a test.
	if t.traceRemoved || !t.Started.Booted {
		return
	}

	saved := t.journal()
	failed := saved.PutBack != "" || v.Local.CannotRollBack != ""
	if failed && hasRun && saved.Run == v.Run.ID {
		t.Output.Set(saved.Run, t.trace().Read(ctx))
	}

	// The new binary can fail in its turn or in its observation, so the trace is removed only when both are over.
	turnOver := failed || saved.Idle() || t.acceptedWithoutObservation(v)
	if turnOver && !t.Started.Observed() {
		t.trace().Remove()
		t.traceRemoved = true
	}
}

// acceptedWithoutObservation reports whether the run has accepted this member's new binary, and does not go on to
// observe it.
func (t *Turn) acceptedWithoutObservation(v *decide.View) bool {
	own := v.Run.Turn(t.Self)
	return own != nil && own.State == tracking.Accepted && !decide.Observes(&v.Run)
}

// keepProbeOutput saves, for run, the last output of a binary whose probe has failed in checks.
func (c *Checker) keepProbeOutput(run string, checks []api.Check) {
	for _, check := range checks {
		_, lines := crashlog.Cut(check.Seen)
		c.Output.Set(run, lines)
	}
}
