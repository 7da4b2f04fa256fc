package decide

import (
	"slices"
	"strings"
)

// A stateGraph holds the worlds that a breadth-first search has reached, and the edges between them. The searches of
// restarts and drains use it. Those of runs are much larger, and pack their worlds into bytes: see reached.
type stateGraph[W comparable] struct {
	worlds []W
	index  map[W]int
	into   [][]graphEdge // by world; the first edge is on a shortest path from the start
	events []string      // by world, the event of that first edge

	// broken is the first invariant that was broken, with the events that lead there, or "".
	broken string
}

// A graphEdge is a transition into a world.
type graphEdge struct {
	from int32
	by   class
}

// A visitor receives an event, its cause, the resulting world, and the invariant that the event breaks, or "".
type visitor[W any] func(event string, by class, to W, broken string)

// exploreFrom returns the worlds that are reachable from start. It stops at the first broken invariant. successors must
// call its visitor for each event that is possible in a world.
func exploreFrom[W comparable](start W, successors func(W, visitor[W])) *stateGraph[W] {
	g := &stateGraph[W]{index: map[W]int{}}
	g.add(start, "")

	for from := 0; from < len(g.worlds) && g.broken == ""; from++ {
		successors(g.worlds[from], func(event string, by class, w W, broken string) {
			if broken != "" && g.broken == "" {
				g.broken = broken + g.trace(from) + "\n" + event
			}

			if to := g.add(w, event); to != from {
				g.into[to] = append(g.into[to], graphEdge{from: int32(from), by: by})
			}
		})
	}
	return g
}

// add returns the number of the world w, which event has produced.
func (g *stateGraph[W]) add(w W, event string) int {
	if i, known := g.index[w]; known {
		return i
	}

	g.index[w] = len(g.worlds)
	g.worlds = append(g.worlds, w)
	g.into = append(g.into, nil)
	g.events = append(g.events, event)
	return len(g.worlds) - 1
}

// trace returns the events that lead to world i, each after a line break.
func (g *stateGraph[W]) trace(i int) string {
	var lines []string
	for ; i > 0; i = int(g.into[i][0].from) {
		lines = append(lines, "\n"+g.events[i])
	}

	slices.Reverse(lines)
	return strings.Join(lines, "")
}

// requireReachable checks that every world has a path to a goal, over edges of the classes up to last. If not, it
// records the liveness property name as broken. It does nothing after a violation, since the graph is then incomplete.
func (g *stateGraph[W]) requireReachable(name string, isGoal func(W) bool, last class) {
	if g.broken != "" {
		return
	}

	canReach := make([]bool, len(g.worlds))
	var queue []int32
	for i, w := range g.worlds {
		if isGoal(w) {
			canReach[i] = true
			queue = append(queue, int32(i))
		}
	}

	for ; len(queue) > 0; queue = queue[1:] {
		for _, e := range g.into[queue[0]] {
			if e.by <= last && !canReach[e.from] {
				canReach[e.from] = true
				queue = append(queue, e.from)
			}
		}
	}

	if stuck := slices.Index(canReach, false); stuck >= 0 {
		g.broken = name + g.trace(stuck)
	}
}
