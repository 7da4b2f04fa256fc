package decide

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// The application is asked whether it is busy only in its turn. A busy member reports that, releases its turn, and gets
// no other until its report changes, so the wait does not count against the turn's timeout. The member's own clock
// limits the wait.

// LineBusy is the type of the transcript line with which a busy member releases its turn.
const LineBusy = "member.busy"

// Postponable returns the ID of the run whose installation the local application may delay through its Busy hook, or ""
// if there is none. Between runs, that is the run whose release a late fleet member has yet to install. A member that
// is out of service until it is upgraded may delay nothing.
func (v *View) Postponable() string {
	switch r := v.Run; {
	case v.Outdated() != "" || v.Local.Withheld:
	case r.Status == tracking.Working && v.obeysBusy():
		return r.ID
	case r.Status != tracking.Working && v.CatchUpKind() == tracking.KindUpgrade && !v.Local.BelowFloor &&
		!slices.Contains(r.Fleet.Skip, api.CheckBusy):
		return r.Fleet.SetBy
	}
	return ""
}

// obeysBusy reports whether the run waits for busy applications. Rollbacks, cancelled runs and runs that skip the check
// do not.
func (v *View) obeysBusy() bool {
	r := v.Run
	return r.Kind != tracking.KindRollback && r.Wish != tracking.Cancel && !slices.Contains(r.Overrides, api.CheckBusy)
}

// busyWait returns the wait reason for a member that has reported itself busy, or nil if it has not. It ignores a
// report from an earlier process, from an unhealthy member, or about another run. Between runs, the relevant run is the
// one whose release late fleet members install (SetBy).
func (v *View) busyWait(id string) *tracking.Waiting {
	b := v.Reports[id].Busy
	run := v.Run.Fleet.SetBy
	if v.Run.Status == tracking.Working {
		run = v.Run.ID
	}
	if b.Reason == "" || b.Boot != v.Reports[id].Boot || b.Run != run || !v.Healthy(id) {
		return nil
	}
	return &tracking.Waiting{
		Reason: reasons.MemberBusy, Member: id, Message: id + " is busy: " + b.Reason,
		Until: b.Until, Owner: "BusyTimeout", Do: "nothing; resume overrules it",
	}
}

// postponeTurn returns the step of a busy member in its turn t: it releases the turn, so that others go first. A leader
// with an older library version, whose turns lack Yields, would grant the turn again at once. In that case the member
// keeps the turn and extends its timeout, and the others wait.
func (v *View) postponeTurn(t tracking.Turn) Step {
	b := v.Local.Busy
	w := v.busyWait(v.Self)
	if t.Yields || w == nil {
		return v.dropTurn(v.Self, LineBusy,
			fmt.Sprintf("puts off its turn, until %s at the latest: %s", b.Until.Format(time.RFC3339), b.Reason))
	}
	s := v.recordWait(w)
	if s.Do == ActSwap && t.Budget > 0 {
		s.Run.Turn(v.Self).Budget = v.Run.Rules.MemberTimeout + b.Limit
	}
	return s
}

// keptWhileBusy reports whether the run still shows the local member's turn as waiting for its busy application. Once
// the application is idle, the member must clear that wait and the extended timeout: see postponeTurn.
func (v *View) keptWhileBusy() bool {
	w := v.waitOf(v.Self)
	return w != nil && w.Reason == reasons.MemberBusy
}

// withoutBusy returns the members of due that are not busy, and the wait reason for the first busy one. A member
// normally ends that wait itself. If its engine hangs, the leader eventually grants it a turn, which times out.
func (v *View) withoutBusy(due []string) (free []string, w *tracking.Waiting) {
	if !v.obeysBusy() {
		return due, nil
	}
	for _, id := range due {
		busy := v.busyWait(id)
		if busy == nil || v.Local.WaitedFor[""] >= v.Reports[id].Busy.Limit+v.Plan.Rules.MemberTimeout {
			free = append(free, id)
		} else {
			w = cmp.Or(w, busy)
		}
	}
	return free, w
}
