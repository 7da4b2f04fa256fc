package decide

import "github.com/leaderlast/leaderlast/tracking"

// successors calls emit for everything that may happen next in w.
func (m *model) successors(w world, emit func(event, *world)) {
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
				if all := m.readAll(&w, i); p.read == 0 {
					w.m[i].read = all // at the first look as the leader
				} else if all != p.read {
					next := w
					next.m[i].read = all
					emit(event{kind: "reads all reports", who: i}, &next)
				}
			}
			m.load(w, i, step)
			w.m[i].read = p.read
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

// load lets member i read the record and decide, once for each choice of expired timers.
func (m *model) load(w world, i int, emit func(event, *world)) {
	if m.reactsToRun(w, i, emit) {
		return
	}
	plain := m.decide(&w, i, 0)
	m.loaded(w, i, plain, byProtocol, emit)
	t := m.turn(&w, i)
	turns := m.runs.all[w.run].Turns
	try := func(c choice, by class) {
		if d := m.decide(&w, i, c); d.pend != plain.pend {
			m.loaded(w, i, d, by, emit)
		}
	}
	if m.onDetachedTrial(&w, i) {
		try(minHealthyOver, byProtocol)
	}
	if t != nil && t.State == tracking.Prepared && int(w.leader) == i {
		for n := 1; n < m.n-1; n++ { // as many as there may be successors
			try(choice(n)<<tryShift, byProtocol)
		}
	}
	if t != nil && w.m[i].nonce > 0 && !w.m[i].late && (t.State == tracking.Prepared || t.State == tracking.Restarting) {
		try(leaseOver, byTimeout)
	}
	if int(w.leader) == i && m.runs.all[w.run].Status == tracking.Working {
		later := w
		for k := range m.n {
			// Time passes for all members, unless they are frozen.
			later.m[k].late = later.m[k].nonce > 0 && !m.frozen
		}
		if d := m.decide(&later, i, budgetOver); d.pend != plain.pend && !m.patient {
			m.loaded(later, i, d, byTimeout, emit)
		}
		for _, t := range turns {
			if t.State == tracking.Rejoining || t.LeaderTrial != 0 {
				try(minHealthyOver, byProtocol)
			}
			if !w.healthy(memberIndex(t.Member)) {
				try(justNow, byProtocol)
			}
		}
	}
}

// loaded emits w with the decision d pending on member i.
func (m *model) loaded(w world, i int, d decision, by class, emit func(event, *world)) {
	e := event{kind: "loads", who: i, aux: d.pend, by: by}
	before := w.m[i]
	w.m[i].pend = d.pend
	if m.rejoins(&w, i) != nil || m.onDetachedTrial(&w, i) { // observing also checks health, which updates the journal
		w.m[i].phase = atRunning
	}
	if w.m[i] == before && d.pend == 0 && !d.idle {
		return
	}
	switch {
	case d.idle:
		e.bad = "13: writes a run in which nothing changes"
	case d.permits > 0 && !m.spare(&w, d.permits-1):
		e.bad = "2: a restart is permitted that leaves less than a quorum"
	case d.leaves > 0 && !m.spare(&w, i):
		e.bad = "2: a restart that nobody permitted leaves less than a quorum"
	case d.cancels && !m.reportsVersionsCorrectly(&w, i):
		e.bad = "14: cancelled, and the line is wrong about who runs what"
	case d.fails && !(m.earlier && w.m[i].bin == oldBinary) && m.unnamed(&w, d.named):
		e.bad = "19: the final line does not name a member that is on trial"
	case d.grants > 0 && d.grants-1 == int(w.leader) && !m.othersThere(&w, d.grants-1):
		e.bad = "6: the leader is granted its turn before all others are done"
	}
	if !m.counts(e.bad) {
		e.bad = m.judgeRoles(&w, i, d)
	}
	if !m.counts(e.bad) {
		e.bad = m.judgeWait(&w, i, d)
	}
	if d.grants > 0 && m.variant == "signal first" {
		w.orders |= 1 << (d.grants - 1)
	}
	emit(e, &w)
}

// spare reports whether the healthy others are a quorum, or were not needed.
func (m *model) spare(w *world, i int) bool {
	others := 0
	for k := range m.n {
		if k != i && w.healthy(k) && w.in(k) {
			others++
		}
	}
	n := m.voters(w)
	return n == 1 || others >= n/2+1 || m.outage && others == n-1
}

func (m *model) othersThere(w *world, i int) bool {
	for k := range m.n {
		if k != i && w.in(k) && !m.replaced(w, k) && w.m[k].bin != m.target(w) {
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
	switch {
	case d.do == ActWritePlan:
		if readable {
			m.freeze(w, i, d, e, emit)
		}
	case d.do == ActSwap || d.done:
		if readable {
			m.swap(w, i, d, e, emit)
		}
	case d.do == ActReport, d.do == ActCheck:
		if readable {
			if d.do == ActCheck {
				p.checked = uint8(d.id) + 1
			}
			m.report(&w, i, d)
			emit(e, &w)
		}
	case d.do == ActFetchRelease:
		p.holds = true
		emit(e, &w)
	case d.do == ActCleanUp:
		p.drained = false
		p.nonce = 0
		p.late = false
		p.tidied = true
		if !p.trial && (p.phase == atClaimed || p.phase == atReplacing) {
			p.phase = atNone
			p.trouble = false
		}
		emit(e, &w)
	case d.do == ActAccept, d.do == ActEndTrial:
		m.endTrial(w, i, d, e, emit)
	case d.do == ActUndrain:
		p.drained = false
		p.nonce = 0
		p.late = false
		emit(e, &w)
	case d.do == ActPrepare:
		m.prepare(w, i, d, e, emit)
	case d.do == ActRequestRestart:
		m.ask(w, i, d, e, emit)
	case d.do == ActTransferLeadership:
		if readable {
			m.transferLeadership(w, i, d, e, emit)
		}
	case d.do == ActInstallAndRestart:
		m.restart(w, i, d, readable, e, emit)
	}
}
