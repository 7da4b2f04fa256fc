package decide

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// PhaseOf returns the phase that refines the status of r, such as "paused" or "cancelling".
func PhaseOf(r *runstate.Run) string {
	cancelled := r.Wish == tracking.Cancel
	workingOrFailed := r.Status == tracking.Working || r.Status == tracking.Failed
	switch {
	case cancelled && workingOrFailed, r.GoesBack():
		return "cancelling"
	case r.Wish == tracking.Pause && r.Status == tracking.Working:
		return "paused"
	case slices.ContainsFunc(r.Turns, func(t tracking.Turn) bool { return t.To != "" }):
		return "handing-off"
	case r.Status == tracking.Staging && r.Phase == "":
		return "replicating"
	}
	return r.Phase
}

// Paused returns who paused r and when, or nil if r is not paused.
func Paused(r *runstate.Run) *api.StatusPaused {
	if r.Wish != tracking.Pause || r.Status != tracking.Working {
		return nil
	}
	return &api.StatusPaused{By: r.PausedBy, Since: r.PausedAt}
}

// StatusRun returns the section of the status that describes the run.
func (v *View) StatusRun() *api.StatusRun {
	run := &v.Run
	status := &api.StatusRun{
		ID:         run.ID,
		Kind:       run.Kind,
		Plan:       run.Plan,
		From:       run.From,
		To:         v.RunVersion(),
		RetryOf:    NilIfEmpty(run.RetryOf),
		RollbackOf: NilIfEmpty(run.RollbackOf),

		// The release.
		Archive:     run.Archive.Digest,
		ArchiveSize: run.Archive.Size,
		SignedBy:    append([]string{}, run.Archive.SignedBy...),
		Unsigned:    run.Archive.Unsigned,
		Expires:     someTime(run.Archive.Expires),

		// The request.
		StartedBy:   run.By,
		Note:        run.Note(),
		Overrides:   append([]string{}, run.Overrides...),
		Forgotten:   append([]string{}, run.Forgotten...),
		AllowOutage: run.Rules.AllowOutage,
		RestoreData: run.Rules.RestoreData,

		// The progress.
		StartedAt:    someTime(run.Started),
		FinishedAt:   someTime(run.Ended),
		Reason:       NilIfEmpty(run.Reason),
		FailedMember: NilIfEmpty(run.FailedMember),
		Cut:          run.CutWork(),
		BackTo:       NilIfEmpty(v.PossibleRollback().To),
		NoRollback:   RollbackBar(run),
	}
	if v.Committed() {
		status.CommittedAt = someTime(run.Committed)
		status.CommittedBy = run.CommittedBy
	}
	if run.GoesBack() {
		status.GoesBack = &api.StatusBack{Run: run.Back.Run, To: run.Back.To, By: run.Back.By}
	}

	switch {
	case run.Reason == reasons.Cancelled:
		status.Result = NilIfEmpty("cancelled")
	case finished(run):
		status.Result = NilIfEmpty("finished")
	case run.Status == tracking.Failed, run.Reason != "":
		status.Result = NilIfEmpty("failed")
		status.FailedCheck = NilIfEmpty(v.failedCheck(run.FailedMember))
		status.Message = run.LastState
		status.FailedNextUpgrade = slices.Contains(v.Reports[run.FailedMember].FailedNextUpgrade, run.Archive.Version)
	}
	return status
}

// StatusMember returns the status of m: its version, health and progress in the run.
func (v *View) StatusMember(m cluster.Member) api.StatusMember {
	id := string(m.ID)
	status := v.memberCondition(m)

	if wait := v.waitCausedByUnhealthy(m); wait != nil {
		status.Ill = someTime(wait.Since) // the member has been unhealthy at least since then
	}

	// Show the most recent source of the member's progress.
	turn := v.Run.Turn(id)
	failure := v.failure(id)
	result := v.TurnResult(id)
	switch {
	case turn != nil:
		v.showActiveTurn(&status, turn)
	case v.Run.Status == tracking.Failed && v.Run.FailedMember == id:
		status.State = string(tracking.TurnFailed)
		setMemberReason(&status, v.Run.Reason, v.Run.LastState)
	case failure != nil:
		status.State = string(tracking.TurnFailed)
		setMemberReason(&status, failure.Reason, failure.Text)
	case result != nil:
		showTurnResult(&status, result)
		return status // it waits for nothing any more
	default:
		v.showMemberWithoutTurn(&status, m)
	}

	v.showMemberWait(&status, id)
	return status
}

