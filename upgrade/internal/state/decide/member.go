package decide

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file is the participant's half of the state machine; coordinate.go is the other half. The steps of the member's
// own turn are in member_turn.go.

// memberStep returns the local member's next step as a participant: updating its report, cleaning up, fetching the
// release, running its checks, or advancing its turn. It acts only on permissions that are stored in the run.
func (v View) memberStep() Step {
	turn := v.Run.Turn(v.Self)
	hasTurn := turn != nil
	working := v.Run.Status == tracking.Working

	// Keep this member's report up to date, unless the run was removed, and remains only as a tombstone.
	if v.Run.Removed.IsZero() && v.ownReportIsStale(hasTurn) {
		return Step{Do: ActReport}
	}
	if !hasTurn && v.Local.NeedsCleanup {
		return Step{Do: ActCleanUp}
	}

	// Record a failed restart or a rollback before any other work.
	if hasTurn && working {
		if step := v.reportOwnFailure(*turn); step.Do != ActNothing {
			return step
		}
	}

	if UnderWay(&v.Run) && v.needsRelease(turn) && !v.defersFetch() {
		if !v.Local.Fetching {
			return Step{Do: ActFetchRelease}
		}
		// Wait for the download, unless that would delay the end of a cancelled turn.
		turnCancelled := hasTurn && v.Run.Wish == tracking.Cancel
		if !turnCancelled {
			return Step{}
		}
	}

	// Delete the files that are no longer needed.
	if v.Local.StaleBlobs && !hasTurn {
		return Step{Do: ActSweep}
	}
	if v.mustFinalize() {
		return Step{Do: ActDeletePrevious}
	}

	// The remaining steps need a run in progress.
	if !working {
		return Step{}
	}
	if v.Local.Escaped && RollbackBar(&v.Run) == "" {
		// This member has escaped to the new binary, because the old one crashes on a log entry. A rollback would
		// crash again, so record in the run that none may happen automatically.
		return v.upgradeAtOnce(v.Self, v.Self+" crashes on a log entry with "+v.Run.From)
	}
	if hasTurn {
		return v.advanceTurn(*turn)
	}
	return v.stepWithoutTurn()
}

// ownReportIsStale reports whether the local member's report is out of date about its process, its copy of the release,
// its address or, outside its turn, its previous binary.
func (v *View) ownReportIsStale(hasTurn bool) bool {
	report := v.Reports[v.Self]
	if report.Boot != v.Boot || report.Addr != v.Local.Addr {
		return true
	}
	if !hasTurn && report.Previous != v.Local.Previous {
		return true
	}
	return v.releaseUnreported(report)
}

// stepWithoutTurn returns the local member's step in a working run in which it has no active turn. Its main duty then
// is to check its prerequisites, once.
func (v *View) stepWithoutTurn() Step {
	if v.isCheckedOrDone() {
		// The run may still say that it waits for this member's earlier trial. A fresh draft clears that reason.
		if v.waitsForTrialOf(v.Self) {
			return writeRun(v.Draft())
		}
		return Step{}
	}

	// The checks are still to come. In the following cases they have to wait.
	if v.Local.Trial != nil { // this member is still on trial from an earlier run
		return v.withholdCheck(*v.Local.Trial)
	}
	if v.unready(v.Self) {
		// A member of a fleet may still be warming up, and its check would fail.
		return Step{}
	}
	if v.Local.CatchingUp && v.catchesUpInRun() {
		// A passed check would allow a turn while the member catches up.
		return Step{}
	}
	if v.defersFetch() {
		// The leader has not yet admitted this member to fetch and check the release.
		return Step{}
	}
	return Step{Do: ActCheck}
}

// needsRelease reports whether the local member, whose turn may be nil, still has to fetch or verify the release.
func (v *View) needsRelease(turn *tracking.Turn) bool {
	if v.Run.Kind == tracking.KindRollback && !v.Local.NeedsRollbackArchive {
		return false // this member can roll back without an archive
	}
	if v.Local.VerifiedSums == WithArchive(v.Run).Archive.Sums {
		return false // it has the release
	}
	if v.TurnResult(v.Self) != nil {
		return false // it has had its turn
	}

	if turn == nil {
		refused := v.Local.FetchFailure != nil && v.Local.FetchFailure.Refused
		return !refused // a member does not fetch a release again that it has refused
	}
	switch turn.State {
	case tracking.Rejoining, tracking.Accepted, tracking.TurnFailed:
		return false // this turn installs nothing more
	}

	// A member that already runs the release does not verify it again, because the new binary may no longer trust the
	// keys that signed it.
	return turn.Digest != v.Local.Digest
}

