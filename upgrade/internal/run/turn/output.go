package turn

import (
	"context"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// trace is the file that marks the output of the new program in the turn that the journal is about.
func (p *Parts) trace() crashlog.Trace {
	return crashlog.Trace{Program: p.Started.Program, Run: p.journal().Run}
}

// CollectOutput reads what the new program wrote, if it has failed, and removes the trace of a turn that is over.
// The loop calls it before each step, so the lines are there before the turn fails on record.
func (t *Turn) CollectOutput(ctx context.Context, v decide.View) {
	j, own := t.journal(), v.Run.Turn(t.Self)
	if v.Run.Status == tracking.None {
		t.Output.Retain("")
	} else {
		t.Output.Retain(v.Run.ID)
	}
	if t.traceRemoved || !t.Started.Booted {
		return
	}
	failed := j.PutBack != "" || v.Local.Stuck != ""
	if failed && j.Run == v.Run.ID && v.Run.Status != tracking.None {
		t.Output.Set(j.Run, t.trace().Read(ctx))
	}
	if failed || j.Idle() || own != nil && own.State == tracking.Accepted {
		t.trace().Remove()
		t.traceRemoved = true
	}
}

// keepProbeOutput keeps the last words of a probe that has failed one of the checks for run.
func (c *Checker) keepProbeOutput(run string, checks []api.Check) {
	for _, check := range checks {
		_, lines := crashlog.Cut(check.Seen)
		c.Output.Set(run, lines)
	}
}