// waitCausedByUnhealthy returns the wait that names m as a cause, if m is unhealthy, and otherwise nil. It considers
// the member's own wait, or else that of the run.
func (v *View) waitCausedByUnhealthy(m cluster.Member) *tracking.Waiting {
	id := string(m.ID)
	wait := v.waitOf(id)
	if wait == nil {
		wait = v.Run.Waiting
	}
	if wait != nil && !m.Healthy && slices.Contains(wait.Because, id) {
		return wait
	}
	return nil
}

// showMemberWait adds to the status of member id what it waits for. A busy application replaces any other reason, while
// a recorded wait is shown only if there is no reason yet.
func (v *View) showMemberWait(status *api.StatusMember, id string) {
	if busy := v.busyWait(id); busy != nil {
		setMemberReason(status, busy.Reason, v.Reports[id].Busy.Reason)
		status.Until = someTime(busy.Until)
	}
	if wait := v.waitOf(id); wait != nil && wait.Member == id && status.Reason == nil {
		setMemberReason(status, wait.Reason, wait.Message)
	}
}

// memberCondition returns the status of m with its version and health, and with the state "pending".
func (v *View) memberCondition(m cluster.Member) api.StatusMember {
	id := string(m.ID)
	report := v.Reports[id]
	status := api.StatusMember{
		ID:          id,
		URL:         m.Addr,
		Role:        roleOf(m, len(v.Members)),
		Zone:        report.Zone,
		Healthy:     m.Healthy,
		NotServing:  v.notServing(m),
		State:       string(tracking.Pending),
		Turn:        v.statusTurn(id),
		Version:     report.Version,
		Program:     report.Program,
		ProgramPath: report.ProgramPath,
		Boot:        report.Boot,
		Previous:    NilIfEmpty(report.Previous),
		Revoked:     report.Revoked,
		Holds:       v.Holds(report),
		Expected:    v.Drift(id),
		Behind:      report.Presence.Behind,
		OnTrial:     v.OnTrial(id) && v.Run.Turn(id) == nil,
		NoWayBack:   v.irreversible(id),

		LibraryVersion: v.Library(id),
	}

	// The local member's own knowledge is newer than its report.
	if id == v.Self {
		status.Version = v.Local.Version
		status.Program = v.Local.Digest
		status.Boot = v.Boot
		status.Zone = v.Local.Zone
	}

	if v.Fleet {
		if status.Role == "voter" {
			status.Role = "member"
		}
		// A member on an unexpected version gives no reason for being behind until it has tried to catch up. If its
		// checks found that it cannot get the rollback target, show that as the reason.
		if status.Expected != "" && status.Behind == "" && v.lacksTarget(id) {
			status.Behind = report.Checked.Text
		}
	}

	// Reports are kept up to date only while a run is under way.
	if UnderWay(&v.Run) {
		status.Damaged = v.standing(id).Damaged
		if crashes := crashesIn(report); crashes > 0 {
			status.Observation = &api.StatusBake{Version: v.runningVersion(id), Crashes: crashes}
		}
	}
	return status
}

// showActiveTurn adds a member's active turn to its status.
func (v *View) showActiveTurn(status *api.StatusMember, turn *tracking.Turn) {
	status.State = string(turn.State)
	if turn.State == tracking.Accepted {
		status.State = string(tracking.Rejoining)
	}
	setMemberReason(status, turn.Reason, turn.Text)

	status.Since = someTime(turn.Since)
	status.Attempt = turn.Attempt
	status.NewBoot = turn.OldBoot != "" && status.Boot != turn.OldBoot
	status.Until = someTime(v.turnDeadline(*turn))
	status.PutBackAt = someTime(v.autoRollbackAt(*turn))
}

// showTurnResult adds the result of a member's ended turn to its status.
func showTurnResult(status *api.StatusMember, result *runstate.LastWord) {
	status.State = string(result.State)
	setMemberReason(status, result.Reason, result.Text)

	status.Attempt = result.Attempt
	status.Took = result.Took.Seconds()
	status.Away = result.Away.Seconds()
	status.NewBoot = true
}

