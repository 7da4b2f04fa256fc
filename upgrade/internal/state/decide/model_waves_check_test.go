package decide

import (
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// The invariants of the search for waves. They go by the servers and by a tally of their own; from the run they take
// the states of the turns and the number of the wave.
//
//	W1   a wave has at most its size, and begins when the one before has ended
//	W2   the second wave begins only after an accepted canary
//	W3   a member that holds a quorum is granted its turn alone, and does not restart while another one does
//	W4   the leader gets its turn last, and alone
//	W5   at most MaxDown members are down, and MinAvailable serve: at a grant without all that have a turn, at a permission
//	     without all that have one. An older leader may overlook those that are down for another reason
//	W6   no two zones are touched at once
//	W7   past the budget of failures no member gets a turn or a permission, and the run fails once the other turns have ended;
//	     within it the run goes on, without those that have failed. An older leader may end it at once
//	W8   several turns are granted only if the running and the target binary of every participant support waves
//	W9   at rest no member is drained, on trial or left with a bad release, and no run is active unless it is paused
//	W10  no member gets a turn against the wish of the operator, or beyond PauseAfter
//	WL   the members cannot go on writing for ever; an older leader may, while the turns go on
//
// FL holds too: the members can always become idle, so every run ends.

// A tally counts the events of the run in progress.
type tally struct {
	wave, ended uint8 // the current wave, and its accepted or failed turns
	accepted    uint8
	failed      uint8 // members
	spent       bool  // the failure budget is spent
	ofLeader    bool  // this wave was begun for the leader
}

func isOpen(t *tracking.Turn) bool {
	return t != nil && t.State != tracking.Accepted && t.State != tracking.TurnFailed
}

func isPermitted(t *tracking.Turn) bool {
	return t != nil && (t.State == tracking.Restarting || t.State == tracking.Rejoining)
}

// judgeWaves judges the swap of old for r by member i, and keeps the tally.
func (m *fleetModel) judgeWaves(w *fleetWorld, i int, old, r *tracking.Run) string {
	if old.Status != tracking.Working {
		return ""
	}
	if old == r {
		return fmt.Sprintf("WL: %s writes a run that says nothing new", memberName(i))
	}
	released := !m.knows(i, w.m[i], w.m[i].bin)
	var granted, permitted []int
	for k := range m.n {
		was := old.Turn(memberName(k))
		is := r.Turn(memberName(k))
		m.count(w, k, was, r, released)
		switch {
		case was == nil && is != nil:
			granted = append(granted, k)
		case isPermitted(is) && !isPermitted(was) && is.State == tracking.Restarting:
			permitted = append(permitted, k)
		}
	}
	switch {
	case r.Status != tracking.Working:
		defer func() { w.tally = tally{} }()
		return m.judgeWavesEnd(w, old, r, released)
	case len(granted)+len(permitted) == 0:
		return ""
	case w.tally.spent && (!released || len(granted) > 0):
		return fmt.Sprintf("W7: %v get a turn and %v a permission, past the budget", granted, permitted)
	}
	bad := []string{m.judgeDown(w, r, len(granted) > 0, released), m.judgeZones(w, r, released)}
	if len(granted) > 0 && !released {
		bad = append(bad, m.judgeWave(w, r, granted), m.judgeConcurrency(w, r, granted))
	}
	return m.first(bad...)
}

// first returns the first of the invariants that are broken, and are looked at.
func (m *fleetModel) first(all ...string) string {
	for _, bad := range all {
		if bad != "" && (m.only == "" || strings.HasPrefix(bad, m.only+":")) {
			return bad
		}
	}
	return ""
}

// count notes in the tally how the turn of member k ends with the swap for r, if it does.
func (m *fleetModel) count(w *fleetWorld, k int, was *tracking.Turn, r *tracking.Run, released bool) {
	n := &w.tally
	is := r.Turn(memberName(k))
	tolerated := slices.ContainsFunc(r.Wave.Failed, func(f tracking.Failure) bool { return f.Member == memberName(k) })
	switch {
	case !isOpen(was) || n.failed>>k&1 > 0:
	case is != nil && is.State == tracking.Accepted:
		n.accepted++
		if !released { // an older leader counts no waves
			n.ended++
		}
	case is != nil && is.State == tracking.TurnFailed, tolerated:
		n.failed = n.failed | 1<<k
		n.ended = n.ended + 1
		unknown := m.isCluster() && is != nil && is.Reason != reasons.PutBack // the member might still restart
		n.spent = n.spent || n.wave <= 1 || bits.OnesCount8(n.failed) > m.waves.rollout.MaxFailures || unknown
	}
}

// size returns the size of the wave with the given number.
func (c *waveConfig) size(number uint8) uint8 {
	sizes := strings.Split(c.rollout.Waves, ",")
	n, _ := strconv.Atoi(sizes[min(max(int(number), 1), len(sizes))-1])
	return uint8(max(n, 1))
}

// judgeWave judges how many members are granted their turns.
func (m *fleetModel) judgeWave(w *fleetWorld, r *tracking.Run, granted []int) string {
	n := &w.tally
	open := uint8(0)
	for _, t := range r.Turns {
		open += bit(isOpen(&t), 0)
	}
	if next := uint8(r.Wave.Number); next != n.wave {
		short := n.wave > 0 && n.ended < m.waves.size(n.wave) && granted[0] != int(w.leader) && !n.ofLeader
		switch {
		case next > 1 && n.accepted == 0:
			return "W2: the second wave begins, and nobody was accepted"
		case next != n.wave+1 || int(open) > len(granted) || short:
			return fmt.Sprintf("W1: wave %d begins, and wave %d has not ended", next, n.wave)
		}
		n.wave, n.ended, n.ofLeader = next, 0, granted[0] == int(w.leader)
	}
	switch after := r.Rules.PauseAfter; {
	case n.ended+open > m.waves.size(n.wave):
		return fmt.Sprintf("W1: in wave %d, %d turns have ended and %d are open", n.wave, n.ended, open)
	case r.Wish != tracking.Go, after > 0 && int(n.accepted+open) > after:
		return fmt.Sprintf("W10: %v get a turn; the wish is %q, and the pause is due after %d", granted, r.Wish, after)
	}
	return ""
}

// judgeConcurrency checks which members are granted turns together.
func (m *fleetModel) judgeConcurrency(w *fleetWorld, r *tracking.Run, granted []int) string {
	several, leader, target := len(r.Turns) > 1, slices.Contains(granted, int(w.leader)), targetOf(runNumber(r.ID))
	var bad []string
	for k, p := range w.m[:m.n] {
		name := memberName(k)
		failed := w.tally.failed>>k&1 > 0
		takesPart := p.in && (m.isCluster() || p.at == running && p.report != 0 && !slices.Contains(r.Stalled, name))
		if several && r.Turn(name) != nil && m.holdsQuorum(w, k) {
			bad = append(bad, fmt.Sprintf("W3: %v get a turn, and the voter %s has one of several", granted, name))
		}
		if leader && k != int(w.leader) && (several || takesPart && p.bin != target && !failed) {
			bad = append(bad, fmt.Sprintf("W4: the leader gets its turn, and %s is not done", name))
		}
		if failed && slices.Contains(granted, k) {
			bad = append(bad, fmt.Sprintf("W7: %s has failed, and gets another turn", name))
		}
		if several && takesPart && (!m.knows(k, p, p.bin) || !m.knows(k, p, target)) {
			bad = append(bad, fmt.Sprintf("W8: %v get a turn, and %s does not support waves", granted, name))
		}
	}
	return m.first(bad...)
}

func (m *fleetModel) holdsQuorum(w *fleetWorld, k int) bool {
	return m.isCluster() && m.min == 0 && m.votes(w, k)
}

// judgeDown judges how many would be out of service after a grant, or after a permission.
func (m *fleetModel) judgeDown(w *fleetWorld, r *tracking.Run, grant, released bool) string {
	down := 0
	serving := 0
	for k, p := range w.m[:m.n] {
		switch t := r.Turn(memberName(k)); {
		case !p.in:
		case isPermitted(t), grant && isOpen(t), !released && !p.serving() && !(p.at == running && t != nil && t.State == tracking.Accepted):
			down++
		case m.votes(w, k):
			serving++
		}
	}
	if most, err := strconv.Atoi(m.waves.rollout.MaxDown); err == nil && down > most || serving < m.min {
		return fmt.Sprintf("W5: %d members would be down, and %d would serve", down, serving)
	}
	return ""
}

// judgeZones checks the zones at a grant or a permission. A member that reports being on trial may restart without a
// turn.
func (m *fleetModel) judgeZones(w *fleetWorld, r *tracking.Run, released bool) string {
	for k, p := range w.m[:m.n] {
		touched := r.Turn(memberName(k)) != nil || p.at == running && m.reports.all[p.report].trial && !released
		if own := m.zone(memberIndex(r.Turns[0].Member)); m.waves.rollout.ByZone && touched && m.zone(k) != own {
			return fmt.Sprintf("W6: the zones %s and %s are touched", own, m.zone(k))
		}
	}
	return ""
}

func (m *fleetModel) judgeWavesLeave(w *fleetWorld, i int) string {
	for k, p := range w.m[:m.n] {
		if p.at == restarting && p.byTurn && m.holdsQuorum(w, i) && m.holdsQuorum(w, k) {
			return fmt.Sprintf("W3: %s restarts while %s does, and both have a vote", memberName(i), memberName(k))
		}
	}
	if w.tally.failed>>i&1 > 0 {
		return fmt.Sprintf("W7: %s has failed, and restarts again", memberName(i))
	}
	return ""
}

func (m *fleetModel) judgeWavesEnd(w *fleetWorld, old, r *tracking.Run, released bool) string {
	for k, p := range w.m[:m.n] {
		name := memberName(k)
		switch waitedFor := p.at == running || p.at == restarting; {
		case r.Status == tracking.Failed && !released && waitedFor && old.Wish != tracking.Cancel && isPermitted(old.Turn(name)):
			return fmt.Sprintf("W7: the run fails, and the turn of %s has not ended", name)
		case r.Status == tracking.Finished && (w.tally.spent || isOpen(old.Turn(name))):
			return fmt.Sprintf("W7: the run finishes past its budget, or in the turn of %s", name)
		case r.Status == tracking.Finished && m.isCluster() && p.in && p.bin != targetOf(runNumber(r.ID)) && w.tally.failed>>k&1 == 0:
			return fmt.Sprintf("W9: the run finishes without %s", name)
		}
	}
	if r.Reason == reasons.PutBack && !released && !w.tally.spent {
		return "W7: the run fails within its budget"
	}
	return ""
}

func (m *fleetModel) judgeWavesRest(w *fleetWorld) string {
	if r := m.run(w); w.leader >= 0 && (r.Status == tracking.Working && r.Wish != tracking.Pause || r.GoesBack()) {
		return "W9: the run has not ended, and nothing happens any more"
	}
	for i, p := range w.m[:m.n] {
		if w.leader >= 0 && p.at == running && (p.trial || p.drained || p.unready) {
			return fmt.Sprintf("W9: %s stays drained, on trial or with a bad release", memberName(i))
		}
	}
	return ""
}

// findCycle returns a cycle of worlds that the members can repeat without any timeout, or nil if there is none.
func (r *reached) findCycle() (worlds []int) {
	ends := make([]bool, r.len())
	onward := func(i int) int {
		for _, e := range r.edges[r.first[i]:r.first[i+1]] {
			if to := int(e & (1<<edgeBits - 1)); class(e>>edgeBits) == byProtocol && !ends[to] {
				return to
			}
		}
		return -1
	}
	for again := true; again; {
		again = false
		for i := r.len() - 1; i >= 0; i-- {
			if !ends[i] && onward(i) < 0 {
				ends[i] = true
				again = true
			}
		}
	}
	for i := slices.Index(ends, false); i >= 0; i = onward(i) {
		if first := slices.Index(worlds, i); first >= 0 {
			return append(worlds[first:], i)
		}
		worlds = append(worlds, i)
	}
	return nil
}
