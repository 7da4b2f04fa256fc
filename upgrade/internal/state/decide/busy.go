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

// LineBusy is the type of the line with which a busy member gives its turn back.
const LineBusy = "member.busy"

// Postponable returns the run whose release the application may put off on the local member; "" if there is none.
func (v View) Postponable() string {
	switch r := v.Run; {
	case v.Outdated() != "" || v.Local.Withheld:
	case r.Status == tracking.Working && v.obeysBusy():
		return r.ID
	case r.Status != tracking.Working && v.Late() == tracking.KindUpgrade && !v.Local.BelowFloor &&
		!slices.Contains(r.Fleet.Skip, api.CheckBusy):
		return r.Fleet.SetBy
	}
	return ""
}

func (v View) obeysBusy() bool {
	r := v.Run
	return r.Kind != tracking.KindRollback && r.Wish != tracking.Cancel && !slices.Contains(r.Overrides, api.CheckBusy)
}

// busyWait returns the wait for a member that has reported itself busy; nil if it has not.
func (v View) busyWait(id string) *tracking.Waiting {
	b, run := v.Reports[id].Busy, v.Run.Fleet.SetBy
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

// postponeTurn is the step of a busy member in its turn t. It gives the turn back, so that others go first. A released
// leader would grant it again at once, so the member then keeps the turn, and adds the wait to its time.
func (v View) postponeTurn(t tracking.Turn) Step {
	b, w := v.Local.Busy, v.busyWait(v.Self)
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

// keptWhileBusy reports whether the local member has kept its turn through putOff, and still shows that wait.
func (v View) keptWhileBusy() bool {
	w := v.waitOf(v.Self)
	return w != nil && w.Reason == reasons.MemberBusy
}

// withoutBusy returns those of due that are not busy, and the wait for the others. A member ends that wait itself. If
// its engine hangs, the leader grants it a turn in the end, which times out.
func (v View) withoutBusy(due []string) (free []string, w *tracking.Waiting) {
	if !v.obeysBusy() {
		return due, nil
	}
	for _, id := range due {
		busy := v.busyWait(id)
		if busy == nil || v.Local.Waits[""] >= v.Reports[id].Busy.Limit+v.Plan.Rules.MemberTimeout {
			free = append(free, id)
		} else {
			w = cmp.Or(w, busy)
		}
	}
	return free, w
}