// showMemberWithoutTurn adds to the status of m why it has had no turn: it is skipped, or still pending.
func (v *View) showMemberWithoutTurn(status *api.StatusMember, m cluster.Member) {
	id := string(m.ID)
	run := &v.Run

	if slices.Contains(run.Forgotten, id) {
		message := "declared permanently removed by an operator"
		if m.Healthy {
			message = "excluded by an operator"
		}
		status.State = string(tracking.Skipped)
		setMemberReason(status, reasons.Forgotten, message)
		return
	}

	// A fleet's run finishes without the members that it has skipped, or that joined later.
	missedRun := v.Fleet && run.Status == tracking.Finished
	if missedRun || v.atTarget(id, status.Program) {
		status.State = string(tracking.Skipped)
		return
	}

	// The member is still pending.
	noArchive := v.Reports[id].Lacks
	beforeStart := run.Status == tracking.Staging || run.Status == tracking.Staged
	switch {
	case noArchive != nil && noArchive.Run == run.ID:
		// The member has reported why it does not have this run's release archive.
		setMemberReason(status, noArchive.Reason, noArchive.Text)
	case beforeStart && v.FetchesByWave() && !status.Holds:
		// The member does not need the release before its wave.
		setMemberReason(status, v.pendingReason(m), "fetches it during the upgrade")
	case run.Status == tracking.Staged || run.Status == tracking.Working:
		// The member only waits for its turn.
		status.Reason = NilIfEmpty(v.pendingReason(m))
	}
}

// setMemberReason sets the reason code and the message of status. Either may be "".
func setMemberReason(status *api.StatusMember, reason, message string) {
	status.Reason = NilIfEmpty(reason)
	status.Message = NilIfEmpty(message)
}

// atTarget reports whether member id, whose binary has the given digest, needed no turn because it already ran the
// target.
func (v *View) atTarget(id, digest string) bool {
	if v.Run.Phase == PhaseUntouched {
		return true // such a rollback runs no checks
	}

	check := v.checkResult(id)
	if check == nil || check.Target == "" || check.Target != digest {
		return false
	}
	return v.Run.Status == tracking.Working || v.Run.Status == tracking.Finished || v.Run.Status == tracking.Failed
}

// pendingReason returns the reason code for why m has no turn yet, or "" if there is no particular reason.
func (v *View) pendingReason(m cluster.Member) (reason string) {
	working := v.Run.Status == tracking.Working
	switch {
	case v.Run.Wish == tracking.Cancel:
		return reasons.CancelPending
	case m.Leader && !v.Standalone():
		return reasons.LeaderGoesLast
	case working && v.Run.Wish == tracking.Pause:
		return reasons.Paused
	case working && len(v.Run.Turns) > 0:
		return reasons.OtherInFlight
	}
	return ""
}

// describeState returns the state of a turn as a phrase for messages, as in "m1 is preparing".
func describeState(state tracking.State) string {
	switch state {
	case tracking.Granted:
		return "about to begin its turn"
	case tracking.Claimed:
		return "preparing"
	}
	return string(state)
}

// roleOf returns the role of m for the status.
func roleOf(m cluster.Member, clusterSize int) string {
	switch {
	case clusterSize == 1:
		return "single"
	case m.Leader:
		return "leader"
	case m.Voter:
		return "voter"
	}
	return "non-voter"
}

// NilIfEmpty returns a pointer to s, or nil if s is empty.
func NilIfEmpty(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// someTime returns a pointer to t, or nil if t is zero.
func someTime(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// StatusFleet returns the fleet section of the status, or nil outside a fleet.
func (v *View) StatusFleet() *api.StatusFleet {
	if !v.Fleet {
		return nil
	}

	fleet := &v.Run.Fleet
	status := &api.StatusFleet{
		Oldest:       fleet.Oldest,
		MinAvailable: v.MinAvailable,
		CatchingUp:   append([]string{}, v.slots()...), // never nil
		LostRollback: v.DueRollback().Version,
	}
	if !v.isRejected(fleet.Target.Version) {
		status.Target = fleet.Target.Version
	}

	// Name the migration that keeps older members out of service, provided that an operator can still retract it.
	retractable := len(v.limitHistory()) > 1 // only the first entry is permanent
	if retractable && v.outageAfterMigration() {
		status.Migration = fleet.Oldest
	}
	return status
}
