package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// waitOf returns the recorded wait reason that concerns member, or nil if there is none.
func (v *View) waitOf(member string) *tracking.Waiting {
	if w := v.Run.Waiting; w != nil && w.Member == member {
		return w
	}
	if t := v.Run.Turn(member); t != nil {
		return t.Waiting
	}
	return nil
}

// recordWait returns the step that records w as the reason why the run is waiting. If w is already recorded, the step
// only waits.
//
// With several active turns, each stores its own reason. In Run.Waiting they would overwrite each other forever, and a
// member could miss that its restart was refused.
func (v *View) recordWait(w *tracking.Waiting) Step {
	r := v.Draft()
	old := v.Run.Waiting
	t := r.Turn(w.Member)
	inTurn := t != nil && len(r.Turns) > 1
	if inTurn || t != nil && old == nil {
		old = v.waitOf(w.Member)
	}
	if old != nil && old.Gate == w.Gate && old.Reason == w.Reason && old.Member == w.Member && old.Message == w.Message &&
		(w.Until.IsZero() || !old.Until.IsZero()) {
		return Step{Wait: v.nextTurnDeadline()}
	}
	w.Since = v.Now
	if t != nil && w.Until.IsZero() {
		w.Until = v.Now.Add(t.Budget - v.Local.Spent[w.Member])
		w.Owner = "the run's timeout for " + w.Member
	}
	if old != nil && old.Gate == w.Gate && (old.Reason == w.Reason || w.Gate == GateAdmission) {
		w.Since = old.Since
	}
	switch {
	case inTurn:
		t.Waiting = w
	case t != nil:
		t.Waiting, r.Waiting = nil, w
	default:
		r.Waiting = w
	}
	return writeRun(r)
}

// StopRenewal is how often a member records in its turn that its Stop hook is still running. It also resets Turn.Since
// each time, so that leaders and commands of every version measure the restart from the end of Stop.
const StopRenewal = 5 * time.Second

// stopping reports whether the member of t has recently recorded that its Stop hook is still running. The member is
// then shutting down slowly, and does not count as unreachable.
func (v *View) stopping(t tracking.Turn) bool {
	return t.Waiting != nil && t.Waiting.Reason == reasons.Stopping && v.Local.InStateFor[t.Member] < 3*StopRenewal
}
