package decide

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// responds reports whether p has a reachable process. A process that is about to leave still counts, since the others
// cannot know that yet.
func (p server) responds() bool { return p.at == running || p.at == ending }

// serving reports whether clients can rely on p.
func (p server) serving() bool {
	if p.at == ending {
		return true
	}
	return p.at == running && !p.trial && !p.unready
}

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
	if r.Status != tracking.Working {
		w.planned = 0
	}

	// A restarted member is awaited until it is accepted, the run stops, or a rollback goes on without it.
	stops := r.Status != tracking.Working || r.Wish == tracking.Cancel
	for k := range m.n {
		turn := r.Turn(memberName(k))
		accepted := turn != nil && turn.State == tracking.Accepted
		skipped := r.Kind == tracking.KindRollback && turn == nil && r.Wave.Lost == memberName(k)
		lost := skipped && !w.m[k].responds()
		if stops || accepted || lost {
			w.m[k].owes = false
		}
	}
	return bad
}

// judgeSwap judges the write s of member i, which replaces the run old with r.
func (m *fleetModel) judgeSwap(w *fleetWorld, i int, old, r *runstate.Run, s fleetStep) string {
	if bad := m.judgeTurns(w, i, old, r); bad != "" {
		return bad
	}
	if w.committed && r.Fleet.Oldest != old.Fleet.Oldest {
		return "F11: the commit is undone"
	}

	slots := r.Fleet.CatchingUp
	if len(slots) > MaxCatchingUp {
		return fmt.Sprintf("F5: %d members have a slot", len(slots))
	}
	if slices.Contains(slots, memberName(i)) && !slices.Contains(old.Fleet.CatchingUp, memberName(i)) {
		return m.judgeSlot(w, i, "gets a slot")
	}

	if r.Status == tracking.Finished && old.Status == tracking.Working {
		return m.judgeFinish(w, r, s.named)
	}
	if s.fails && !m.mayFail(w, old) {
		return "F4: the run fails for " + r.Reason
	}
	return ""
}

// judgeTurns judges the grants and permissions in the write of member i that replaces the run old with r.
func (m *fleetModel) judgeTurns(w *fleetWorld, i int, old, r *runstate.Run) string {
	awaited := w.awaited()
	halted := old.Fleet.Halted != "" || w.m[i].rewound

	for _, t := range r.Turns {
		k := memberIndex(t.Member)
		before := old.Turn(t.Member)
		granted := before == nil
		permitted := t.State == tracking.Restarting && (granted || before.State != t.State)

		if granted && m.tooOld(w, binaryOf(r.Archive.Version)) {
			return fmt.Sprintf("F10: %s gets a turn into a binary that is too old", t.Member)
		}
		if halted && (granted || permitted) {
			return fmt.Sprintf("F7: %s is %s while the fleet is halted", t.Member, t.State)
		}
		if granted && awaited >= 0 {
			return fmt.Sprintf("F3: %s gets a turn, and the trial of %s has not ended", t.Member, memberName(awaited))
		}

		// The restart of a member that does not serve costs nothing.
		serves := !m.reports.all[w.m[k].report].unready && !m.tooOld(w, w.m[k].bin)
		others := w.count(k, func(p server) bool { return p.serving() && !m.tooOld(w, p.bin) })
		if permitted && serves && others < m.min {
			return fmt.Sprintf("F2: %s may restart, and %d others serve", t.Member, others)
		}
	}
	return ""
}

// awaited returns the first member that has restarted in this run and was not accepted yet, or -1.
func (w *fleetWorld) awaited() int {
	return slices.IndexFunc(w.m[:], func(p server) bool { return p.owes })
}

