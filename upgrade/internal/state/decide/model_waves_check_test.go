package decide

import (
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// The invariants of the search for waves. They go by the servers and by a tally of their own; from the run they take
// the states of the turns and the number of the wave.
//
//	W1   a wave has at most its size, and begins when the one before has ended
//	W2   the second wave begins only after an accepted canary
//	W3   a member that holds a quorum is granted its turn alone, and does not restart while another one does
//	W4   the leader gets its turn last, and alone
//	W5   at most MaxDown members are down, and MinAvailable serve: at a grant without all that have a turn, at a
//	     permission without all that have one
//	W6   no two zones are touched at once
//	W7   past the budget of failures no member gets a turn or a permission, and the run fails once the other turns
//	     have ended; within it the run goes on, without those that have failed
//	W9   at rest no member is drained, on trial or left with a bad release, and no run is active unless it is paused
//	W10  no member gets a turn against the wish of the operator, or beyond PauseAfter
//	WL   the members cannot go on writing for ever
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
func (m *fleetModel) judgeWaves(w *fleetWorld, i int, old, r *runstate.Run) string {
	if old.Status != tracking.Working {
		return ""
	}
	if old == r {
		return fmt.Sprintf("WL: %s writes a run that says nothing new", memberName(i))
	}

	var granted, permitted []int
	for k := range m.n {
		was := old.Turn(memberName(k))
		is := r.Turn(memberName(k))
		m.count(w, k, was, r)

		switch {
		case is == nil:
			continue
		case was == nil:
			granted = append(granted, k)
		case is.State == tracking.Restarting && !isPermitted(was):
			permitted = append(permitted, k)
		}
	}

	if r.Status != tracking.Working {
		bad := m.judgeWavesEnd(w, old, r)
		w.tally = tally{}
		return bad
	}
	if len(granted)+len(permitted) == 0 {
		return ""
	}

	grants := len(granted) > 0
	if w.tally.spent {
		return fmt.Sprintf("W7: %v get a turn and %v a permission, past the budget", granted, permitted)
	}

	bad := []string{m.judgeDown(w, r, grants), m.judgeZones(w, r)}
	if grants {
		bad = append(bad, m.judgeWave(w, r, granted), m.judgeConcurrency(w, r, granted))
	}
	return m.first(bad...)
}

// first returns the first of the invariants that are broken, and are looked at.
func (m *fleetModel) first(all ...string) string {
	for _, bad := range all {
		if m.counts(bad) {
			return bad
		}
	}
	return ""
}

// count notes in the tally how the turn of member k ends with the swap for r, if it does.
func (m *fleetModel) count(w *fleetWorld, k int, was *tracking.Turn, r *runstate.Run) {
	tally := &w.tally
	if !isOpen(was) || hasBit(tally.failed, k) {
		return
	}

	is := r.Turn(memberName(k))
	if is != nil && is.State == tracking.Accepted {
		tally.accepted++
		tally.ended++
		return
	}

	failed := is != nil && is.State == tracking.TurnFailed
	tolerated := slices.ContainsFunc(r.Wave.Failed, func(f runstate.Failure) bool { return f.Member == memberName(k) })
	if !failed && !tolerated {
		return
	}
	tally.failed |= 1 << k
	tally.ended++

	canary := tally.wave <= 1
	tooMany := bits.OnesCount8(tally.failed) > m.waves.rollout.MaxFailures
	mayStillRestart := m.isCluster() && is != nil && is.Reason != reasons.PutBack
	if canary || tooMany || mayStillRestart {
		tally.spent = true
	}
}

// size returns the size of the wave with the given number.
func (c *waveConfig) size(number uint8) uint8 {
	sizes := strings.Split(c.rollout.Waves, ",")
	wave := min(max(int(number), 1), len(sizes)) // the last size repeats
	n, _ := strconv.Atoi(sizes[wave-1])
	return uint8(max(n, 1))
}

// judgeWave judges how many members are granted their turns.
func (m *fleetModel) judgeWave(w *fleetWorld, r *runstate.Run, granted []int) string {
	tally := &w.tally
	open := uint8(0)
	for _, t := range r.Turns {
		open += bit(isOpen(&t), 0)
	}

	if next := uint8(r.Wave.Number); next != tally.wave {
		if next > 1 && tally.accepted == 0 {
			return "W2: the second wave begins, and nobody was accepted"
		}

		// A wave may end short of its size only before or after the leader's own.
		forLeader := granted[0] == int(w.leader)
		notFull := tally.wave > 0 && tally.ended < m.waves.size(tally.wave)
		cutShort := notFull && !forLeader && !tally.ofLeader
		earlierOpen := int(open) > len(granted)
		if next != tally.wave+1 || earlierOpen || cutShort {
			return fmt.Sprintf("W1: wave %d begins, and wave %d has not ended", next, tally.wave)
		}

		tally.wave = next
		tally.ended = 0
		tally.ofLeader = forLeader
	}

	if tally.ended+open > m.waves.size(tally.wave) {
		return fmt.Sprintf("W1: in wave %d, %d turns have ended and %d are open", tally.wave, tally.ended, open)
	}

	after := r.Rules.PauseAfter
	pastPause := after > 0 && int(tally.accepted+open) > after
	if r.Wish != tracking.Go || pastPause {
		return fmt.Sprintf("W10: %v get a turn; the wish is %q, and the pause is due after %d", granted, r.Wish, after)
	}
	return ""
}

// judgeConcurrency checks which members are granted turns together.
func (m *fleetModel) judgeConcurrency(w *fleetWorld, r *runstate.Run, granted []int) string {
	several := len(r.Turns) > 1
	grantsLeader := slices.Contains(granted, int(w.leader))
	target := targetOf(runNumber(r.ID))

	var bad []string
	for k, p := range w.m[:m.n] {
		name := memberName(k)
		failed := hasBit(w.tally.failed, k)
		takesPart := m.takesPart(w, r, k)

		if several && r.Turn(name) != nil && m.holdsQuorum(w, k) {
			bad = append(bad, fmt.Sprintf("W3: %v get a turn, and the voter %s has one of several", granted, name))
		}

		if grantsLeader && k != int(w.leader) {
			pending := takesPart && p.bin != target && !failed
			if several || pending {
				bad = append(bad, fmt.Sprintf("W4: the leader gets its turn, and %s is not done", name))
			}
		}

		if failed && slices.Contains(granted, k) {
			bad = append(bad, fmt.Sprintf("W7: %s has failed, and gets another turn", name))
		}
	}
	return m.first(bad...)
}

// takesPart reports whether the run r must not skip member k. A cluster skips none of its members.
func (m *fleetModel) takesPart(w *fleetWorld, r *runstate.Run, k int) bool {
	p := &w.m[k]
	if !p.in {
		return false
	}
	if m.isCluster() {
		return true
	}
	return p.at == running && p.report != 0 && !slices.Contains(r.Stalled, memberName(k))
}

// holdsQuorum reports whether member k is a voter in a cluster that needs a quorum.
func (m *fleetModel) holdsQuorum(w *fleetWorld, k int) bool {
	return m.isCluster() && m.min == 0 && m.votes(w, k)
}

// judgeDown judges how many would be out of service after a grant, or after a permission.
func (m *fleetModel) judgeDown(w *fleetWorld, r *runstate.Run, grant bool) string {
	down := 0
	serving := 0
	for k, p := range w.m[:m.n] {
		if !p.in {
			continue
		}

		turn := r.Turn(memberName(k))
		downForTurn := isPermitted(turn)
		if grant {
			downForTurn = isOpen(turn)
		}

		// An accepted member serves, even before it has learned of that.
		accepted := p.at == running && turn != nil && turn.State == tracking.Accepted
		downOtherwise := !p.serving() && !accepted

		if downForTurn || downOtherwise {
			down++
		} else if m.votes(w, k) {
			serving++
		}
	}

	maxDown, err := strconv.Atoi(m.waves.rollout.MaxDown)
	tooManyDown := err == nil && down > maxDown
	if tooManyDown || serving < m.min {
		return fmt.Sprintf("W5: %d members would be down, and %d would serve", down, serving)
	}
	return ""
}

// judgeZones checks the zones at a grant or a permission.
func (m *fleetModel) judgeZones(w *fleetWorld, r *runstate.Run) string {
	if !m.waves.rollout.ByZone {
		return ""
	}

	current := m.zone(memberIndex(r.Turns[0].Member))
	for k, p := range w.m[:m.n] {
		// A member that reports being on trial may restart without a turn.
		onTrial := p.at == running && m.reports.all[p.report].trial
		touched := onTrial || r.Turn(memberName(k)) != nil
		if touched && m.zone(k) != current {
			return fmt.Sprintf("W6: the zones %s and %s are touched", current, m.zone(k))
		}
	}
	return ""
}

// judgeWavesLeave judges the restart of member i in its turn.
func (m *fleetModel) judgeWavesLeave(w *fleetWorld, i int) string {
	for k, p := range w.m[:m.n] {
		downForTurn := p.at == restarting && p.byTurn
		if downForTurn && m.holdsQuorum(w, i) && m.holdsQuorum(w, k) {
			return fmt.Sprintf("W3: %s restarts while %s does, and both have a vote", memberName(i), memberName(k))
		}
	}

	if hasBit(w.tally.failed, i) {
		return fmt.Sprintf("W7: %s has failed, and restarts again", memberName(i))
	}
	return ""
}

// judgeWavesEnd judges the write of r, which ends the working run old.
func (m *fleetModel) judgeWavesEnd(w *fleetWorld, old, r *runstate.Run) string {
	mustAwaitTurns := r.Status == tracking.Failed && old.Wish != tracking.Cancel

	for k, p := range w.m[:m.n] {
		name := memberName(k)
		alive := p.at == running || p.at == restarting
		if mustAwaitTurns && alive && isPermitted(old.Turn(name)) {
			return fmt.Sprintf("W7: the run fails, and the turn of %s has not ended", name)
		}

		if r.Status != tracking.Finished {
			continue
		}
		if w.tally.spent || isOpen(old.Turn(name)) {
			return fmt.Sprintf("W7: the run finishes past its budget, or in the turn of %s", name)
		}
		pending := p.in && p.bin != targetOf(runNumber(r.ID)) && !hasBit(w.tally.failed, k)
		if pending && m.isCluster() {
			return fmt.Sprintf("W9: the run finishes without %s", name)
		}
	}

	if r.Reason == reasons.PutBack && !w.tally.spent {
		return "W7: the run fails within its budget"
	}
	return ""
}

// judgeWavesRest judges by W9 a world in which nothing happens any more. Without a leader, nothing has to.
func (m *fleetModel) judgeWavesRest(w *fleetWorld) string {
	if w.leader < 0 {
		return ""
	}

	r := m.run(w)
	active := r.Status == tracking.Working && r.Wish != tracking.Pause
	if active || r.GoesBack() {
		return "W9: the run has not ended, and nothing happens any more"
	}

	for i, p := range w.m[:m.n] {
		unsettled := p.trial || p.drained || p.unready
		if p.at == running && unsettled {
			return fmt.Sprintf("W9: %s stays drained, on trial or with a bad release", memberName(i))
		}
	}
	return ""
}

// findCycle returns a cycle of worlds that the members can repeat without any timeout, or nil if there is none.
func (r *reached) findCycle() (worlds []int) {
	// onward returns a successor of world i that is not known to come to an end, or -1.
	ends := make([]bool, r.len())
	onward := func(i int) int {
		for _, edge := range r.edgesFrom(i) {
			if to := edgeTarget(edge); edgeClass(edge) == byProtocol && !ends[to] {
				return to
			}
		}
		return -1
	}

	// A world comes to an end if all its successors do.
	for again := true; again; {
		again = false
		for i := r.len() - 1; i >= 0; i-- {
			if !ends[i] && onward(i) < 0 {
				ends[i] = true
				again = true
			}
		}
	}

	// Any path through the remaining worlds runs into a cycle.
	for i := slices.Index(ends, false); i >= 0; i = onward(i) {
		if first := slices.Index(worlds, i); first >= 0 {
			return append(worlds[first:], i)
		}
		worlds = append(worlds, i)
	}
	return nil
}
