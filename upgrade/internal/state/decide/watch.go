package decide

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A member is still watched after its acceptance. This file handles members whose new binary is then rolled back or
// replaced.

// AnalyzesCanaries reports whether r is an upgrade in progress with canary analysis enabled.
func AnalyzesCanaries(r *tracking.Run) bool {
	return r.Status == tracking.Working && HasAnalysis(r)
}

// HasAnalysis reports whether r, in any status, is an upgrade with canary analysis enabled.
func HasAnalysis(r *tracking.Run) bool {
	return r.Kind != tracking.KindRollback && Judges(r)
}

// Judges reports whether the traffic of the binaries that the upgrade or rollback r installs is analyzed.
func Judges(r *tracking.Run) bool { return !slices.Contains(r.Overrides, api.CheckCanary) }

// JudgesContent reports whether the canary analysis of r includes the bodies and media types of responses.
func JudgesContent(r *tracking.Run) bool {
	return !slices.Contains(r.Overrides, api.CheckResponseContent)
}

// Observes reports whether the binaries that r installs are observed after their acceptance.
func Observes(r *tracking.Run) bool {
	bakes := r.Kind != tracking.KindRollback && r.Rules.BakeTime > 0
	watches := r.Status == tracking.Working && Judges(r)
	return bakes || watches
}

// Continues reports whether the upgrade whose first attempt had the ID chain is still active in r: it or a retry is in
// progress, or its rollback is queued or in progress. Upgraded members use it to decide what their crashes cause.
func Continues(r tracking.Run, chain string) bool {
	working := r.Status == tracking.Working
	return r.Chain() == chain && (working || r.GoesBack()) || r.RollbackOf == chain && working
}

// AcceptedTurn returns the local member's turn if the coordinator has accepted its new binary, so that the member can
// report success. It returns nil otherwise, and if that binary has since been rolled back or replaced.
func (v *View) AcceptedTurn() *tracking.Turn {
	t := v.Run.Turn(v.Self)
	replaced := v.Local.RollbackReason != "" || v.Local.InstalledManually
	if t == nil || t.State != tracking.Accepted || replaced && t.Digest != v.Local.Digest {
		return nil
	}
	return t
}

// LostBinary returns the failed turn result that the local member must report if its new binary was rolled back or
// replaced after it was done with the run. It returns nil otherwise, and once that is reported.
func (v *View) LostBinary() *tracking.LastWord {
	r := v.Run
	last := v.TurnResult(v.Self)
	c := v.checkResult(v.Self)
	watched := r.Status == tracking.Working
	if r.Kind == tracking.KindRollback {
		watched = v.Local.Returned && last != nil
	}
	if !watched || v.failure(v.Self) != nil {
		return nil
	}
	// Once its result is reported, an accepted turn counts as ended: the coordinator may remove it at any moment.
	if t := r.Turn(v.Self); t != nil && (t.State != tracking.Accepted || last == nil) {
		return nil
	}
	var w tracking.LastWord
	switch {
	case last != nil:
		w = *last
	case c != nil && v.Local.RollbackReason != "" && !v.deferred(v.Self): // an earlier run has upgraded it
		w = tracking.LastWord{Run: r.ID, Version: v.TargetVersion(v.Self), Program: c.Target}
	default:
		return nil
	}
	switch {
	case w.State == tracking.TurnFailed, w.Program == v.Local.Digest:
		return nil
	case v.Local.Returned:
		w.Reason = reasons.PutBack
		w.Text = fmt.Sprintf("returned to %s: %s %s", v.Local.Version, w.Version, v.Local.RollbackReason)
	case v.Local.RollbackReason != "":
		w.Reason = reasons.PutBack
		w.Text = fmt.Sprintf("rolled back to %s: %s %s", v.Local.Version, w.Version, v.Local.RollbackReason)
	case v.Local.InstalledManually:
		w.Reason, w.Text = reasons.WrongDigest, v.manualInstallText()
	default: // a new machine under the same name, which gets a turn
		return nil
	}
	w.State = tracking.TurnFailed
	return &w
}

// reverted returns the failure of a member whose new binary was rolled back or replaced after its turn, or nil if it
// was not.
func (v *View) reverted(id string) *tracking.Failure {
	switch w := v.TurnResult(id); {
	case w == nil:
	case w.State == tracking.TurnFailed:
		return &tracking.Failure{Member: id, Reason: w.Reason, Text: w.Text}
	case v.Run.Kind == tracking.KindRollback:
	case !v.Finished(id) && !v.Fleet && !v.Supports(id, features.Watch): // older library versions report no cause
		f := &tracking.Failure{Member: id, Reason: reasons.WrongDigest,
			Text: fmt.Sprintf("runs %s, which replaced %s after its trial", v.runningVersion(id), w.Version)}
		if v.runningVersion(id) == v.Run.From {
			f.Reason, f.Text = reasons.PutBack, fmt.Sprintf("rolled back to %s after the trial of %s", v.runningVersion(id), w.Version)
		}
		return f
	}
	return nil
}

// lateFailure returns a failure of an already accepted member that the run has not recorded yet, or nil if there is
// none.
func (v *View) lateFailure() *tracking.Failure {
	if v.Run.Wish == tracking.Cancel || v.leaderHasFailed() {
		return nil
	}
	if f := v.leaderFailure(); f != nil {
		return f
	}
	for _, m := range v.Participants() {
		if f := v.reverted(string(m.ID)); f != nil && v.Run.Turn(f.Member) == nil && v.failure(f.Member) == nil {
			return f
		}
	}
	return nil
}

// noteLateFailure returns the step that records the failure of an already accepted member, or the zero Step if there is
// none. Unless tolerated, the failure becomes a failed turn, so that leaders of every library version revoke the turns
// that have not restarted, and end the run.
func (v View) noteLateFailure() Step {
	f := v.lateFailure()
	switch {
	case f == nil:
		return Step{}
	case v.toleratesLateFailure():
		return v.tolerate(*f)
	}
	if v.Run.Turn(f.Member) == nil {
		last := cmp.Or(v.TurnResult(f.Member), &tracking.LastWord{})
		v.Run.Turns = append(slices.Clip(v.Run.Turns), tracking.Turn{
			Member: f.Member, Addr: v.Addr(f.Member), Attempt: max(last.Attempt, 1), Began: v.Now,
			Budget: v.Plan.Rules.MemberTimeout, Digest: last.Program, From: v.Run.From,
		})
	}
	return v.FailTurn(*v.Run.Turn(f.Member), f.Reason, f.Text)
}

// toleratesLateFailure reports whether MaxFailures covers one more member that has lost its binary after acceptance.
func (v *View) toleratesLateFailure() bool {
	return v.Fleet && v.wave().Number > 1 && v.belowMaxFailures()
}
