package decide

import (
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A binary is on trial from the rename until it is accepted or rolled back. The model includes that rollback only as a
// restart without a turn. Within a turn, it is just another failure.

// onDetachedTrial reports whether member i is on trial without a turn.
func (m *model) onDetachedTrial(w *world, i int) bool {
	if !w.m[i].trial {
		return false
	}
	return m.runs.all[w.run].Status != tracking.Working || m.turn(w, i) == nil || !w.in(i)
}

// trialView returns the state of the trial of member i, as turn.Trial.Observe does.
func (m *model) trialView(w *world, i int, c choice, v View) *Trial {
	p := &w.m[i]
	if !p.trial || !v.LostTurn() {
		return nil
	}
	t := &Trial{Passed: c&minHealthyOver > 0 && !p.unhealthy}
	if run := runNumber(v.Run.ID); int(p.checked) == run+1 {
		t.Checked = &runstate.Checked{Run: v.Run.ID, Target: modelDigest[targetOf(run)]}
	}
	return t
}

// rollBackTrial models the guard rolling back an unhealthy binary. It needs no permission, and does not wait for the
// member's pending step.
func (m *model) rollBackTrial(w world, i int, emit func(event, *world)) {
	p := &w.m[i]
	if p.at != isUp || !p.unhealthy || !m.onDetachedTrial(&w, i) {
		return
	}

	m.exitProcess(&w, i, isGone)
	p.file = p.was
	p.phase = atNone
	p.trial = false
	p.was = 0
	p.returned = true
	emit(event{kind: "puts the previous program back", who: i, by: byTimeout}, &w)
}

// endTrial confirms the binary of member i without a turn.
func (m *model) endTrial(w world, i int, d pend, e event, emit func(event, *world)) {
	p := &w.m[i]
	undone := d.id >= firstBack && p.bin != targetOf(d.id)
	acceptsUnhealthy := d.do == ActAccept && p.unhealthy
	endsWithoutRollback := d.do == ActEndTrial && !undone
	if acceptsUnhealthy || endsWithoutRollback {
		e.bad = "17: a program is confirmed that has not passed its trial, and no rollback takes it away"
	}

	p.trial = false
	p.was = 0
	emit(e, &w)
}

// duringTrial judges a swap that grants a turn. The rollback of a fleet continues past a member that is lost.
func (m *model) duringTrial(w *world) string {
	if m.fleet() {
		return ""
	}

	for i := range m.n {
		if w.in(i) && w.m[i].trial {
			return fmt.Sprintf("18: a turn is granted while %s is on trial", memberName(i))
		}
	}
	return ""
}

// namedOnTrial returns the members that a run's final message names as certainly or possibly on trial.
func (m *model) namedOnTrial(line string) (mask uint8) {
	for i := range m.n {
		name := memberName(i)
		named := strings.Contains(line, name+" is still on trial") || strings.Contains(line, name+" may be on trial")
		mask |= bit(named, uint8(i))
	}
	return mask
}

// unnamed reports whether a member is on trial, but missing from named. An accepted member that has yet to learn of
// that does not count.
func (m *model) unnamed(w *world, named uint8) bool {
	if m.fleet() { // its final line is about the member that it has lost
		return false
	}

	for i := range m.n {
		if !w.m[i].trial || hasBit(named, i) {
			continue
		}

		turn := m.turn(w, i)
		if isPermitted(turn) {
			return true
		}

		// Without a turn, the coordinator knows of the trial only from a current report.
		reported := m.reports.all[w.m[i].report].trial && !m.cached
		if turn == nil && w.in(i) && reported {
			return true
		}
	}
	return false
}
