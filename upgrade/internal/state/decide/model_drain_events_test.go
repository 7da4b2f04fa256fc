package decide

import "slices"

// This file has the environment of the search of drains: it lists the events that are possible in a world, and applies
// their effects.

// A drainMove is a transition between two worlds, for the invariants to judge.
type drainMove struct {
	from, to *drainWorld

	// Both are zero for an event of a machine, such as a crash.
	call drainCall
	drainOutcome
}

// A drainExpansion reports the events that are possible in one world.
type drainExpansion struct {
	*drainSearch
	from  drainWorld
	visit visitor[drainWorld]
}

// successors calls visit for each event that is possible in w.
func (s *drainSearch) successors(w drainWorld, visit visitor[drainWorld]) {
	x := &drainExpansion{drainSearch: s, from: w, visit: visit}
	for i, m := range w.members[:s.members] {
		if m.down {
			x.whileDown(i)
			continue
		}

		x.controlLoop(i)
		x.elections(i)
		x.caller(i)
		x.faultsOf(i)
	}
	x.operator()
}

// happen reports an event of the machine of member i that leads to the world to.
func (x *drainExpansion) happen(i int, event string, by class, to drainWorld) {
	x.visit(memberName(i)+" "+event, by, to, x.judge(&drainMove{from: &x.from, to: &to}))
}

// whileDown reports the events of member i, which is down. Liveness must not rely on its return.
func (x *drainExpansion) whileDown(i int) {
	started := x.from
	started.members[i].down = false
	started.members[i].evicted = false
	x.happen(i, "starts", byOthers, started)

	if x.fleet() && !x.from.members[i].evicted {
		evicted := x.from
		evicted.members[i].evicted = true
		x.happen(i, "is evicted", byOthers, evicted)
	}
}

// controlLoop reports the next steps of the process of member i.
func (x *drainExpansion) controlLoop(i int) {
	w := &x.from
	m := w.members[i]

	if m.restartsInto != noVersion {
		restarted := x.exit(i)
		restarted.members[i].version = m.restartsInto
		x.happen(i, "exits for its restart", byProtocol, restarted)
		return
	}
	if m.asksIn != noRestart {
		x.call(drainCall{kind: callAskRestart, member: i}, byProtocol)
		return
	}

	x.call(drainCall{kind: callNext, member: i}, byProtocol)

	if w.hasNewProcess(i) && !m.confirmed {
		ready := *w
		ready.members[i].confirmed = true
		x.happen(i, "has stayed ready", byProtocol, ready)
	}

	if w.anyRestarting() { // every limit outlasts a lease and the Stop hook
		return
	}
	if w.record.run.Restart.InProgress() {
		x.call(drainCall{kind: callRestartTimeout, member: i}, byTimeout)
	}
	if w.running() && int(w.leader) == i {
		x.call(drainCall{kind: callRunTimeout, member: i}, byTimeout)
	}
}

// elections reports how member i can become the leader without a transfer, whether or not it is drained.
func (x *drainExpansion) elections(i int) {
	mayLead := !x.fixedLeader || i == 0
	if !mayLead || int(x.from.leader) == i {
		return
	}

	elected := x.from
	elected.leader = int8(i)
	if x.from.leader == nobody {
		x.happen(i, "is elected", byProtocol, elected)
	} else if x.mayFail() {
		elected.faults++
		x.happen(i, "takes the lead", byOthers, elected)
	}
}

// caller reports what the caller on the machine of member i can do.
func (x *drainExpansion) caller(i int) {
	state := x.from.callers[i]
	if i >= x.callers || state == callerDone {
		return
	}

	if state != callerAsks {
		stopped := x.exit(i)
		stopped.callers[i] = callerDone
		x.happen(i, "is stopped by its caller", byOthers, stopped)
	}
	if state == callerUnprotected {
		return
	}

	// A caller that may stop can still send requests, because it may have missed the reply.
	x.call(drainCall{kind: callWithdraw, member: i, subject: i}, byOthers)
	x.call(drainCall{kind: callDrain, member: i, subject: i}, byOthers)
	if other := x.firstUpExcept(i); other != nobody { // as with "drain MEMBER"
		x.call(drainCall{kind: callDrain, member: other, subject: i}, byOthers)
	}
}

// faultsOf reports a crash of member i.
func (x *drainExpansion) faultsOf(i int) {
	if !x.mayFail() {
		return
	}

	crashed := x.exit(i)
	crashed.faults++

	// The reservation takes the next process for the end of the reboot: see TestModelDrainCrashBeforeStop.
	if crashed.callers[i] == callerMayStop && !x.yesOutlastsCrash {
		crashed.callers[i] = callerUnprotected
	}
	x.happen(i, "crashes", byOthers, crashed)
}

