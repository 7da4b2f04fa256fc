package requests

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
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/forecast"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/statusof"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// Status returns the status of the whole cluster, or a stale one with a refusal during an outage.
func (h *Handler) Status(ctx context.Context) (api.Status, error) {
	return h.statusOrStale(ctx, h.currentStatus)
}

// withoutOlderLibraries returns rollback without the targets that a request would refuse for their library versions.
func (h *Handler) withoutOlderLibraries(rollback api.StatusRollback) api.StatusRollback {
	// A newer kept binary may never have had a turn here, so the journal knows only about the older ones.
	saved := h.Started.Journal.Now()
	kept := h.Binaries.OnDisk()
	tooOld := func(version string) bool {
		isKeptPredecessor := slices.Contains(kept, version) && isOlder(version, h.Started.Identity.Version)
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
func (h *Handler) failedTargets(rollback *api.StatusRollback, answers map[string]peerapi.Report) []string {
	reports := append(slices.Collect(maps.Values(answers)), h.LocalReport())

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
func (h *Handler) currentStatus(ctx context.Context) (api.Status, error) {
	view, err := h.Observe(ctx)
	if err != nil {
		return api.Status{}, record.Unavailable(err)
	}
	poll := h.pollMembers(ctx, &view)
	status := h.runStatus(&view)
	h.addMembersToStatus(ctx, &view, &status, poll)

	rollback := h.withoutOlderLibraries(view.PossibleRollback())
	rollback.Forward = view.LeadsForward(rollback.To)
	rollback.FailedBefore = h.failedTargets(&rollback, poll.reports)
	status.Rollback = &rollback

	status.Feed = h.Feed.Status(ctx, &view, poll.reports)
	status.Fleet = statusof.Fleet(&view)
	status.Waves = forecast.Waves(&view)
	if status.Waves != nil { // members whose failure the run has tolerated count as skipped
		status.Progress.Skipped += len(status.Waves.Failed)
	}
	status.Left = forecast.TimeLeft(&view, status.Waves)

	status.Analysis = statusof.Analysis(&view)
	status.Alarms = h.alarms(&view, poll.reports)

	reports := append(slices.Collect(maps.Values(poll.reports)), h.OwnSetback())
	status.RolledBack = statusof.RolledBackLate(&view.Run, reports)

	if status.Run != nil {
		status.Run.Excused = h.releaseExcused(&view.Run, poll.reports)
	}

	status.Actions = h.offeredActions(&view, &status, poll.duplicated) // they depend on everything above

	if h.Packaged {
		status.Dir = h.Started.Barrier().Dir
	}
	if h.Disabled != nil {
		status.Disabled = h.Disabled.Error()
	}
	status.Restart = h.lastRestart(&view)
	return status, nil
}

// OwnSetback returns the part of this member's report that shows its last automatic rollback.
func (h *Handler) OwnSetback() peerapi.Report {
	return peerapi.Report{Version: h.Started.Identity.Version, Setback: h.Bake.Setback()}
}

// releaseExcused reports whether run has failed through a rollback for which the release is not blamed, and no other
// member blames it either. answers holds the reports of the other members.
func (h *Handler) releaseExcused(run *runstate.Run, answers map[string]peerapi.Report) bool {
	if run.Status != tracking.Failed || run.Reason != reasons.PutBack {
		return false
	}
	reports := map[string]peerapi.Report{}
	maps.Copy(reports, answers)
	reports[h.Self] = h.LocalReport()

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
func (h *Handler) runStatus(v *decide.View) api.Status {
	run := &v.Run
	status := api.Status{
		Schema:         api.StatusSchema,
		ObservedAt:     v.Now,
		ObservedBy:     h.Self,
		Revision:       run.Rev,
		Product:        h.Started.Identity.Product,
		Status:         cmp.Or(string(run.Status), "none"),
		Phase:          statusof.NilIfEmpty(statusof.Phase(run)),
		FinalState:     statusof.NilIfEmpty(run.FinalState),
		Versions:       map[string]int{},
		Members:        []api.StatusMember{},
		Paused:         statusof.Pause(run),
		Transcript:     api.StatusTranscript{Total: run.Lines, Lines: append([]tracking.Line{}, run.Log...)},
		ProgramPath:    h.Started.Program.Path,
		MaxArchive:     h.MaxArchive,
		RollingRestart: run.Restart,
		Startable:      h.Startable,
		StopTimeout:    h.LongStop,
		HandOver:       h.Restart.ConfirmTimeout > 0,
		Unsigned:       h.AllowUnsigned && !h.Started.Journal.Now().Signed,
	}

	// An obstacle on this machine takes precedence over the wait in the record.
	status.Waiting = cmp.Or(h.LocalWait(run), statusof.Waiting(v), statusof.Unknown(v))

	if run.ID != "" {
		status.Run = statusof.Run(v)
		status.Run.Troubled = decide.LeavesTroubledRelease(run)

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
func (h *Handler) lastRestart(v *decide.View) *api.RestartReport {
	hadTurn := v.TurnResult(h.Self) != nil && v.Reports[h.Self].Boot == v.Boot
	if !hadTurn || h.Restart.Last == nil {
		return nil
	}

	last := h.Restart.Last()
	if last == (restart.Report{}) {
		return nil
	}
	return &api.RestartReport{Waited: last.Waited, Away: last.Paused, Cut: last.Cut, Retired: last.Retired}
}

// wasCancelled reports whether r has ended because an operator cancelled it.
func wasCancelled(r *runstate.Run) bool {
	e, ended := r.Ending()
	return ended && e.Result == tracking.EndCancelled
}

// Installed reports whether this member runs the binary that the recorded run installs.
func (h *Handler) Installed(ctx context.Context) (bool, error) {
	v, err := h.Observe(ctx)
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
		return v.Finished(h.Self), nil
	}

	rel, err := h.Staging.Release(ctx, &v.Run)
	if err != nil {
		return false, err
	}
	return string(h.Trust.BinaryIn(rel.Release()).Digest) == v.Local.Digest, nil
}
