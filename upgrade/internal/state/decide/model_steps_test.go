package decide

import "github.com/leaderlast/leaderlast/tracking"

// successors calls emit for everything that may happen next in w.
func (m *model) successors(w world, emit func(event, *world)) {
	if m.prompt {
		emit = m.promptly(emit)
	}
	m.environment(w, emit)

	badLeader := w.leader >= 0 && m.cannotLead(&w, int(w.leader))
	readable := w.leader >= 0 && !(badLeader && m.release == hangsAsLeader) // the record can be read and written
	step := emit
	if badLeader { // the record may work under this leader, but that is not guaranteed
		step = func(e event, next *world) {
			e.by = byOthers
			emit(e, next)
		}
	}

	for i := range m.n {
		switch p := w.m[i]; {
		case p.at == isUp && p.pend == 0 && readable:
			if m.cached && int(w.leader) == i {
				m.readReports(&w, i, emit)
			}
			m.load(w, i, step)
			w.m[i].read = p.read // the events of other members start from the unchanged world
		case p.at == isUp && p.pend != 0:
			m.act(w, i, m.pends.all[p.pend], readable, step)
		case p.at == isLeaving:
			m.replace(w, i, emit)
		case p.at == isGone || p.at == isDead:
			m.boot(w, i, emit)
		}

		m.rollBackTrial(w, i, emit)
		if m.ordered(&w, i) {
			next := w
			next.orders &^= 1 << i
			m.stopApplication(&next, i, event{kind: "obeys", who: i}, emit)
		}
	}
}

// readReports lets the leader i read the reports of the others. The first read is part of its next look, so it changes
// w. A later read is an event of its own.
func (m *model) readReports(w *world, i int, emit func(event, *world)) {
	current := m.readAll(w, i)
	if w.m[i].read == 0 {
		w.m[i].read = current
		return
	}

	if current != w.m[i].read {
		next := *w
		next.m[i].read = current
		emit(event{kind: "reads all reports", who: i}, &next)
	}
}

// load lets member i read the record and decide, once for each choice of expired timers.
func (m *model) load(w world, i int, emit func(event, *world)) {
	if m.reactsToRun(w, i, emit) {
		return
	}

	// Other choices are events only if they change the step.
	plain := m.decide(&w, i, 0)
	m.loaded(w, i, plain, byProtocol, emit)
	try := func(c choice, by class) {
		if d := m.decide(&w, i, c); d.pend != plain.pend {
			m.loaded(w, i, d, by, emit)
		}
	}

	if m.restartOf(&w).InProgress() {
		m.loadInRestart(w, i, plain, emit)
	}

	// The timers of the member itself.
	leads := int(w.leader) == i
	if m.onDetachedTrial(&w, i) {
		try(minHealthyOver, byProtocol)
	}
	if own := m.turn(&w, i); own != nil {
		if leads && own.State == tracking.Prepared {
			for n := 1; n < m.successorCount(); n++ {
				try(choice(n)<<tryShift, byProtocol)
			}
		}

		hasLease := w.m[i].nonce > 0 && !w.m[i].late
		if hasLease && (own.State == tracking.Prepared || own.State == tracking.Restarting) {
			try(leaseOver, byTimeout)
		}
	}

	// The timers of the coordinator.
	run := &m.runs.all[w.run]
	if !leads || run.Status != tracking.Working {
		return
	}

	if !m.patient {
		later := w
		for k := range m.n {
			// Time passes for all members, unless they are frozen.
			later.m[k].late = later.m[k].nonce > 0 && !m.frozen
		}
		if d := m.decide(&later, i, budgetOver); d.pend != plain.pend {
			m.loaded(later, i, d, byTimeout, emit)
		}
	}

	for _, turn := range run.Turns {
		if turn.State == tracking.Rejoining || turn.LeaderTrial != 0 {
			try(minHealthyOver, byProtocol)
		}
		if !w.healthy(memberIndex(turn.Member)) {
			try(justNow, byProtocol)
		}
	}
}

// loaded emits w with the decision d pending on member i.
func (m *model) loaded(w world, i int, d decision, by class, emit func(event, *world)) {
	before := w.m[i]
	w.m[i].pend = d.pend
	if m.rejoins(&w, i) != nil || m.onDetachedTrial(&w, i) {
		w.m[i].phase = atRunning // observing also checks health, which updates the journal
	}
	if w.m[i] == before && d.pend == 0 && !d.idle && d.flaw == "" {
		return
	}
	if m.pends.all[d.pend].do == ActRestartAsk {
		w.m[i].upkeep.asksIn = recordedRestart
	}

	bad := m.first(d.flaw, m.judgeDecision(&w, i, d), m.judgeRoles(&w, i, d), m.judgeWait(&w, i, d),
		m.judgeInMaintenance(&w, i, d))

	if d.grants > 0 && m.variant == "signal first" {
		w.orders |= 1 << (d.grants - 1)
	}
	emit(event{kind: "loads", who: i, aux: d.pend, by: by, bad: bad}, &w)
}

