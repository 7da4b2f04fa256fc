package decide

import (
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file has the steps of a member in a rolling restart or drain, as package rolling carries them out.

// loadInRestart is like load, for the timers of a drain or rolling restart in progress. plain is the decision of member
// i if none has expired.
func (m *model) loadInRestart(w world, i int, plain decision, emit func(event, *world)) {
	try := func(c choice) {
		if d := m.decide(&w, i, c); d.pend != plain.pend {
			m.loaded(w, i, d, byProtocol, emit)
		}
	}

	if w.hasNewProcess(&m.runs.all[w.run], i) {
		try(minHealthyOver)
	}
	if m.pends.all[plain.pend].do == ActTransferLeadership {
		for n := 1; n < m.successorCount(); n++ {
			try(choice(n) << tryShift)
		}
	}

	// In a prompt search, one follower enforces the limits in place of all.
	leader := int(w.leader)
	if m.prompt && i != leader && i != m.firstUpExcept(&w, leader) {
		return
	}

	// Every limit outlasts a lease.
	later := w
	for k := range m.n {
		later.m[k].upkeep.expired = later.m[k].upkeep.nonce > 0
	}
	if d := m.decide(&later, i, restartOver); d.inRestart && d.pend != plain.pend {
		m.loaded(later, i, d, byTimeout, emit)
	}
}

// interpretRestartSwap is like interpret, for a step that writes next for a drain or rolling restart.
func (m *model) interpretRestartSwap(w *world, v *View, next runstate.Run) decision {
	d := decision{inRestart: true, flaw: checkOtherFields(&v.Run, next)}

	pending := pend{do: ActSwap, fresh: true, run: m.runs.id(canonRun(next))}
	if pending.run == w.run {
		d.idle = !v.Changes(next)
		return d
	}
	d.pend = m.pends.id(pending)

	before := v.Run.Restart.Turn
	after := next.Restart.Turn
	if after == nil {
		return d
	}

	member := memberIndex(after.Member) + 1
	if before == nil {
		d.grants = member
	}
	if Permitted(after) && !Permitted(before) {
		d.permits = member
	}

	if after.State == tracking.Accepted && before.State != tracking.Accepted {
		d.accepts = member
		d.flaw = m.first(d.flaw, checkHealthGate(v))
	}
	return d
}

// actInRestart is like act, for the steps of a drain or rolling restart, and for a fleet member that catches up.
func (m *model) actInRestart(w world, i int, d pend, e event, emit func(event, *world)) {
	p := &w.m[i]

	switch d.do {
	case ActRestartAsk:
		e.bad = m.askInRestart(&w, i, d)

	case ActRestartUndrain:
		p.upkeep.undrain()

	case ActRestart:
		if p.upkeep.expired { // the last check before Stop
			p.upkeep.undrain()
			break
		}
		e.bad = m.checkSecondBadRestart(&w, i)
		m.exitProcess(&w, i, isGone)
		p.upkeep.restarted = true

	case ActCatchUp:
		m.exitProcess(&w, i, isGone)
		p.file = d.installs
		if m.holder(&w) != nobody {
			m.reach(catchUpBeside)
		}
	}
	emit(e, &w)
}

// askInRestart drains member i, and records that. It returns the violated invariant, if any. For a drain that takes two
// steps, between which the load balancers notice.
func (m *model) askInRestart(w *world, i int, d pend) string {
	u := &w.m[i].upkeep
	ask := request{kind: recordsDrained, restart: u.asksIn}
	u.asksIn = noRestart

	if d.drain && u.drainedFor == noRestart {
		u.drainedFor = ask.restart
		return ""
	}

	// The nonce must differ from that of an earlier request, which the turn may still hold.
	if !d.drain {
		u.nonce = 1
		if turn := m.restartTurn(w, i); turn != nil && turn.Asked == nonceName(u.nonce) {
			u.nonce++
		}
	}

	a := m.answer(w, i, ask)
	if !a.writes {
		return ""
	}
	return m.first(a.flaw, m.setRun(w, a.run, byMember))
}

// expiresRequest emits the expiry of the lease of member i before a leader has answered, or before it is used.
func (m *model) expiresRequest(w world, i int, emit func(event, *world)) {
	u := &w.m[i].upkeep
	if u.nonce == 0 || u.expired || w.budget.fail == 0 {
		return
	}

	w.budget.fail--
	u.expired = true
	emit(event{kind: "freezes past the lease of its request", who: i, by: byOthers}, &w)
}

// startsInMaintenance completes the start of a process of member i.
func (m *model) startsInMaintenance(w *world, i int) {
	p := &w.m[i]
	p.unhealthy = m.badSetting
	p.upkeep.failing = w.patchIsBad && w.hasNewProcess(&m.runs.all[w.run], i)

	if restart := m.restartOf(w); restart.InProgress() && !restart.Drain {
		p.upkeep.renewed = true
	}

	// The first heartbeat of a fleet member carries its report, and undoes an eviction.
	if m.fleet() {
		w.out &^= 1 << i
		m.report(w, i, pend{id: int(m.runOf(w))})
	}
}
