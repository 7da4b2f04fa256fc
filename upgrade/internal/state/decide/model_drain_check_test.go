package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// This file has the invariants of the search of drains. They count the members that are up from the world, and never
// use the gates.

// drainInvariants lists the safety properties. Each function returns how a move breaks its invariant, or "".
var drainInvariants = []struct {
	name  string
	check func(*drainSearch, *drainMove) string
}{
	{name: "D1", check: (*drainSearch).checkYes},
	{name: "D2", check: (*drainSearch).checkAvailability},
	{name: "D3", check: (*drainSearch).checkReservationEnd},
	{name: "D4", check: (*drainSearch).checkReservationStart},
	{name: "D5", check: (*drainSearch).checkExclusion},
	{name: "D6", check: (*drainSearch).checkRunBesideHolder},
	{name: "D7", check: (*drainSearch).checkBlockedRollback},
	{name: "D8", check: (*drainSearch).checkEviction},
	{name: "D9", check: (*drainSearch).checkOtherFields},
	{name: "D10", check: (*drainSearch).checkSuccessor},
}

// judge returns the first invariant that m breaks, or "". It also notes the milestones that m reaches.
func (s *drainSearch) judge(m *drainMove) string {
	s.noteMilestones(m)

	for _, invariant := range drainInvariants {
		if !s.checks(invariant.name) {
			continue
		}
		if how := invariant.check(s, m); how != "" {
			return invariant.name + ": " + how
		}
	}
	return ""
}

// checks reports whether the search looks at the invariant or liveness property name.
func (s *drainSearch) checks(name string) bool { return s.only == "" || s.only == name }

func (s *drainSearch) checkYes(m *drainMove) string {
	i := m.call.subject
	switch {
	case !m.yes:
		return ""
	case m.to.members[i].drainedFor != recordedRestart:
		return "a caller is told yes while its member is not drained"
	case m.to.holder() != i:
		return "a caller is told yes without the reservation"
	case !s.canSpare(m.to, i):
		return "a caller is told yes while the others cannot spare its member"
	}
	return ""
}

func (s *drainSearch) checkAvailability(m *drainMove) string {
	leaving := 0
	for i := range s.members {
		if !m.to.mayLeave(i) {
			continue
		}

		leaving++
		if !m.from.mayLeave(i) && !s.canSpare(m.to, i) {
			return "a member is permitted to stop while the others cannot spare it"
		}
	}

	if leaving > max(s.members-s.needed(), 1) {
		return "too many members may stop or are restarting"
	}
	return ""
}

func (s *drainSearch) checkReservationEnd(m *drainMove) string {
	holder := m.from.holder()
	if holder == nobody || m.cancelsReservation() {
		return ""
	}

	wasAccepted := m.from.restartTurn(holder).State == tracking.Accepted
	if m.to.holder() != holder {
		if !wasAccepted || !m.from.hasNewProcess(holder) {
			return "a reservation ends without a healthy new process or a cancellation"
		}
		return ""
	}

	isAccepted := m.to.restartTurn(holder).State == tracking.Accepted
	if isAccepted && !wasAccepted && !m.from.members[holder].confirmed {
		return "the holder is accepted before a new process has stayed ready"
	}
	return ""
}

func (s *drainSearch) checkReservationStart(m *drainMove) string {
	for i := range s.members {
		reserved := m.to.holder() == i && m.from.holder() != i
		permitted := m.from.draining() && Permitted(m.to.restartTurn(i)) && !Permitted(m.from.restartTurn(i))
		requested := m.yes && m.call.subject == i
		if (reserved || permitted) && !requested {
			return "a drained member may stop although its caller was not told yes"
		}
	}
	return ""
}

func (s *drainSearch) checkExclusion(m *drainMove) string {
	switch {
	case m.call.kind == callDrain && (m.begins || m.yes) && m.from.running():
		return "a drain begins or succeeds during a run"
	case !m.begins || !m.from.record.run.Restart.InProgress():
		return ""
	case m.call.kind == callRollback && m.from.holder() != nobody:
		return ""
	}
	return "a run, a restart or a drain begins beside a drain or restart"
}

func (s *drainSearch) checkRunBesideHolder(m *drainMove) string {
	// The callers know the holder even if the rollback has dropped the reservation from the record.
	holder := m.to.holder()
	if holder == nobody {
		holder = slices.Index(m.to.callers[:], callerMayStop)
	}

	switch {
	case holder == nobody:
		return ""
	case m.to.runTurn(holder) != nil:
		return "the holder has a turn in a rollback"
	case m.do == ActTransferLeadership && m.successor == holder:
		return "leadership is transferred to the holder"
	}

	for i := range s.members {
		was := m.from.runTurn(i)
		is := m.to.runTurn(i)
		if is == nil {
			continue
		}

		granted := was == nil
		permitted := !granted && was.State != tracking.Restarting && is.State == tracking.Restarting
		if (granted || permitted) && !s.canSpare(m.to, i) {
			return "a gate of a rollback counts the holder as up"
		}
	}
	return ""
}

