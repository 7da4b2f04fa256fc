package statusof

import (
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Member returns the status of m: its version, health and progress in the run.
func Member(v *decide.View, m cluster.Member) api.StatusMember {
	id := string(m.ID)
	status := memberCondition(v, m)

	if wait := waitCausedByUnhealthy(v, m); wait != nil {
		status.Ill = someTime(wait.Since) // the member has been unhealthy at least since then
	}

	// Show the most recent source of the member's progress.
	turn := v.Run.Turn(id)
	failure := v.ToleratedFailure(id)
	result := v.TurnResult(id)
	switch {
	case turn != nil:
		showActiveTurn(v, &status, turn)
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
		showMemberWithoutTurn(v, &status, m)
	}

	showMemberWait(v, &status, id)
	return status
}

// waitCausedByUnhealthy returns the wait that names m as a cause, if m is unhealthy, and otherwise nil. It considers
// the member's own wait, or else that of the run.
func waitCausedByUnhealthy(v *decide.View, m cluster.Member) *tracking.Waiting {
	id := string(m.ID)
	wait := v.WaitOf(id)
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
func showMemberWait(v *decide.View, status *api.StatusMember, id string) {
	if busy := v.BusyWaitOf(id); busy != nil {
		setMemberReason(status, busy.Reason, v.Reports[id].Busy.Reason)
		status.Until = someTime(busy.Until)
	}
	if wait := v.WaitOf(id); wait != nil && wait.Member == id && status.Reason == nil {
		setMemberReason(status, wait.Reason, wait.Message)
	}
}

// memberCondition returns the status of m with its version and health, and with the state "pending".
func memberCondition(v *decide.View, m cluster.Member) api.StatusMember {
	id := string(m.ID)
	report := v.Reports[id]
	status := api.StatusMember{
		ID:          id,
		URL:         m.Addr,
		Role:        roleOf(m, len(v.Members)),
		Zone:        report.Zone,
		Healthy:     m.Healthy,
		NotServing:  notServing(v, m),
		State:       string(tracking.Pending),
		Turn:        statusTurn(v, id),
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
		NoWayBack:   v.Irreversible(id),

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
		if status.Expected != "" && status.Behind == "" && v.LacksTarget(id) {
			status.Behind = report.Checked.Text
		}
	}

	// Reports are kept up to date only while a run is under way.
	if decide.UnderWay(&v.Run) {
		status.Damaged = v.Standing(id).Damaged
		if crashes := decide.CrashesIn(report); crashes > 0 {
			status.Observation = &api.StatusBake{Version: v.RunningVersion(id), Crashes: crashes}
		}
	}
	return status
}

// showActiveTurn adds a member's active turn to its status.
func showActiveTurn(v *decide.View, status *api.StatusMember, turn *tracking.Turn) {
	status.State = string(turn.State)
	if turn.State == tracking.Accepted {
		status.State = string(tracking.Rejoining)
	}
	setMemberReason(status, turn.Reason, turn.Text)

	status.Since = someTime(turn.Since)
	status.Attempt = turn.Attempt
	status.NewBoot = turn.OldBoot != "" && status.Boot != turn.OldBoot
	status.Until = someTime(turnDeadline(v, *turn))
	status.PutBackAt = someTime(autoRollbackAt(v, *turn))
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
func showMemberWithoutTurn(v *decide.View, status *api.StatusMember, m cluster.Member) {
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
	missedRun := v.Rules().SkipsMembers() && run.Status == tracking.Finished
	if missedRun || atTarget(v, id, status.Program) {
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
		setMemberReason(status, pendingReason(v, m), "fetches it during the upgrade")
	case run.Status == tracking.Staged || run.Status == tracking.Working:
		// The member only waits for its turn.
		status.Reason = NilIfEmpty(pendingReason(v, m))
	}
}

// setMemberReason sets the reason code and the message of status. Either may be "".
func setMemberReason(status *api.StatusMember, reason, message string) {
	status.Reason = NilIfEmpty(reason)
	status.Message = NilIfEmpty(message)
}

// atTarget reports whether member id, whose binary has the given digest, needed no turn because it already ran the
// target.
func atTarget(v *decide.View, id, digest string) bool {
	if v.Run.Phase == decide.PhaseUntouched {
		return true // such a rollback runs no checks
	}

	check := v.CheckResult(id)
	if check == nil || check.Target == "" || check.Target != digest {
		return false
	}
	return v.Run.Status == tracking.Working || v.Run.Status == tracking.Finished || v.Run.Status == tracking.Failed
}

// pendingReason returns the reason code for why m has no turn yet, or "" if there is no particular reason.
func pendingReason(v *decide.View, m cluster.Member) (reason string) {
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
