package decide

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A member is still watched after its acceptance. This file handles members whose new binary is then rolled back or
// replaced.

// AnalyzesCanaries reports whether r is an upgrade in progress with canary analysis enabled.
func AnalyzesCanaries(r *runstate.Run) bool {
	return r.Status == tracking.Working && HasAnalysis(r)
}

// HasAnalysis reports whether r, in any status, is an upgrade with canary analysis enabled.
func HasAnalysis(r *runstate.Run) bool {
	return r.Kind != tracking.KindRollback && Judges(r)
}

// Judges reports whether the traffic of the binaries that the upgrade or rollback r installs is analyzed.
func Judges(r *runstate.Run) bool { return !slices.Contains(r.Overrides, api.CheckCanary) }

// JudgesContent reports whether the canary analysis of r includes the bodies and media types of responses.
func JudgesContent(r *runstate.Run) bool {
	return !slices.Contains(r.Overrides, api.CheckResponseContent)
}

// Observes reports whether the binaries that r installs are observed after their acceptance.
func Observes(r *runstate.Run) bool {
	bakes := r.Kind != tracking.KindRollback && r.Rules.BakeTime > 0
	watches := r.Status == tracking.Working && Judges(r)
	return bakes || watches
}

// Continues reports whether the upgrade whose first attempt had the ID chain is still active in r: it or a retry is in
// progress, or its rollback is queued or in progress. Upgraded members use it to decide what their crashes cause.
func Continues(r runstate.Run, chain string) bool {
	working := r.Status == tracking.Working
	if working && r.RollbackOf == chain {
		return true
	}
	active := working || r.GoesBack()
	return active && r.Chain() == chain
}

// AcceptedTurn returns the local member's turn if the coordinator has accepted its new binary, so that the member can
// report success. It returns nil otherwise, and if that binary has since been rolled back or replaced.
func (v *View) AcceptedTurn() *tracking.Turn {
	turn := v.Run.Turn(v.Self)
	if turn == nil || turn.State != tracking.Accepted {
		return nil
	}

	replaced := v.Local.RollbackReason != "" || v.Local.InstalledManually
	if replaced && turn.Digest != v.Local.Digest {
		return nil
	}
	return turn
}

// LostBinary returns the failed turn result that the local member must report if its new binary was rolled back or
// replaced after it was done with the run. It returns nil otherwise, and once that is reported.
func (v *View) LostBinary() *runstate.LastWord {
	result, ok := v.watchedResult()
	if !ok || result.State == tracking.TurnFailed {
		return nil
	}
	if result.Program == v.Local.Digest {
		return nil // the binary is still running
	}

	var reason, text string
	switch {
	case v.Local.Returned, v.Local.RollbackReason != "":
		// The member has replaced the run's binary with the one from before the run.
		reason = reasons.PutBack
		text = v.undoingVerb() + fmt.Sprintf("%s: %s %s", v.Local.Version, result.Version, v.Local.RollbackReason)
	case v.Local.InstalledManually:
		reason = reasons.WrongDigest
		text = v.manualInstallText()
	default:
		return nil // a new machine under the same name, which gets a turn
	}

	failed := result
	failed.State = tracking.TurnFailed
	failed.Reason = reason
	failed.Text = text
	return &failed
}

// watchedResult returns the turn result of the local member, if the run still watches that member for the loss of its
// new binary. ok is false if the member is not done with the run, has already failed, or is no longer watched.
func (v *View) watchedResult() (result runstate.LastWord, ok bool) {
	reported := v.TurnResult(v.Self)

	if !v.watchesOwnBinary(reported) {
		return runstate.LastWord{}, false
	}
	if reported != nil {
		return *reported, true
	}

	return v.resultImpliedByRollback()
}

// resultImpliedByRollback returns a substitute turn result for the local member, if it has rolled back without having a
// result in this run. An earlier run had then upgraded it, and its checks supply the binary that it has lost.
func (v *View) resultImpliedByRollback() (result runstate.LastWord, ok bool) {
	if v.deferred(v.Self) {
		return runstate.LastWord{}, false // it rolled back in its first turn of this run, and gets a second one
	}
	check := v.CheckResult(v.Self)
	if check != nil && v.Local.RollbackReason != "" {
		return runstate.LastWord{Run: v.Run.ID, Version: v.TargetVersion(v.Self), Program: check.Target}, true
	}
	return runstate.LastWord{}, false
}

// watchesOwnBinary reports whether the run watches the local member, outside its turn, for the loss of its new binary.
// reported is the result of that member's turn, or nil.
func (v *View) watchesOwnBinary(reported *runstate.LastWord) bool {
	if v.ToleratedFailure(v.Self) != nil {
		return false // the run has recorded a failure already
	}

	// Once its result is reported, an accepted turn counts as ended: the coordinator may remove it at any moment.
	if turn := v.Run.Turn(v.Self); turn != nil {
		ended := turn.State == tracking.Accepted && reported != nil
		if !ended {
			return false
		}
	}

	// A rollback, even a finished one, watches only for a member that has returned to the newer binary after its turn.
	if v.Run.Kind == tracking.KindRollback {
		return v.Local.Returned && reported != nil
	}
	return v.Run.Status == tracking.Working
}

// reverted returns the failure of a member whose new binary was rolled back or replaced after its turn, or nil if it
// was not.
func (v *View) reverted(id string) *runstate.Failure {
	result := v.TurnResult(id)
	if result == nil || result.State != tracking.TurnFailed {
		return nil
	}
	return &runstate.Failure{Member: id, Reason: result.Reason, Text: result.Text}
}

// lateFailure returns a failure of an already accepted member that the run has not recorded yet, or nil if there is
// none.
func (v *View) lateFailure() *runstate.Failure {
	// A cancelled run is ending anyway, and a leader's failure is recorded only once.
	if v.Run.Wish == tracking.Cancel || v.leaderHasFailed() {
		return nil
	}

	// Look for a new failure in the leader's role first, then for a member that has lost its new binary.
	if failure := v.Rules().leaderFailure(); failure != nil {
		return failure
	}

	for _, m := range v.Participants() {
		id := string(m.ID)
		failure := v.reverted(id)
		if failure == nil {
			continue
		}
		recorded := v.Run.Turn(id) != nil || v.ToleratedFailure(id) != nil
		if !recorded {
			return failure
		}
	}
	return nil
}

// noteLateFailure returns the step that records the failure of an already accepted member, or the zero Step if there is
// none.
func (v View) noteLateFailure() Step {
	failure := v.lateFailure()
	if failure == nil {
		return Step{}
	}
	if v.Rules().toleratesLateFailure() {
		return v.tolerate(*failure)
	}

	// A failed turn makes the coordinator revoke the turns that have not restarted, and end the run.
	member := failure.Member
	if v.Run.Turn(member) == nil {
		v.Run.Turns = append(slices.Clip(v.Run.Turns), v.recreatedTurn(member))
	}
	return v.FailTurn(*v.Run.Turn(member), failure.Reason, failure.Text)
}

// recreatedTurn rebuilds the turn of an accepted member, which the run has removed, so that it can hold a late failure.
func (v *View) recreatedTurn(member string) tracking.Turn {
	result := cmp.Or(v.TurnResult(member), &runstate.LastWord{})
	return tracking.Turn{
		Member:  member,
		Addr:    v.Addr(member),
		Attempt: max(result.Attempt, 1),
		Began:   v.Now,
		Budget:  v.Plan.Rules.MemberTimeout,
		Digest:  result.Program,
		From:    v.Run.From,
	}
}
