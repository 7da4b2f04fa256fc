package turn

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// stepLimit returns how long the step s may take before the control loop counts as overdue.
func (t *Turn) stepLimit(s decide.Step) time.Duration {
	switch s.Do {
	case decide.ActRequestRestart, decide.ActInstallAndRestart:
		return t.c.App.DrainTimeout + t.c.App.GraceTime + t.c.App.StopTimeout + t.c.RestartLease
	case decide.ActFetchRelease, decide.ActCheck, decide.ActPrepare:
		return filesLimit
	case decide.ActDeletePrevious:
		return deleteLimit
	}
	return 0
}

// deleteLimit is ample for deleting the previous binaries.
const deleteLimit = 10 * time.Second

// filesLimit is ample for a step that verifies, probes or copies a large binary.
const filesLimit = 2 * time.Minute

// Do performs the step s, which package decide chose from v. It ignores steps that belong to other packages.
func (t *Turn) Do(ctx context.Context, v *decide.View, s decide.Step) error {
	// In a rollback or after a stall, the application may hang anywhere. The mark on ctx lets a restart override
	// obstacles such as unfinished requests.
	if v.Run.Kind == tracking.KindRollback || v.Local.Standing.Stalled {
		ctx = cutoff.Rollback(ctx)
	}
	t.Life.Expect(t.stepLimit(s))

	switch s.Do {
	case decide.ActSwap:
		return t.Apply(ctx, v, s)
	case decide.ActWritePlan:
		return t.Record.FreezePlan(ctx, v)
	case decide.ActReport:
		return t.Report(ctx, *v)
	case decide.ActFetchRelease:
		return t.Hold(ctx, v)
	case decide.ActCheck:
		return t.Check(ctx, v)
	case decide.ActPrepare:
		return t.Prepare(ctx, v)
	case decide.ActRequestRestart:
		return t.RequestRestart(ctx, *v)
	case decide.ActUndrain:
		if s.Wait > 0 { // the restart request got no answer, so the next one has to wait
			t.Postpone(s.Wait)
		}
		t.Undrain()
	case decide.ActTransferLeadership:
		return t.TransferLeadership(ctx, v, s.To)
	case decide.ActInstallAndRestart:
		return t.Restart(ctx, *v)
	case decide.ActCleanUp:
		return t.CleanUp(ctx)
	case decide.ActDeletePrevious:
		return t.Finalize(ctx, v)
	case decide.ActAccept, decide.ActEndTrial:
		return t.c.Trial.End(ctx, v, s.Do == decide.ActAccept)
	}
	return nil
}