func (s *drainSearch) checkBlockedRollback(m *drainMove) string {
	if m.call.kind == callDrain && m.begins && m.from.rollbackWaits {
		return "a drain begins before a rollback is repeated"
	}

	holder := m.from.holder()
	if holder == nobody || m.from.members[holder].evicted {
		return ""
	}

	onlyCause := s.othersUp(m.from, holder) == s.members-1
	namesHolder := m.blockedByHolder() && m.refusal.Member == memberName(holder)
	if m.call.kind == callRollback && m.refusal != nil && onlyCause && !namesHolder {
		return "a rollback is refused without naming the holder"
	}

	w := m.to.record.run.Waiting
	lacksQuorum := m.do == ActSwap && m.from.record.run.Waiting == nil && w != nil && w.Reason == reasons.QuorumAtRisk
	if lacksQuorum && !slices.Contains(w.Because, memberName(holder)) {
		return "a rollback waits without naming the holder"
	}
	return ""
}

func (s *drainSearch) checkEviction(m *drainMove) string {
	holder := m.from.holder()
	if m.call.kind != callDrain || holder == nobody || !m.from.members[holder].evicted {
		return ""
	}
	if m.refusal == nil || m.refusal.Reason != reasons.DrainLost {
		return "a drain does not fail although the holder was evicted"
	}
	return ""
}

func (s *drainSearch) checkOtherFields(m *drainMove) string {
	kind := m.call.kind
	ofDrain := m.do == ActRestartSwap || kind == callAskRestart || kind == callDrain || kind == callWithdraw
	makesWay := kind == callRollback && !m.begins
	if m.editsRun && (ofDrain || makesWay || m.cancelsReservation()) {
		return "a drain changes another field of the run"
	}
	return ""
}

func (s *drainSearch) checkSuccessor(m *drainMove) string {
	if m.do != ActTransferLeadership {
		return ""
	}
	if m.from.members[m.successor].down || m.from.mayLeave(m.successor) {
		return "leadership is transferred to a member that is down, or may stop"
	}
	return ""
}

// isSettled reports whether w is an end for DL1: no work is left, and only a holder is out of rotation.
func (s *drainSearch) isSettled(w drainWorld) bool {
	if !s.canHaveLeader(&w) {
		return true
	}

	holder := w.holder()
	for i, m := range w.members[:s.members] {
		if m.drainedFor != noRestart && i != holder {
			return false
		}
	}

	if holder != nobody && w.hasNewProcess(holder) {
		return false
	}
	if holder == nobody && w.record.run.Restart.InProgress() {
		return false
	}
	return !w.running() || w.record.run.Fleet.Halted != ""
}

// hasNoDrainedLeader reports whether w is a goal for DL2. A drained member may lead only if no other can.
func (s *drainSearch) hasNoDrainedLeader(w drainWorld) bool {
	if !s.canHaveLeader(&w) || s.fixedLeader {
		return true
	}
	if w.leader == nobody {
		return false
	}

	leader := int(w.leader)
	return w.members[leader].drainedFor == noRestart || s.othersUp(&w, leader) == 0
}

// canHaveLeader reports whether a member that may lead is up.
func (s *drainSearch) canHaveLeader(w *drainWorld) bool {
	if s.fixedLeader {
		return !w.members[0].down
	}
	return slices.ContainsFunc(w.members[:s.members], func(m drainMember) bool { return !m.down })
}

// needed returns how many members must be up.
func (s *drainSearch) needed() int {
	if s.fleet() {
		return s.minAvailable
	}
	return s.members/2 + 1
}

// canSpare reports whether enough members stay up without member i. An allowed outage covers only that member.
func (s *drainSearch) canSpare(w *drainWorld, i int) bool {
	if s.allowOutage {
		return s.othersUp(w, i) == s.members-1
	}
	return s.othersUp(w, i) >= s.needed()
}

// othersUp returns how many members other than i are up, and have no permission to stop.
func (s *drainSearch) othersUp(w *drainWorld, i int) int {
	up := 0
	for k, m := range w.members[:s.members] {
		if k != i && !m.down && !w.mayLeave(k) {
			up++
		}
	}
	return up
}

// mayLeave reports whether member i has a permission to stop, or has used one and is not back yet.
func (w *drainWorld) mayLeave(i int) bool {
	if w.callers[i] == callerMayStop || w.members[i].restartsInto != noVersion {
		return true
	}
	if w.holder() == i || Permitted(w.restartTurn(i)) {
		return true
	}

	t := w.runTurn(i)
	return t != nil && isRestarting(*t)
}

// cancelsReservation reports whether m is an operator's cancellation of a drain with a reservation.
func (m *drainMove) cancelsReservation() bool {
	if m.call.kind != callCancel || m.from.holder() == nobody || m.record == nil {
		return false
	}
	return situation.Holder(m.record.run.Restart) == ""
}

// blockedByHolder reports whether m is a request that was refused because of a reservation.
func (m *drainMove) blockedByHolder() bool {
	return m.refusal != nil && m.refusal.Reason == reasons.Drained
}