// operator reports the requests of an operator, and a halt of the fleet.
func (x *drainExpansion) operator() {
	w := &x.from
	server := x.firstUpExcept(nobody)
	if server == nobody {
		return
	}

	if x.cancels {
		x.call(drainCall{kind: callCancel, member: server}, byOthers)
	}
	if x.halts && x.mayFail() && w.record.run.Fleet.Halted == "" {
		x.call(drainCall{kind: callHalt, member: server}, byOthers)
	}
	if int(w.launches) >= x.maxLaunches {
		return
	}

	// The holder has a view of its own, in which it would normally count itself as healthy.
	servers := []int{server}
	if holder := w.holder(); holder != nobody && !w.members[holder].down {
		servers = []int{holder, x.firstUpExcept(holder)}
		servers = slices.DeleteFunc(servers, func(i int) bool { return i == nobody })
	}

	for _, kind := range x.requests {
		for _, i := range servers {
			x.call(drainCall{kind: kind, member: i}, byOthers)
		}
	}
}

// mayFail reports whether the budget has another fault.
func (x *drainExpansion) mayFail() bool { return int(x.from.faults) < x.maxFaults }

// firstUpExcept returns the first member other than except that is up, or nobody.
func (x *drainExpansion) firstUpExcept(except int) int {
	for i, m := range x.from.members[:x.members] {
		if i != except && !m.down {
			return i
		}
	}
	return nobody
}

// exit returns the world after the process of member i has exited.
func (x *drainExpansion) exit(i int) drainWorld {
	w := x.from
	w.record = x.records.withoutProcess(w.record, i)
	w.members[i] = drainMember{version: w.members[i].version, down: true}
	if int(w.leader) == i {
		w.leader = nobody
	}
	return w
}

// call reports the event in which a member calls the real functions.
func (x *drainExpansion) call(call drainCall, by class) {
	to := x.from
	move := &drainMove{from: &x.from, to: &to, call: call, drainOutcome: *x.outcome(&x.from.drainCluster, call)}
	move.applyWrite()
	move.applyStep()
	move.applyRequest()

	if broken := x.judge(move); broken != "" || to != x.from {
		x.visit(move.String(), by, to, broken)
	}
}

// applyWrite writes the record, and updates what the members and callers know relative to it.
func (m *drainMove) applyWrite() {
	if m.record == nil {
		return
	}

	w := m.to
	w.record = m.record

	replacesRestart := m.begins && (m.call.kind == callDrain || m.call.kind == callRestart)
	for i := range w.members {
		member := &w.members[i]
		if replacesRestart {
			member.drainedFor = member.drainedFor.aged()
			member.asksIn = member.asksIn.aged()
		}
		if w.restartTurn(i) == nil { // only the turn reads it
			member.confirmed = false
		}
	}

	if holder := m.from.holder(); m.cancelsReservation() && w.callers[holder] == callerMayStop {
		w.callers[holder] = callerUnprotected
	}
}

// applyStep applies the effects of a step of the control loop on its own process, and on leadership.
func (m *drainMove) applyStep() {
	w := m.to
	member := &w.members[m.call.member]

	if m.call.kind == callAskRestart {
		member.askedInRestart = member.drainedFor == noRestart
		member.asksIn = noRestart
	}
	if m.installs != noVersion {
		member.restartsInto = m.installs
	}

	switch m.do {
	case ActRestartAsk:
		if w.draining() && member.drainedFor == noRestart { // it asks in a later step, once load balancers have noticed
			member.drainedFor = recordedRestart
		} else {
			member.asksIn = recordedRestart
		}
	case ActRestartUndrain:
		member.drainedFor = noRestart
		member.askedInRestart = false
	case ActRequestRestart:
		member.askedInRun = true
	case ActUndrain, ActCleanUp:
		member.askedInRun = false
	case ActTransferLeadership:
		w.leader = int8(m.successor)
	}
}

// applyRequest updates the callers, the operator and the budgets.
func (m *drainMove) applyRequest() {
	w := m.to
	if m.yes {
		w.callers[m.call.subject] = callerMayStop
	}
	if m.call.kind == callHalt {
		w.faults++
	}

	if m.call.kind == callRollback {
		w.rollbackWaits = m.from.draining() && !m.begins && (m.blockedByHolder() || !w.draining())
	}
	if m.begins && m.call.kind != callDrain {
		w.launches++
		w.rollbackWaits = false // an operator repeats a rollback sooner than a whole restart or upgrade ends
	}
}

// String describes m for a trace.
func (m *drainMove) String() string {
	text := memberName(m.call.member) + " " + string(m.call.kind)
	if m.call.kind == callDrain || m.call.kind == callWithdraw {
		text += " of " + memberName(m.call.subject)
	}

	switch {
	case m.yes:
		return text + ": yes"
	case m.begins:
		return text + ": it begins"
	case m.refusal != nil:
		return text + ": " + m.refusal.Message
	case m.do == ActTransferLeadership:
		return text + ": transfers leadership to " + memberName(m.successor)
	case m.do != ActNothing:
		return text + ": " + string(m.do)
	}
	return text
}