// judgeDecision judges the decision d of member i by invariants 2, 6, 13, 14 and 19.
func (m *model) judgeDecision(w *world, i int, d decision) string {
	grantsLeader := d.grants > 0 && d.grants-1 == int(w.leader) && !d.inRestart

	switch {
	case d.idle:
		return "13: writes a run in which nothing changes"
	case d.permits > 0 && !m.spare(w, d.permits-1):
		return "2: a restart is permitted that leaves less than a quorum"
	case d.leaves > 0 && !m.spare(w, i):
		return "2: a restart that nobody permitted leaves less than a quorum"
	case d.cancels && !m.reportsVersionsCorrectly(w, i):
		return "14: cancelled, and the line is wrong about who runs what"
	case d.fails && m.unnamed(w, d.named):
		return "19: the final line does not name a member that is on trial"
	case grantsLeader && !m.othersThere(w, int(w.leader)):
		return "6: the leader is granted its turn before all others are done"
	}
	return ""
}

// spare reports whether enough others are up without member i, or none was needed.
func (m *model) spare(w *world, i int) bool {
	others := m.othersUp(w, i)
	voters := m.voters(w)
	if others >= m.needed(voters) || voters == 1 && !m.fleet() {
		return true
	}

	// An allowed outage covers only this member.
	return m.outage && others == voters-1
}

// needed returns how many of that many members must be up.
func (m *model) needed(members int) int {
	if m.fleet() {
		return m.minAvailable
	}
	return members/2 + 1
}

// othersUp returns how many members other than i are up. In maintenance, those that may stop do not count.
func (m *model) othersUp(w *world, i int) int {
	up := 0
	for k := range m.n {
		leaves := m.maintains() && m.mayLeave(w, k)
		if k != i && w.healthy(k) && w.in(k) && !leaves {
			up++
		}
	}
	return up
}

// othersThere reports whether all members except i run the target, have lost it without a turn, or are left
// out. A fleet skips members: its own search has the rules for that.
func (m *model) othersThere(w *world, i int) bool {
	if m.fleet() {
		return true
	}

	for k := range m.n {
		if k == i || !w.in(k) || m.replaced(w, k) || m.leftOut(w, k) {
			continue
		}
		if w.m[k].bin != m.target(w) {
			return false
		}
	}
	return true
}

// act lets member i carry out what it decided.
func (m *model) act(w world, i int, d pend, readable bool, emit func(event, *world)) {
	e := event{kind: "does", who: i, aux: w.m[i].pend}
	p := &w.m[i]
	p.pend = 0

	// A step that needs the record waits until that is available.
	if !readable && d.needsRecord() {
		return
	}
	if d.writesRun() {
		m.swap(w, i, d, e, emit)
		return
	}

	switch d.do {
	case ActWritePlan:
		m.freeze(w, i, d, e, emit)
	case ActCheck:
		p.checked = uint8(d.id) + 1
		m.report(&w, i, d)
		emit(e, &w)
	case ActReport:
		m.report(&w, i, d)
		emit(e, &w)
	case ActFetchRelease:
		p.holds = true
		emit(e, &w)
	case ActCleanUp:
		p.undrain()
		p.tidied = true
		turnOpen := p.phase == atClaimed || p.phase == atReplacing
		if turnOpen && !p.trial {
			p.phase = atNone
			p.trouble = false
		}
		emit(e, &w)
	case ActAccept, ActEndTrial:
		m.endTrial(w, i, d, e, emit)
	case ActUndrain:
		p.undrain()
		emit(e, &w)
	case ActPrepare:
		m.prepare(w, i, d, e, emit)
	case ActRequestRestart:
		m.ask(w, i, d, e, emit)
	case ActTransferLeadership:
		m.transferLeadership(w, i, d, e, emit)
	case ActInstallAndRestart:
		m.restart(w, i, d, readable, e, emit)
	case ActRestartAsk, ActRestartUndrain, ActRestart, ActCatchUp:
		m.actInRestart(w, i, d, e, emit)
	}
}

// needsRecord reports whether d can be carried out only while the record is available.
func (d *pend) needsRecord() bool {
	switch d.do {
	case ActWritePlan, ActReport, ActCheck, ActTransferLeadership, ActRestartAsk:
		return true
	}
	return d.writesRun()
}

// undrain lets the process serve again, and makes it forget its restart request.
func (p *peer) undrain() {
	p.drained = false
	p.nonce = 0
	p.late = false
}
