package decide

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
)

// responds reports whether p has a reachable process. A process that is about to leave still counts, since the others
// cannot know that yet.
func (p server) responds() bool { return p.at == running || p.at == ending }

// serving reports whether clients can rely on p.
func (p server) serving() bool { return p.at == ending || p.at == running && !p.trial && !p.unready }

// count returns the number of servers that satisfy is, except the one with index but.
func (w *fleetWorld) count(but int, is func(server) bool) (n int) {
	for k, p := range w.m {
		if k != but && is(p) {
			n++
		}
	}
	return n
}

// setRun applies the write s of member i, and returns the violated invariant, if any.
func (m *fleetModel) setRun(w *fleetWorld, i int, s fleetStep) string {
	old := m.run(w)
	r := &m.runs.all[s.run]
	var bad string
	if m.waves != nil {
		bad = m.judgeWaves(w, i, old, r)
	} else {
		bad = m.judgeSwap(w, i, old, r, s)
	}
	w.run = s.run
	for k := range m.n {
		t := r.Turn(memberName(k))
		lost := r.Kind == tracking.KindRollback && t == nil && r.Wave.Lost == memberName(k) && !w.m[k].responds()
		if r.Status != tracking.Working || r.Wish == tracking.Cancel || t != nil && t.State == tracking.Accepted || lost {
			w.m[k].owes = false
		}
	}
	if r.Status != tracking.Working {
		w.planned = 0
	}
	return bad
}

func (m *fleetModel) judgeSwap(w *fleetWorld, i int, old, r *tracking.Run, s fleetStep) string {
	owing := slices.IndexFunc(w.m[:], func(p server) bool { return p.owes })
	halted := old.Fleet.Halted != "" || w.m[i].rewound
	for _, t := range r.Turns {
		k := memberIndex(t.Member)
		before := old.Turn(t.Member)
		permitted := t.State == tracking.Restarting && (before == nil || before.State != t.State)
		switch left := w.count(k, func(p server) bool { return p.serving() && !m.tooOld(w, p.bin) }); {
		case before == nil && m.tooOld(w, binaryOf(r.Archive.Version)):
			return fmt.Sprintf("F10: %s gets a turn into a binary that is too old", t.Member)
		case (before == nil || permitted) && halted:
			return fmt.Sprintf("F7: %s is %s while the fleet is halted", t.Member, t.State)
		case before == nil && owing >= 0:
			return fmt.Sprintf("F3: %s gets a turn, and the trial of %s has not ended", t.Member, memberName(owing))
		case permitted && left < m.min && !m.reports.all[w.m[k].report].unready && !m.tooOld(w, w.m[k].bin):
			return fmt.Sprintf("F2: %s may restart, and %d others serve", t.Member, left)
		}
	}
	switch slots := r.Fleet.CatchingUp; {
	case w.committed && r.Fleet.Oldest != old.Fleet.Oldest:
		return "F11: the commit is undone"
	case len(slots) > MaxCatchingUp:
		return fmt.Sprintf("F5: %d members have a slot", len(slots))
	case slices.Contains(slots, memberName(i)) && !slices.Contains(old.Fleet.CatchingUp, memberName(i)):
		return m.judgeSlot(w, i, "gets a slot")
	case r.Status == tracking.Finished && old.Status == tracking.Working && owing >= 0:
		return fmt.Sprintf("F3: the run finishes, and the trial of %s has not ended", memberName(owing))
	case r.Status == tracking.Finished && old.Status == tracking.Working:
		return m.judgeFinish(w, r, s.named)
	case s.fails && !m.mayFail(w, old):
		return "F4: the run fails for " + r.Reason
	}
	return ""
}

// judgeSlot checks the invariants when member i takes or uses a catch-up slot.
func (m *fleetModel) judgeSlot(w *fleetWorld, i int, does string) string {
	// A member that rolls back locally needs no permission, and may look healthy meanwhile.
	left := w.count(i, func(p server) bool { return p.responds() || p.at == restarting && p.seen && !p.trial })
	switch r := m.run(w); {
	case r.Status == tracking.Working:
		return fmt.Sprintf("F6: %s %s while a run works", memberName(i), does)
	case r.Fleet.Halted != "" || w.m[i].rewound:
		return fmt.Sprintf("F7: %s %s while the fleet is halted", memberName(i), does)
	case m.tooOld(w, binaryOf(r.Fleet.Target.Version)):
		return fmt.Sprintf("F10: %s %s, and the target is too old", memberName(i), does)
	case left < m.min && !m.tooOld(w, w.m[i].bin) && !w.m[i].unready:
		return fmt.Sprintf("F2: %s %s, and %d others are there", memberName(i), does, left)
	}
	return ""
}

