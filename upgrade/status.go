package upgrade

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/forecast"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/statusof"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// Status returns the upgrade state of the whole cluster: the current or last run, each member's version and health, and
// the possible next actions. Every member returns the same status, except for:
//
//   - ObservedAt, ObservedBy, Restart, ProgramPath and Dir;
//   - the reasons why other members do not respond, and their certificates;
//   - Waiting, if this member lacks resources or its control loop is stalled;
//   - Until, which is not stored in the record and may differ by a few seconds.
//
// If the cluster has no quorum, or a fleet's database is unreachable, Status returns within three seconds with a
// [*Refusal] of kind [Unavailable]. With that error it returns what this member knows, marked as Stale.
func (o *Orchestrator) Status(ctx context.Context) (Status, error) {
	return o.statusOrStale(ctx, o.currentStatus)
}

// withoutOlderLibraries returns rollback without the targets that a request would refuse for their library versions.
func (o *Orchestrator) withoutOlderLibraries(rollback api.StatusRollback) api.StatusRollback {
	// A newer kept binary may never have had a turn here, so the journal knows only about the older ones.
	saved := o.started.Journal.Now()
	kept := o.binaries.OnDisk()
	tooOld := func(version string) bool {
		isKeptPredecessor := slices.Contains(kept, version) && isOlder(version, o.started.Identity.Version)
		return isKeptPredecessor && guard.HasOlderLibrary(&saved, version)
	}

	rollback.ByName = slices.DeleteFunc(rollback.ByName, tooOld)
	if tooOld(rollback.To) {
		rollback.To = ""
		rollback.Further = false
		rollback.Members = []string{}
	}
	return rollback
}

// failedTargets returns the targets of rollback that have failed on a member which would have to restore them. answers
// holds the reports of the other members.
func (o *Orchestrator) failedTargets(rollback *api.StatusRollback, answers map[string]peerapi.Report) []string {
	reports := append(slices.Collect(maps.Values(answers)), o.localReport())

	var failed []string
	for _, target := range append([]string{rollback.To}, rollback.ByName...) {
		blames := func(r peerapi.Report) bool {
			excused := r.Setback.Excused && r.Setback.Version == target
			return r.Version != target && slices.Contains(r.Failed, target) && !excused
		}
		if slices.ContainsFunc(reports, blames) {
			failed = append(failed, target)
		}
	}
	return failed
}

// currentStatus builds the status from the record. It waits for as long as the store does.
func (o *Orchestrator) currentStatus(ctx context.Context) (Status, error) {
	view, err := o.observe(ctx)
	if err != nil {
		return Status{}, record.Unavailable(err)
	}
	poll := o.pollMembers(ctx, &view)
	status := o.runStatus(&view)
	o.addMembersToStatus(ctx, &view, &status, poll)

	rollback := o.withoutOlderLibraries(view.PossibleRollback())
	rollback.Forward = view.LeadsForward(rollback.To)
	rollback.FailedBefore = o.failedTargets(&rollback, poll.reports)
	status.Rollback = &rollback

	status.Feed = o.feed.Status(ctx, &view, poll.reports)
	status.Fleet = statusof.Fleet(&view)
	status.Waves = forecast.Waves(&view)
	if status.Waves != nil { // members whose failure the run has tolerated count as skipped
		status.Progress.Skipped += len(status.Waves.Failed)
	}
	status.Left = forecast.TimeLeft(&view, status.Waves)

	status.Analysis = statusof.Analysis(&view)
	status.Alarms = o.alarms(&view, poll.reports)

	reports := append(slices.Collect(maps.Values(poll.reports)), o.ownSetback())
	status.RolledBack = statusof.RolledBackLate(&view.Run, reports)

	if status.Run != nil {
		status.Run.Excused = o.releaseExcused(&view.Run, poll.reports)
	}

	status.Actions = o.offeredActions(&view, &status, poll.duplicated) // they depend on everything above

	if o.isPackaged() {
		status.Dir = o.started.Barrier().Dir
	}
	if o.c.disabledBy != nil {
		status.Disabled = o.c.disabledBy.Error()
	}
	status.Restart = o.lastRestart(&view)
	return status, nil
}

// ownSetback returns the part of this member's report that shows its last automatic rollback.
func (o *Orchestrator) ownSetback() peerapi.Report {
	return peerapi.Report{Version: o.started.Identity.Version, Setback: o.bake.Setback()}
}

// releaseExcused reports whether run has failed through a rollback for which the release is not blamed, and no other
// member blames it either. answers holds the reports of the other members.
func (o *Orchestrator) releaseExcused(run *runstate.Run, answers map[string]peerapi.Report) bool {
	if run.Status != tracking.Failed || run.Reason != reasons.PutBack {
		return false
	}
	reports := map[string]peerapi.Report{}
	maps.Copy(reports, answers)
	reports[o.self] = o.localReport()

	version := run.Archive.Version
	excuses := func(r peerapi.Report) bool { return r.Setback.Excused && r.Setback.Version == version }
	for _, report := range reports {
		if slices.Contains(report.Failed, version) && !excuses(report) {
			return false
		}
	}
	return excuses(reports[run.FailedMember])
}

