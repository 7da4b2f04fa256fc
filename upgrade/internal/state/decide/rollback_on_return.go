package decide

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A rollback in a cluster leaves out a member whose absence is reserved. When that member has returned, it repeats the
// rollback, in which only it needs a turn. The drain's health gate then judges the restored binary.
//
// The member starts that run itself, since the others may have rolled back to library version 0.7.0.

// leftOutOfRollback reports whether the recorded run is a rollback that has left the local member out for its drain,
// and no operator has cancelled or committed either of them.
func (v *View) leftOutOfRollback() bool {
	run := &v.Run
	drain := run.Restart
	if situation.DrainedMember(drain) != v.Self || !drain.RollbackWaits || drain.Wish == tracking.Cancel {
		return false
	}

	stands := run.Status == tracking.Working || run.Status == tracking.Finished
	final := run.Wish == tracking.Cancel || !run.Committed.IsZero()
	return run.Kind == tracking.KindRollback && stands && !final && slices.Contains(run.Forgotten, v.Self)
}

// owesRollback reports whether the local member was left out of a rollback, and could follow it.
func (v *View) owesRollback() bool {
	target := v.Run.Archive.Version
	return v.leftOutOfRollback() && v.Local.Version != target && v.mayRollBack(v.Self, target, v.Local.Irreversible)
}

// resultShownFor is how long a finished rollback stays in the record for the commands that watch it.
const resultShownFor = 3 * time.Second

// mustRollBackOnReturn reports whether the local member has returned from its drain, and must now repeat the rollback.
func (v *View) mustRollBackOnReturn() bool {
	if v.Run.Status != tracking.Finished || !v.owesRollback() {
		return false
	}

	drain := v.Run.Restart
	announced := drain.Turn != nil && drain.Turn.NewBoot == v.Boot
	return announced || drain.Done > 0
}

// rollBackOnReturn returns the step that repeats the finished rollback, now with the local member.
func (v *View) rollBackOnReturn() Step {
	old := &v.Run
	if left := resultShownFor - v.Now.Sub(old.Ended).Abs(); left > 0 {
		return Step{Wait: left}
	}

	rollback := v.newRollback(&runstate.Back{
		Run:       derivedRunID(old.ID + v.Self),
		To:        old.Archive.Version,
		By:        old.By,
		Plan:      old.Plan,
		Rules:     old.Rules,
		Forgotten: slices.DeleteFunc(slices.Clone(old.Forgotten), func(id string) bool { return id == v.Self }),
		Overrides: old.Overrides,
	})
	rollback.RollbackOf = old.RollbackOf
	rollback.From = old.From
	inheritTroubleMarks(&rollback, old)

	rollback.Add(v.Now, "", "run.started", StartLine(&rollback))
	rollback.Add(v.Now, v.Self, "run.note", v.Self+" was drained during rollback "+old.ID+", and follows it now")
	return writeRun(rollback)
}

// awaitsOwnRollback reports whether the local member, which has returned from its drain, has a rollback ahead of it or
// is taking part in one.
func (v *View) awaitsOwnRollback() bool {
	takesPart := v.Holder() != "" && v.Run.Status == tracking.Working && !v.rollsBackBesideHolder()
	return takesPart || v.owesRollback()
}

// holdGateForRollback returns the step of such a member at the health gate of its drain.
func (v *View) holdGateForRollback() Step {
	// A rollback may be unable to go on while this member counts as down. The reservation then ends as soon as the
	// member is ready, however its requests fare. Other drains still wait, for that run.
	local := &v.Local.Restart
	ready := local.Confirmed || (local.Obstacle != nil && local.Obstacle.Reason == reasons.RequestsFail)
	if wait := v.Run.WaitsFor(); ready && wait != nil && slices.Contains(wait.Because, v.Self) {
		return v.acceptNewProcess()
	}

	step := v.reportWait(&tracking.Waiting{
		Reason:  reasons.Drained,
		Member:  v.Self,
		Message: v.Self + " is back, and first follows the rollback to " + v.Run.Archive.Version,
		Do:      "nothing",
	})
	step.Wait = 250 * time.Millisecond
	return step
}