func (m *fleetModel) judgeCatchUp(w *fleetWorld, i int) string {
	if p := w.m[i]; !slices.Contains(m.run(w).Fleet.CatchingUp, memberName(i)) && !m.tooOld(w, p.bin) && !p.unready {
		return fmt.Sprintf("F5: %s catches up without a slot", memberName(i))
	}
	return m.judgeSlot(w, i, "catches up")
}

func (m *fleetModel) judgeLeave(w *fleetWorld, i int) string {
	if m.waves != nil {
		return m.judgeWavesLeave(w, i)
	}
	if w.count(i, func(p server) bool { return p.at == restarting && p.byTurn }) > 0 {
		return fmt.Sprintf("F1: %s restarts while another member does", memberName(i))
	}
	return ""
}

// namedSkipped returns the members that a run's final message names as skipped.
func (m *fleetModel) namedSkipped(line string) (mask uint8) {
	_, passed, _ := strings.Cut(line, "; skipped: ")
	for i := range m.n {
		mask |= bit(strings.Contains(passed, memberName(i)+" "), uint8(i))
	}
	return mask
}

func (m *fleetModel) judgeFinish(w *fleetWorld, r *tracking.Run, named uint8) string {
	target := targetOf(runNumber(r.ID))
	if r.Fleet.Target.Version != modelDigest[target] {
		return fmt.Sprintf("F8: the run has finished, and the target is %q", r.Fleet.Target.Version)
	}
	for i, p := range w.m[:m.n] {
		if p.in && p.bin != target && named>>i&1 == 0 {
			return fmt.Sprintf("F8: the run has finished, and does not say that %s was passed over", memberName(i))
		}
	}
	return ""
}

// mayFail reports whether r has a legitimate cause to fail: an operator, a member that is lost or unhealthy after its
// permission to restart, or too few serving members.
func (m *fleetModel) mayFail(w *fleetWorld, r *tracking.Run) bool {
	for _, t := range r.Turns {
		at := w.m[memberIndex(t.Member)].at
		permitted := t.State == tracking.Restarting || t.State == tracking.Rejoining
		if t.State == tracking.TurnFailed || permitted && (at == frozen || at == crashed) {
			return true
		}
	}
	return r.Wish == tracking.Cancel || m.tooOld(w, binaryOf(r.Archive.Version)) || m.sparable(w, r) <= m.min
}

// sparable counts the members that serve, without those that still have a slot, or have let a turn of theirs run out.
func (m *fleetModel) sparable(w *fleetWorld, r *tracking.Run) (n int) {
	for i, p := range w.m[:m.n] {
		if p.serving() && !m.tooOld(w, p.bin) &&
			!slices.Contains(r.Fleet.CatchingUp, memberName(i)) && !slices.Contains(r.Stalled, memberName(i)) {
			n++
		}
	}
	return n
}

// judgeRest judges a world in which nothing happens any more, unless the environment does something.
func (m *fleetModel) judgeRest(w *fleetWorld) string {
	if m.waves != nil {
		return m.judgeWavesRest(w)
	}
	r := m.run(w)
	if w.count(-1, server.responds) == 0 || r.Fleet.Halted != "" {
		return ""
	}
	if r.Status == tracking.Working {
		return "F9: the run works, and nothing happens any more"
	}
	taken := 0 // slots of members that are silent, until these are evicted
	for _, id := range r.Fleet.CatchingUp {
		if p := w.m[memberIndex(id)]; p.responds() {
			return fmt.Sprintf("F9: %s keeps its slot", id)
		} else if p.in {
			taken++
		}
	}
	f := r.Fleet
	for i, p := range w.m[:m.n] {
		// The first target is the new binary, which a rollback undoes from its first turn on.
		late := f.Target.Version == modelDigest[newBinary] && f.Undone == "" && len(f.Retracted) == 0 && p.bin == oldBinary ||
			f.Target.Version == modelDigest[oldBinary] && p.bin == newBinary && !m.tooOld(w, oldBinary)
		switch {
		case !p.responds():
		case p.trial || p.drained || p.prepared:
			return fmt.Sprintf("F9: %s stays in the middle of a turn or a trial", memberName(i))
		case late && p.rolledBackIn == 0 && m.tooOld(w, p.bin),
			late && p.rolledBackIn == 0 && !p.unready && taken < MaxCatchingUp && w.count(i, server.responds) >= m.min:
			return fmt.Sprintf("F9: %s does not catch up", memberName(i))
		}
	}
	return ""
}
