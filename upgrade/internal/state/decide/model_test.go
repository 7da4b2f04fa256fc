package decide

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
)

// The model check explores, breadth first, every order of events among the members of a small cluster, its environment
// and its operators, using the real Next. It has all four kinds of turn: those of upgrades, rollbacks, rolling restarts
// and drains.
//
// A member loads a view, and later carries out the step that Next returned for
// it. A write succeeds only if the run is unchanged since the load. The other effects of actions (packages upgrade and
// turn) are modeled here, split wherever a crash in between matters.
//
// There is no clock: a lease, a budget or MinHealthy may expire at any moment. The model omits texts, the transcript,
// counters, the archive, a local rollback within a turn, a record that only some members reach, and members that
// wrongly appear to be down. The simulation covers those.
//
// The invariants (1 to 31) and liveness properties (L1 to L4) of runs:
//
//	1   the library takes down at most MaxUnavailable members
//	2   a restart is permitted only if a quorum is healthy without the member
//	3   no member restarts as the leader, unless it is standalone or leadership is fixed
//	4   a process changes files, or exits, only in a turn that it holds
//	5   the installed binary is always complete
//	6   the leader gets its turn when all others are done
//	7   an accepted member runs the target
//	8   a run finishes only when all members of its plan run the target, which in a rollback is the old binary; a
//	    rollback begins only if there is something to undo
//	9   nothing is permitted once a run has ended
//	11  turns make only the allowed transitions
//	12  a plan is not replaced while its run is in progress
//	13  a step that changes nothing is not written
//	14  a cancelled run leaves nothing in flight, and reports every member's version correctly
//	15  a manually installed binary is never overwritten; 6, 7, 8 and 14 exempt such a member, because the
//	    installation may have only just happened
//	16  a rollback goes to the last version that ran on all members before the current one
//	17  a binary is confirmed only if it has passed its trial, or a rollback replaces it
//	18  no turn is granted while a member is on trial
//	19  the final line of a run that fails names the members on trial
//	20  no restart is permitted, and no upgrade finishes, once a member has reported its local rollback
//	21  the last old voter never installs a release that cannot lead, unless it escapes from a fatal log entry
//	22  in an upgrade no voter is permitted to restart, and none is accepted, in reliance on a stalled member
//	23  leadership is never transferred to a stalled member
//	24  a release that can lead is not failed as the leader for a single crash, except in its snapshot
//	25  a rolling restart is refused while a run may restart members
//	26  the last old voter never installs a release that crashes in its snapshot, or, unless an operator has resumed
//	    the run, one that cannot persist a snapshot
//	27  at most one member takes the snapshot; when it is chosen, it is a follower that the quorum can spare
//	28  leadership is not transferred for the leader's trial once it has returned twice
//	29  no automatic rollback is queued once Run.NoRollback is recorded
//	30  leadership is not transferred for the leader's trial once a leader has reported an alarm, until an operator
//	    resumes the run; no alarm is raised if nothing has failed
//	31  a follower that has crashed in its snapshot rolls back first
//	L1  an end can always be reached, by the members alone
//	L2  without a cancel, and if all are healthy, "finished" can be reached without a timeout; a stalled
//	    member does not change that for a rollback
//	L3  a quorum with a working leader can always be reached, by the members alone and without a timeout
//	L4  with a release that cannot lead, or after a crash in the snapshot, so can a finished rollback with all
//	    members on the old binary; for a release that cannot lead, a held run counts too
//
// model_roles_test.go has the releases that fail in one role, the watch and the leader's trial.
// model_wait_test.go has the snapshot trial, a leader that yields, and the escape from a fatal log entry.
// model_maintenance_test.go has rolling restarts and drains, and model_maintenance_check_test.go their invariants.
// model_prompt_test.go has the searches that leave out delays.
//
// The larger searches run with -upgrade.model=large. The upgrades of fleets have a search of their own:
// see model_fleet_test.go.

// An event is a transition between two worlds.
type event struct {
	kind string
	who  int
	aux  uint32 // loads, acts: the pend
	to   string
	by   class
	bad  string // the invariant that it breaks, by number, and how
}

// A class is the cause of an event.
type class uint32

const (
	byProtocol class = iota // the members' own steps
	byTimeout               // the members' steps after a timeout
	byMachine               // a machine starts its server
	byOthers                // failures, and operators
)

// reached holds the worlds that were reached, in the order of a breadth-first
// search, and the edges between them.
type reached struct {
	n      int      // members
	size   int      // bytes of a world
	worlds [][]byte // in pieces
	parent []uint32
	index  []uint32 // open addressing: number of a world plus one
	seed   maphash.Seed

	first []uint32 // of the edges of a world
	edges []uint32 // number of a world, class in the upper bits
}

const edgeBits, pieceBits = 30, 14

func newReached(n int) *reached {
	return &reached{n: n, size: worldSize(n), index: make([]uint32, 1<<16), seed: maphash.MakeSeed()}
}