// runStatus returns the part of the status that describes the run in v and this server's settings. It lists no members.
func (o *Orchestrator) runStatus(v *decide.View) Status {
	run := &v.Run
	status := Status{
		Schema:         api.StatusSchema,
		ObservedAt:     v.Now,
		ObservedBy:     o.self,
		Revision:       run.Rev,
		Product:        o.started.Identity.Product,
		Status:         cmp.Or(string(run.Status), "none"),
		Phase:          statusof.NilIfEmpty(statusof.Phase(run)),
		FinalState:     statusof.NilIfEmpty(run.FinalState),
		Versions:       map[string]int{},
		Members:        []StatusMember{},
		Paused:         statusof.Pause(run),
		Transcript:     api.StatusTranscript{Total: run.Lines, Lines: append([]tracking.Line{}, run.Log...)},
		ProgramPath:    o.started.Program.Path,
		MaxArchive:     o.MaxArchive(),
		RollingRestart: run.Restart,
		Startable:      o.c.Startable != nil,
		HandOver:       o.c.Restart.ConfirmTimeout > 0,
		Unsigned:       o.c.AllowUnsigned && !o.started.Journal.Now().Signed,
	}

	// Clients need to know of a long Stop hook, because this member may be unreachable while it stops.
	// That applies only to a restart without overlap, in which no other process serves meanwhile.
	hasLongStop := o.c.Stop != nil && o.c.StopTimeout > defaultStopTimeout
	if hasLongStop && !o.c.Restart.Overlaps {
		status.StopTimeout = o.c.StopTimeout
	}

	// An obstacle on this machine takes precedence over the wait in the record.
	status.Waiting = cmp.Or(localWait(o.life, o.shortage.Load(), run), statusof.Waiting(v), statusof.Unknown(v))

	if run.ID != "" {
		status.Run = statusof.Run(v)
		status.Run.Troubled = run.Troubled == run.ID // the record marks a troubled run with that run's own ID

		// A cancelled run is shown as cancelled even if it also failed.
		if wasCancelled(run) {
			status.Run.Result = statusof.NilIfEmpty("cancelled")
		}
	}
	if run.Leader != "" {
		status.Leader = &api.StatusLeader{Member: run.Leader, Takeover: run.Takeover}
	}
	return status
}

// lastRestart returns what the restart method has measured of the restart that began this process. It returns nil if
// there is no measurement, or if this process has not reported the result of a turn in the run of v.
func (o *Orchestrator) lastRestart(v *decide.View) *api.RestartReport {
	hadTurn := v.TurnResult(o.self) != nil && v.Reports[o.self].Boot == v.Boot
	if !hadTurn || o.c.Restart.Last == nil {
		return nil
	}

	last := o.c.Restart.Last()
	if last == (restart.Report{}) {
		return nil
	}
	return &api.RestartReport{Waited: last.Waited, Away: last.Paused, Cut: last.Cut, Retired: last.Retired}
}

// localWait returns, for the status and notifications, an obstacle that this member cannot write to the shared record:
// its control loop hangs, or it lacks disk space or file descriptors (shortage) during the run r. It returns nil if
// there is none.
func localWait(life *lifecycle.State, shortage *tracking.Waiting, r *runstate.Run) *tracking.Waiting {
	if stall, since := life.Stalled(); stall != nil {
		return &tracking.Waiting{
			Reason:  stall.Reason,
			Member:  stall.Member,
			Because: []string{stall.Member},
			Since:   since,
			Message: stall.Message,
			Do:      stall.Remedy,
		}
	}

	if shortage == nil || !decide.UnderWay(r) {
		return nil
	}
	own := *shortage
	return &own
}

// wasCancelled reports whether r has ended because an operator cancelled it.
func wasCancelled(r *runstate.Run) bool {
	e, ended := r.Ending()
	return ended && e.Result == tracking.EndCancelled
}

// Installed reports whether this member already runs the binary of the staged release, or has completed the current
// rollback. It returns a [*Refusal] if nothing is staged.
func (o internalOperations) Installed(ctx context.Context) (bool, error) {
	v, err := o.observe(ctx)
	if err != nil {
		return false, record.Unavailable(err)
	}

	switch v.Run.Status {
	case tracking.None, tracking.Staging:
		return false, nothingStaged("stage an archive first")
	case tracking.Finished:
		return true, nil
	}
	if v.Run.Kind == tracking.KindRollback {
		return v.Finished(o.self), nil
	}

	rel, err := o.staging.Release(ctx, &v.Run)
	if err != nil {
		return false, err
	}
	return string(o.trust.BinaryIn(rel.Release()).Digest) == v.Local.Digest, nil
}
