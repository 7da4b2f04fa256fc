package decide

import (
	"fmt"
	"slices"
)

// The search for fleets: every order in which a few replicas restart, join, leave, miss heartbeats and are evicted,
// with the real Next in the loop. It is coarser than the search for clusters, which covers what both have in common:
//
//   - A read of the record and the step that follows from it are one event. A member that decides to restart is down
//     from then on.
//   - A time limit is over only when nothing else can happen, or as often as the budget "slow" allows. So a run that
//     fails does so because of an external event.
//   - A crash is seen at once. A member that restarts may look healthy all the while.
//   - Commits are not really lost: a member finds that they were. The rest is for the simulation.
//
// The invariants:
//
//	F1  no two members are down for their turns at once
//	F2  a permission to restart leaves MinAvailable members that serve, and a slot as many that are reachable
//	F3  no other turn is granted, and the run does not finish, until a restarted member is accepted; a rollback
//	    continues past a member that is lost
//	F4  a run fails only by a member in its turn, because too few serve, or because it is cancelled
//	F5  at most MaxCatchingUp members have a slot, and no member that serves catches up without one
//	F6  no member gets a slot or catches up during a run
//	F7  no member gets a turn, a permission or a slot while the fleet is halted
//	F8  a finished run sets the target, and names each member that it has skipped
//	F9  when the members are idle, no run is in progress, and each that could catch up has done so
//	F10 no member gets a turn or catches up into a binary that is too old for the shared data
//	F11 a commit is never undone, and NoWayBack is not retracted while the new binary serves
//	FL  the members can always become idle, without any of them returning or being evicted

// A fleetEvent is a transition between two fleetWorlds.
type fleetEvent struct {
	who  int // -1: no member
	what string
	by   class
	bad  string // the invariant that it breaks, and how
}

// explore searches everything that m can reach.
func (m *fleetModel) explore() verdict {
	worlds := []fleetWorld{m.start()}
	index := map[fleetWorld]uint32{worlds[0]: 0}
	graph := &reached{parent: []uint32{0}}
	var atRest []bool // by world

	var v verdict
	for from := 0; from < len(worlds) && v.broken == ""; from++ {
		w := worlds[from]
		note := func(bad string, lastEvent ...string) {
			if v.broken == "" && m.counts(bad) {
				v.broken = bad
				v.trace = append(m.traceTo(worlds, graph.parent, from), lastEvent...)
			}
		}

		graph.first = append(graph.first, uint32(len(graph.edges)))
		rest := m.successors(w, func(e fleetEvent, next fleetWorld) {
			to, known := index[next]
			if !known {
				to = uint32(len(worlds))
				index[next] = to
				worlds = append(worlds, next)
				graph.parent = append(graph.parent, uint32(from))
			}
			graph.edges = append(graph.edges, packEdge(to, e.by))

			if e.bad != "" {
				note(e.bad, m.describe(e, w, next))
			}
		})

		atRest = append(atRest, rest)
		if rest {
			note(m.judgeRest(&w))
		}
	}

	v.states = len(worlds)
	v.edges = len(graph.edges)
	if v.broken == "" {
		graph.first = append(graph.first, uint32(len(graph.edges)))
		v.broken, v.trace = m.liveness(worlds, graph, atRest)
	}
	return v
}

// counts reports whether a violation ends the search. All do, unless the search looks for one particular invariant.
func (m *fleetModel) counts(bad string) bool {
	if bad == "" {
		return false
	}
	return m.only == "" || m.only == invariantOf(bad)
}

// liveness checks FL and, in waves, WL on a complete graph. It returns the violation, if any, and its events.
func (m *fleetModel) liveness(worlds []fleetWorld, graph *reached, atRest []bool) (broken string, trace []string) {
	canRest := graph.canReach(atRest, byProtocol, byTimeout)
	if stuck := slices.Index(canRest, false); stuck >= 0 {
		return "FL: the members go round in circles", m.traceTo(worlds, graph.parent, stuck)
	}

	if m.waves == nil {
		return "", nil
	}
	cycle := graph.findCycle()
	if cycle == nil {
		return "", nil
	}

	trace = append(m.traceTo(worlds, graph.parent, cycle[0]), "and round:")
	for k := 1; k < len(cycle); k++ {
		trace = append(trace, m.between(worlds[cycle[k-1]], worlds[cycle[k]]))
	}
	return "WL: the members can go on for ever", trace
}

// traceTo returns the events that lead to world i.
func (m *fleetModel) traceTo(worlds []fleetWorld, parent []uint32, i int) (steps []string) {
	for ; i != 0; i = int(parent[i]) {
		steps = append(steps, m.between(worlds[parent[i]], worlds[i]))
	}
	slices.Reverse(steps)
	return steps
}

// between describes an event that leads from one world to another.
func (m *fleetModel) between(from, to fleetWorld) (step string) {
	m.successors(from, func(e fleetEvent, next fleetWorld) {
		if step == "" && next == to {
			step = m.describe(e, from, next)
		}
	})
	return step
}

// describe formats an event for a trace, with the run if that has changed.
func (m *fleetModel) describe(e fleetEvent, from, to fleetWorld) string {
	s := e.what
	if e.who >= 0 {
		s = memberName(e.who) + " " + s
	}
	if e.by == byTimeout {
		s += " (a time is up)"
	}
	if from.run == to.run {
		return s
	}

	r := m.run(&to)
	s += fmt.Sprintf(" -> %s %s %s", r.ID, r.Status, r.Reason)
	for _, t := range r.Turns {
		s += fmt.Sprintf(", %s %s", t.Member, t.State)
		if t.Waiting != nil {
			s += " (" + t.Waiting.Reason + ")"
		}
	}

	if len(r.Fleet.CatchingUp) > 0 {
		s += fmt.Sprint(", slots ", r.Fleet.CatchingUp)
	}
	if r.Waiting != nil {
		s += ", waits: " + r.Waiting.Message
	}
	return s
}