func (r *reached) len() int { return len(r.parent) }

func (r *reached) at(i int) []byte {
	k := i & (1<<pieceBits - 1) * r.size
	return r.worlds[i>>pieceBits][k : k+r.size]
}

// add returns the number of the world w, and whether it is new.
func (r *reached) add(w []byte, parent int) (int, bool) {
	if 2*r.len() >= len(r.index) {
		r.grow()
	}

	mask := uint64(len(r.index) - 1)
	slot := maphash.Bytes(r.seed, w) & mask
	for ; r.index[slot] != 0; slot = (slot + 1) & mask {
		if i := int(r.index[slot] - 1); bytes.Equal(r.at(i), w) {
			return i, false
		}
	}

	if r.len()>>pieceBits == len(r.worlds) { // the last piece is full
		r.worlds = append(r.worlds, make([]byte, 0, r.size<<pieceBits))
	}
	last := &r.worlds[len(r.worlds)-1]
	*last = append(*last, w...)
	r.parent = append(r.parent, uint32(parent))
	r.index[slot] = uint32(r.len())
	return r.len() - 1, true
}

// edgesFrom returns the edges that leave world i.
func (r *reached) edgesFrom(i int) []uint32 { return r.edges[r.first[i]:r.first[i+1]] }

// packEdge returns the edge into the world to, as reached.edges holds it.
func packEdge(to uint32, by class) uint32 { return to | uint32(by)<<edgeBits }

func edgeTarget(edge uint32) int { return int(edge & (1<<edgeBits - 1)) }

func edgeClass(edge uint32) class { return class(edge >> edgeBits) }

// grow doubles the index.
func (r *reached) grow() {
	r.index = make([]uint32, 2*len(r.index))
	mask := uint64(len(r.index) - 1)
	for i := range r.len() {
		h := maphash.Bytes(r.seed, r.at(i)) & mask
		for r.index[h] != 0 {
			h = (h + 1) & mask
		}
		r.index[h] = uint32(i + 1)
	}
}

// A verdict is what a search found.
type verdict struct {
	states, edges int
	broken        string   // the first invariant that was broken
	trace         []string // the shortest path to the violation
	stuck         int      // L1: worlds from which no end of the run can be reached
	unfinished    int      // L2: working ones that cannot finish without a timeout
	leaderless    int      // L3: worlds from which no working leader can be reached
	notUndone     int      // L4: worlds from which no complete rollback can be reached
	unserved      int      // L5 to L7: worlds from which maintenance cannot end
	unquiet       int      // final states in which cleanup is left undone
	ways          map[string][]string
	full          bool // gave up: more states than the limit
}

// explore searches everything that m can reach, up to limit states. Liveness is
// judged if live is set; that takes memory for the edges.
func explore(m *model, limit int, live bool) verdict {
	graph := newReached(m.n)
	buf := make([]byte, graph.size)
	start := m.start()
	start.encode(buf, m.n)
	graph.add(buf, 0)

	v := verdict{ways: map[string][]string{}}
	var w world
	for from := 0; from < graph.len() && v.broken == ""; from++ {
		if graph.len() > limit {
			v.full = true
			break
		}

		w.decode(graph.at(from), m.n)
		graph.first = append(graph.first, uint32(len(graph.edges)))
		m.successors(w, func(e event, next *world) {
			v.edges++
			next.encode(buf, m.n)
			to, isNew := graph.add(buf, from)
			if live {
				graph.edges = append(graph.edges, packEdge(uint32(to), e.by))
			}

			// Some invariants are about the event, and others about the world, which needs checking only once.
			bad := e.bad
			if isNew && !m.counts(bad) {
				bad = m.breaks(next)
			}
			if v.broken == "" && m.counts(bad) {
				v.broken = bad
				v.trace = append(m.traceTo(graph, from), m.describe(e))
			}
		})
	}
	v.states = graph.len()

	// Invariant 25 depends only on the run, so it is checked once for each run that has occurred.
	for i := 0; i < len(m.runs.all) && v.broken == "" && m.only == ""; i++ {
		v.broken = restartBeside(&m.runs.all[i])
	}

	if live && v.broken == "" && !v.full {
		graph.first = append(graph.first, uint32(len(graph.edges)))
		m.liveness(graph, &v)
	}
	return v
}

// traceTo returns the events that lead to world i.
func (m *model) traceTo(r *reached, i int) []string {
	var steps []string
	buf := make([]byte, r.size)

	// The graph stores no events, so each is found again among the successors of the parent.
	for ; i != 0; i = int(r.parent[i]) {
		var parent world
		parent.decode(r.at(int(r.parent[i])), m.n)

		found := false
		m.successors(parent, func(e event, next *world) {
			next.encode(buf, m.n)
			if !found && bytes.Equal(buf, r.at(i)) {
				found = true
				steps = append(steps, m.describe(e))
			}
		})
	}

	slices.Reverse(steps)
	return steps
}

