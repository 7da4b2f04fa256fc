package decide

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// The application is asked whether it is busy only in its turn. A busy member reports that, releases its turn, and gets
// no other until its report changes, so the wait does not count against the turn's timeout. The member's own clock
// limits the wait. A rolling restart or drain has only its turn to show that wait, so there the member keeps the turn
// until another can use it.

// LineBusy is the type of the transcript line with which a busy member releases its turn.
const LineBusy = "member.busy"

// Postponable returns the ID of the run whose installation the local application may delay through its Busy hook, or ""
// if there is none.
func (v *View) Postponable() string {
	// A member that is out of service until it is upgraded may delay nothing.
	if v.Outdated() != "" || v.Local.Withheld {
		return ""
	}

	if v.Run.Status == tracking.Working {
		if !v.obeysBusy() {
			return ""
		}
		return v.Run.ID
	}

	// Between runs, a late fleet member may delay the release that it has yet to install.
	upgrades := v.CatchUpKind() == tracking.KindUpgrade && !v.Local.BelowFloor
	if !upgrades || slices.Contains(v.Run.Fleet.Skip, api.CheckBusy) {
		return ""
	}
	return v.Run.Fleet.SetBy
}

// obeysBusy reports whether the run waits for busy applications. Rollbacks, cancelled runs and runs that skip the check
// do not.
func (v *View) obeysBusy() bool {
	if v.Run.Kind == tracking.KindRollback || v.Run.Wish == tracking.Cancel {
		return false
	}
	return !slices.Contains(v.Run.Overrides, api.CheckBusy)
}

// BusyWaitOf returns the wait reason for a member that has reported itself busy, or nil if it has not.
func (v *View) BusyWaitOf(id string) *tracking.Waiting {
	busy := v.Reports[id].Busy
	if busy.Reason == "" {
		return nil
	}

	// Between runs, a fleet member can be busy only for the run that set the target version, which it installs late.
	runID := v.Run.ID
	if v.Run.Status != tracking.Working {
		runID = v.Run.Fleet.SetBy
	}

	// Ignore a report from an earlier process, about another run, or from an unhealthy member.
	if busy.Boot != v.Reports[id].Boot || busy.Run != runID || !v.Healthy(id) {
		return nil
	}
	return BusyWait(id, busy.Reason, busy.Until)
}

// BusyWait returns the wait reason of a member that delays a turn of any kind, at most until the given time.
func BusyWait(member, why string, until time.Time) *tracking.Waiting {
	return &tracking.Waiting{
		Reason:  reasons.MemberBusy,
		Member:  member,
		Message: member + " is busy: " + why,
		Until:   until,
		Owner:   "BusyTimeout",
		Do:      "nothing; resume overrules it",
	}
}

// postponeTurn returns the step of a busy member in its turn. It releases the turn, so that others go first.
func (v *View) postponeTurn() Step {
	busy := v.Local.Busy
	text := fmt.Sprintf("puts off its turn, until %s at the latest: %s", busy.Until.Format(time.RFC3339), busy.Reason)
	return v.dropTurn(v.Self, LineBusy, text)
}

// withoutBusy returns the members of due that are not busy, and the wait reason for the first busy one.
func (v *View) withoutBusy(due []string) (free []string, firstWait *tracking.Waiting) {
	if !v.obeysBusy() {
		return due, nil
	}

	for _, id := range due {
		wait := v.BusyWaitOf(id)
		if wait == nil || v.busyWaitIsOverdue(id) {
			free = append(free, id)
		} else if firstWait == nil {
			firstWait = wait
		}
	}
	return free, firstWait
}

// busyWaitIsOverdue reports whether the run has waited too long for the busy member id. A member normally ends that
// wait itself. If its engine hangs, it must eventually get a turn, which then times out.
func (v *View) busyWaitIsOverdue(id string) bool {
	patience := v.Reports[id].Busy.Limit + v.Plan.Rules.MemberTimeout
	runHasWaited := v.Local.WaitedFor[""]
	return runHasWaited >= patience
}

// busyPatience is how long a busy member keeps its turn in a rolling restart or drain, before others may go first. It
// keeps several busy members from passing the turn around all the time.
const busyPatience = 5 * time.Second

// restartWaitsForBusy reports whether the member that has the turn in a rolling restart or drain is busy.
func (v *View) restartWaitsForBusy() bool {
	restart := v.Run.Restart
	if !restart.InProgress() || restart.Turn == nil || slices.Contains(restart.Overrides, api.CheckBusy) {
		return false
	}
	return restart.Turn.Waiting != nil && restart.Turn.Waiting.Reason == reasons.MemberBusy
}

// busyMemberYields reports whether that member has been busy for so long that others may go first.
func (v *View) busyMemberYields() bool {
	return v.restartWaitsForBusy() && v.Now.Sub(v.Run.Restart.Turn.Waiting.Since).Abs() >= busyPatience
}

// awaitOwnObstacle returns the step of a member that cannot use its turn in a rolling restart or drain yet. A busy one
// goes to the end of the queue. The leader still goes last.
func (v *View) awaitOwnObstacle() Step {
	local := &v.Local.Restart
	others := slices.DeleteFunc(slices.Clone(v.Run.Restart.Pending), func(id string) bool { return id == v.Self })
	canGoFirst := func(id string) bool { return !v.IsLeader(id) && v.Healthy(id) }
	if !v.busyMemberYields() || local.Fragile || !slices.ContainsFunc(others, canGoFirst) {
		return v.reportWait(local.Obstacle)
	}

	step := v.revokeRestart()
	step.Run.Restart.Pending = append(others, v.Self)
	return step
}