// judgeSlot checks the invariants when member i takes or uses a catch-up slot.
func (m *fleetModel) judgeSlot(w *fleetWorld, i int, does string) string {
	left := w.count(i, func(p server) bool {
		// A member that rolls back locally needs no permission, and may look healthy meanwhile.
		rollsBackUnseen := p.at == restarting && p.seen && !p.trial
		return p.responds() || rollsBackUnseen
	})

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

// judgeCatchUp judges the restart of member i into the fleet's target.
func (m *fleetModel) judgeCatchUp(w *fleetWorld, i int) string {
	serves := !m.tooOld(w, w.m[i].bin) && !w.m[i].unready
	if serves && !slices.Contains(m.run(w).Fleet.CatchingUp, memberName(i)) {
		return fmt.Sprintf("F5: %s catches up without a slot", memberName(i))
	}
	return m.judgeSlot(w, i, "catches up")
}

// judgeLeave judges the restart of member i in its turn.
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

// judgeFinish judges the write of the finished run r, whose final message names the members in named as skipped.
func (m *fleetModel) judgeFinish(w *fleetWorld, r *runstate.Run, named uint8) string {
	if awaited := w.awaited(); awaited >= 0 {
		return fmt.Sprintf("F3: the run finishes, and the trial of %s has not ended", memberName(awaited))
	}

	target := targetOf(runNumber(r.ID))
	if r.Fleet.Target.Version != modelDigest[target] {
		return fmt.Sprintf("F8: the run has finished, and the target is %q", r.Fleet.Target.Version)
	}

	for i, p := range w.m[:m.n] {
		if p.in && p.bin != target && !hasBit(named, i) {
			return fmt.Sprintf("F8: the run has finished, and does not say that %s was passed over", memberName(i))
		}
	}
	return ""
}

// mayFail reports whether r has a legitimate cause to fail: an operator, a member that is lost or unhealthy after its
// permission to restart, or too few serving members.
func (m *fleetModel) mayFail(w *fleetWorld, r *runstate.Run) bool {
	for _, t := range r.Turns {
		at := w.m[memberIndex(t.Member)].at
		lost := isPermitted(&t) && (at == frozen || at == crashed)
		if t.State == tracking.TurnFailed || lost {
			return true
		}
	}
	return r.Wish == tracking.Cancel || m.tooOld(w, binaryOf(r.Archive.Version)) || m.sparable(w, r) <= m.min
}

// sparable counts the members that serve, without those that still have a slot, or have let a turn of theirs run out.
func (m *fleetModel) sparable(w *fleetWorld, r *runstate.Run) (n int) {
	for i, p := range w.m[:m.n] {
		name := memberName(i)
		setAside := slices.Contains(r.Fleet.CatchingUp, name) || slices.Contains(r.Stalled, name)
		if p.serving() && !m.tooOld(w, p.bin) && !setAside {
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

	taken := 0 // slots of unreachable members, until these are evicted
	for _, id := range r.Fleet.CatchingUp {
		p := w.m[memberIndex(id)]
		if p.responds() {
			return fmt.Sprintf("F9: %s keeps its slot", id)
		}
		if p.in {
			taken++
		}
	}

	for i, p := range w.m[:m.n] {
		if !p.responds() {
			continue
		}
		if p.trial || p.drained || p.prepared {
			return fmt.Sprintf("F9: %s stays in the middle of a turn or a trial", memberName(i))
		}
		if !m.lagsBehind(w, p.bin) || p.rolledBackIn != 0 {
			continue
		}

		// A member that is too old for the shared data needs no slot.
		couldTakeSlot := !p.unready && taken < MaxCatchingUp && w.count(i, server.responds) >= m.min
		if couldTakeSlot || m.tooOld(w, p.bin) {
			return fmt.Sprintf("F9: %s does not catch up", memberName(i))
		}
	}
	return ""
}

// lagsBehind reports whether a member with the binary bin should catch up with the fleet's target.
func (m *fleetModel) lagsBehind(w *fleetWorld, bin uint8) bool {
	fleet := &m.run(w).Fleet
	switch fleet.Target.Version {
	case modelDigest[newBinary]:
		// The first target is the new binary, which a rollback undoes from its first turn on.
		return bin == oldBinary && fleet.Undone == "" && len(fleet.Retracted) == 0
	case modelDigest[oldBinary]:
		return bin == newBinary && !m.tooOld(w, oldBinary)
	}
	return false
}