// canReach returns, for each world, whether one of goal can be reached from it
// over edges of the given classes.
func (r *reached) canReach(goal []bool, classes ...class) []bool {
	var allowed [byOthers + 1]bool
	for _, c := range classes {
		allowed[c] = true
	}

	can := slices.Clone(goal)
	leadsToGoal := func(edge uint32) bool { return allowed[edgeClass(edge)] && can[edgeTarget(edge)] }

	for changed := true; changed; {
		changed = false
		for i := r.len() - 1; i >= 0; i-- {
			if !can[i] && slices.ContainsFunc(r.edgesFrom(i), leadsToGoal) {
				can[i] = true
				changed = true
			}
		}
	}
	return can
}

// liveness checks L1 to L7, and that after a run every member eventually cleans up and finishes its trial.
func (m *model) liveness(r *reached, v *verdict) {
	kinds := make([]liveKind, r.len())
	var w world
	for i := range kinds {
		w.decode(r.at(i), m.n)
		kinds[i] = m.kind(&w)
	}

	canReach := func(isGoal func(liveKind) bool, classes ...class) []bool {
		goal := make([]bool, len(kinds))
		for i, kind := range kinds {
			goal[i] = isGoal(kind)
		}
		return r.canReach(goal, classes...)
	}
	canEnd := canReach(func(k liveKind) bool { return k.ended }, byProtocol, byMachine, byTimeout)
	canFinish := canReach(func(k liveKind) bool { return k.finished }, byProtocol, byMachine)
	canLead := canReach(func(k liveKind) bool { return k.led }, byProtocol, byMachine)
	canUndo := canReach(func(k liveKind) bool { return k.undone }, byProtocol, byMachine)

	// Only the first violation of each property gets a trace.
	violates := func(property string, i int, count *int) {
		*count++
		if _, known := v.ways[property]; !known {
			v.ways[property] = m.traceTo(r, i)
		}
	}
	byMembers := func(edge uint32) bool { return edgeClass(edge) != byOthers }

	for i, kind := range kinds {
		if !kind.paused && !canEnd[i] {
			violates("L1", i, &v.stuck)
		}
		if kind.mustFinish && !canFinish[i] {
			violates("L2", i, &v.unfinished)
		}
		if !canLead[i] {
			violates("L3", i, &v.leaderless)
		}
		if kind.mustUndo && !canUndo[i] {
			violates("L4", i, &v.notUndone)
		}
		if kind.ended && kind.untidy && !slices.ContainsFunc(r.edgesFrom(i), byMembers) {
			violates("unquiet", i, &v.unquiet)
		}
	}
	if !m.maintains() {
		return
	}

	restartEnded := func(k liveKind) bool { return !k.restarting }
	canRestart := canReach(restartEnded, byProtocol, byMachine)
	canEndRestart := canReach(restartEnded, byProtocol, byMachine, byTimeout)
	canSettle := canReach(func(k liveKind) bool { return k.settled }, byProtocol, byTimeout)
	canResign := canReach(func(k liveKind) bool { return k.leaderServes }, byProtocol)

	for i, kind := range kinds {
		if !canEndRestart[i] || !kind.restartAtFault && !canRestart[i] {
			violates("L5", i, &v.unserved)
		}
		if !canSettle[i] && !m.patient {
			violates("L6", i, &v.unserved)
		}
		if !canResign[i] {
			violates("L7", i, &v.unserved)
		}
	}
}

// A liveKind classifies a world for the liveness checks.
type liveKind struct {
	ended  bool // the goal of L1
	paused bool // L1 does not apply

	finished   bool // the goal of L2
	mustFinish bool // L2 applies

	led bool // the goal of L3

	undone   bool // the goal of L4
	mustUndo bool // L4 applies

	untidy bool // a member has yet to clean up, or is on trial

	restarting     bool // the goal of L5 is not reached
	restartAtFault bool // L5 may need a timeout
	settled        bool // the goal of L6
	leaderServes   bool // the goal of L7
}

func (v verdict) String() string {
	s := fmt.Sprintf("%d states, %d steps", v.states, v.edges)
	if v.full {
		s += ", gave up"
	}
	if v.broken != "" {
		s += "\nbroken: " + v.broken + "\n  " + strings.Join(v.trace, "\n  ")
	}
	if v.stuck+v.unfinished+v.unquiet+v.leaderless+v.notUndone+v.unserved > 0 {
		s += fmt.Sprintf("; stuck %d, cannot finish %d, not cleaned up %d", v.stuck, v.unfinished, v.unquiet)
		s += fmt.Sprintf(", without a leader %d, not rolled back %d", v.leaderless, v.notUndone)
		s += fmt.Sprintf(", in maintenance for ever %d", v.unserved)
		for name, way := range v.ways {
			s += "\n" + name + ":\n  " + strings.Join(way, "\n  ")
		}
	}
	return s
}
