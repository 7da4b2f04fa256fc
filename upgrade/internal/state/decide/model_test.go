package decide

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"strings"
)

// The model check explores, breadth first, every order of events among the members of a small cluster, its environment
// and its operators, using the real Next. A member loads a view, and later carries out the step that Next returned for
// it. A write succeeds only if the run is unchanged since the load. The other effects of actions (packages upgrade and
// turn) are modeled here, split wherever a crash in between matters.
//
// There is no clock: a lease, a budget or MinHealthy may expire at any moment. The model omits texts, the transcript,
// counters, the archive, a local rollback within a turn, a record that only some members reach, and members that
// wrongly appear to be down. The simulation covers those.
//
// The invariants (1 to 31) and liveness properties (L1 to L4):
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
//	25  a rolling restart is refused while a run may restart members: see model_restart_test.go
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
// model_drain_test.go has the search of drains, also beside upgrades and rollbacks.
//
// The larger searches run with -upgrade.model=large. Fleets have a search of their own: see model_fleet_test.go.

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
	for h := maphash.Bytes(r.seed, w) & mask; ; h = (h + 1) & mask {
		i := r.index[h]
		if i == 0 {
			if r.len()>>pieceBits == len(r.worlds) {
				r.worlds = append(r.worlds, make([]byte, 0, r.size<<pieceBits))
			}
			last := &r.worlds[len(r.worlds)-1]
			*last = append(*last, w...)
			r.parent = append(r.parent, uint32(parent))
			r.index[h] = uint32(r.len())
			return r.len() - 1, true
		}
		if bytes.Equal(r.at(int(i-1)), w) {
			return int(i - 1), false
		}
	}
}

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
	unquiet       int      // final states in which cleanup is left undone
	ways          map[string][]string
	full          bool // gave up: more states than the limit
}

// explore searches everything that m can reach, up to limit states. Liveness is
// judged if live is set; that takes memory for the edges.
func explore(m *model, limit int, live bool) verdict {
	r := newReached(m.n)
	start := m.start()
	buf := make([]byte, r.size)
	start.encode(buf, m.n)
	r.add(buf, 0)
	v := verdict{ways: map[string][]string{}}
	var w world
	for i := 0; i < r.len(); i++ {
		if r.len() > limit {
			v.full = true
			break
		}
		w.decode(r.at(i), m.n)
		r.first = append(r.first, uint32(len(r.edges)))
		bad := ""
		m.successors(w, func(e event, next *world) {
			v.edges++
			next.encode(buf, m.n)
			to, fresh := r.add(buf, i)
			if live {
				r.edges = append(r.edges, uint32(to)|uint32(e.by)<<edgeBits)
			}
			if m.counts(e.bad) && !m.counts(bad) {
				bad = e.bad
				v.trace = append(m.traceTo(r, i), m.describe(e))
			}
			if fresh && !m.counts(bad) {
				if bad = m.breaks(next); m.counts(bad) {
					v.trace = append(m.traceTo(r, i), m.describe(e))
				}
			}
		})
		if m.counts(bad) {
			v.broken = bad
			break
		}
	}
	for i := 0; i < len(m.runs.all) && v.broken == "" && m.variant == ""; i++ {
		v.broken = restartBeside(&m.runs.all[i])
	}
	v.states = r.len()
	if live && v.broken == "" && !v.full {
		r.first = append(r.first, uint32(len(r.edges)))
		m.liveness(r, &v)
	}
	return v
}

// traceTo returns the events that lead to world i.
func (m *model) traceTo(r *reached, i int) []string {
	var steps []string
	buf := make([]byte, r.size)
	for i != 0 {
		p := int(r.parent[i])
		var w world
		w.decode(r.at(p), m.n)
		found := false
		m.successors(w, func(e event, next *world) {
			next.encode(buf, m.n)
			if !found && bytes.Equal(buf, r.at(i)) {
				found = true
				steps = append(steps, m.describe(e))
			}
		})
		i = p
	}
	for a, b := 0, len(steps)-1; a < b; a, b = a+1, b-1 {
		steps[a], steps[b] = steps[b], steps[a]
	}
	return steps
}

// canReach returns, for each world, whether one of goal can be reached from it
// over edges of the classes up to last.
func (r *reached) canReach(goal []bool, last class) []bool {
	can := append([]bool(nil), goal...)
	for again := true; again; {
		again = false
		for i := r.len() - 1; i >= 0; i-- {
			if can[i] {
				continue
			}
			for _, e := range r.edges[r.first[i]:r.first[i+1]] {
				if class(e>>edgeBits) <= last && can[e&(1<<edgeBits-1)] {
					can[i] = true
					again = true
					break
				}
			}
		}
	}
	return can
}

// liveness checks L1 and L2, and that after a run every member eventually cleans up and finishes its trial.
func (m *model) liveness(r *reached, v *verdict) {
	ends := make([]bool, r.len())
	finished := make([]bool, r.len())
	led := make([]bool, r.len())
	undone := make([]bool, r.len())
	kind := make([]liveKind, r.len())
	var w world
	for i := range r.len() {
		w.decode(r.at(i), m.n)
		kind[i] = m.kind(&w)
		ends[i], finished[i] = kind[i].ended, kind[i].finished
		led[i], undone[i] = kind[i].led, kind[i].undone
	}
	canEnd := r.canReach(ends, byTimeout)
	canFinish := r.canReach(finished, byProtocol)
	canLead := r.canReach(led, byProtocol)
	canUndo := r.canReach(undone, byProtocol)
	note := func(name string, i int, count *int) {
		if *count++; *count == 1 {
			v.ways[name] = m.traceTo(r, i)
		}
	}
	for i, k := range kind {
		if !canEnd[i] && !k.paused {
			note("L1", i, &v.stuck)
		}
		if k.mustFinish && !canFinish[i] {
			note("L2", i, &v.unfinished)
		}
		if !canLead[i] {
			note("L3", i, &v.leaderless)
		}
		if k.mustUndo && !canUndo[i] {
			note("L4", i, &v.notUndone)
		}
		standalone := true
		for _, e := range r.edges[r.first[i]:r.first[i+1]] {
			standalone = standalone && class(e>>edgeBits) == byOthers
		}
		if standalone && k.ended && k.untidy {
			note("unquiet", i, &v.unquiet)
		}
	}
}

// A liveKind classifies a world for the liveness checks.
type liveKind struct{ ended, finished, mustFinish, paused, untidy, led, undone, mustUndo bool }

func (v verdict) String() string {
	s := fmt.Sprintf("%d states, %d steps", v.states, v.edges)
	if v.full {
		s += ", gave up"
	}
	if v.broken != "" {
		s += "\nbroken: " + v.broken + "\n  " + strings.Join(v.trace, "\n  ")
	}
	if v.stuck+v.unfinished+v.unquiet+v.leaderless+v.notUndone > 0 {
		s += fmt.Sprintf("; stuck %d, cannot finish %d, not cleaned up %d", v.stuck, v.unfinished, v.unquiet)
		s += fmt.Sprintf(", without a leader %d, not rolled back %d", v.leaderless, v.notUndone)
		for name, way := range v.ways {
			s += "\n" + name + ":\n  " + strings.Join(way, "\n  ")
		}
	}
	return s
}