// releaseUnreported reports whether the local member's report is out of date about whether the member has the release,
// or why it does not.
func (v *View) releaseUnreported(report runstate.Report) bool {
	hasRelease := v.Local.VerifiedSums != "" && v.Local.VerifiedSums == v.Run.Archive.Sums
	if hasRelease {
		return !v.Holds(report) || report.Lacks != nil
	}
	if v.Local.ArchiveMissing && v.Holds(report) {
		return true
	}

	return v.fetchFailureUnreported(report)
}

// fetchFailureUnreported reports whether the local member's report is out of date about why the member could not fetch
// the release.
func (v *View) fetchFailureUnreported(report runstate.Report) bool {
	current := v.Local.FetchFailure
	reported := report.Lacks
	if reported == nil || reported.Run != v.Run.ID {
		return current != nil
	}
	if current == nil {
		return true
	}
	// Ignore the text, which may change with every attempt.
	return reported.Reason != current.Reason || reported.Refused != current.Refused
}

// Holds reports whether the member that wrote r has verified and stored the release for this run. A copy reported for
// an earlier run may have been deleted.
func (v *View) Holds(r runstate.Report) bool {
	return r.Holds != "" && r.Holds == v.Run.Archive.Sums && r.HoldsFor == v.Run.ID
}

// LineRolledBack is the type of the transcript line with which a member reports its local rollback, which fails its
// turn.
const LineRolledBack = "member.put-back"

// LineWarning is the type of a transcript line that is repeated in the result of the run.
const LineWarning = "member.warning"

// LineCut is the type of a line about work that a restart has aborted. The result of the run, its status, its entry in
// the history and the Ended hook repeat it: see tracking.CutWork.
const LineCut = "member.cut"

// reportOwnFailure fails the local member's turn for a cause that only this member knows: its binary was rolled back,
// cannot be rolled back, was replaced manually, or could not be restarted. Otherwise it returns the zero Step.
func (v *View) reportOwnFailure(turn tracking.Turn) Step {
	if turn.State == tracking.TurnFailed {
		return Step{} // the failure is recorded already
	}

	if v.rolledBackOnlyInFirstTurn(turn) {
		return Step{} // this is the member's second turn, which the earlier rollback must not fail
	}

	// With the new binary running, the only such failure is a rollback that is due but impossible. It counts only until
	// the turn is accepted.
	runsTarget := turn.Digest == v.Local.Digest
	if runsTarget {
		if v.Local.CannotRollBack != "" && turn.State != tracking.Accepted {
			text := fmt.Sprintf("runs %s, which %s", v.Local.Version, v.Local.CannotRollBack)
			return v.FailTurn(turn, reasons.NoWayBack, text)
		}
		return Step{}
	}

	// Another binary is running, which is normal before the restart.
	switch {
	case v.Local.RollbackReason != "":
		return v.failRolledBackTurn(turn)
	case v.Local.InstalledManually:
		return v.FailTurn(turn, reasons.WrongDigest, v.manualInstallText())
	case v.Local.RestartError != "":
		return v.FailTurn(turn, reasons.RestartFailed, "could not be restarted: "+v.Local.RestartError)
	}
	return Step{}
}

// rolledBackOnlyInFirstTurn reports whether the rollback in the local member's journal dates from its first turn, and
// so must not fail turn, its second one. The journal is reset only when the second turn is prepared.
func (v *View) rolledBackOnlyInFirstTurn(turn tracking.Turn) bool {
	rolledBack := v.Local.RollbackReason != ""
	unprepared := turn.State == tracking.Granted || turn.State == tracking.Claimed
	return rolledBack && unprepared && v.deferred(v.Self)
}

// failRolledBackTurn returns the step that fails the local member's turn, because it has rolled back locally.
func (v *View) failRolledBackTurn(turn tracking.Turn) Step {
	what := fmt.Sprintf("%s: %s %s", v.Local.Version, v.TargetVersion(v.Self), v.Local.RollbackReason)

	// Commands expect a transcript line to begin with its type, so the line and the turn have different texts.
	step := v.FailTurn(turn, reasons.PutBack, "put back "+what)
	run := &step.Run
	run.Log[len(run.Log)-1].Type = LineRolledBack
	run.Turn(turn.Member).Text = v.undoingVerb() + what

	v.noteVerdict(run)
	return step
}

// undoingVerb begins the text for a member that has restored the binary from before the run, up to that binary's
// version. After a failed rollback that is the newer one.
func (v *View) undoingVerb() string {
	if v.Run.Kind == tracking.KindRollback {
		return "returned to "
	}
	return "rolled back to "
}

// manualInstallText returns the failure message, to follow the member's ID, for a binary that was replaced manually
// during the run.
func (v *View) manualInstallText() string {
	return "runs " + v.Local.Version + ", which was installed manually during this run and is left in place"
}
