package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// moment is the time that may pass between any two events. It is enough to miss a member, and to complete MinHealthy.
const moment = 10 * time.Second

// limits returns the timeouts that expire, in order, while nothing else happens.
func (m *fleetModel) limits() [4]time.Duration {
	return [...]time.Duration{SkipTimeout, trialLimit, m.rules.MemberTimeout / 2, m.rules.MemberTimeout}
}

// successors calls emit for everything that may happen next in w. It reports whether the members have come to rest.
func (m *fleetModel) successors(w fleetWorld, emit func(fleetEvent, fleetWorld)) (rest bool) {
	rest = true
	moves := func(e fleetEvent, next fleetWorld) {
		if next != w || e.bad != "" {
			rest = false
			emit(e, next)
		}
	}
	for i := range m.n {
		m.ownSteps(w, i, moves)
	}

	// A limit expires when the members have nothing else to do, or at the cost of the budget slow.
	busy := !rest
	hasLeader := w.leader >= 0 && w.m[w.leader].at == running
	if hasLeader && (!busy || w.budget.slow > 0) {
		m.timePasses(w, busy, moves)
	}

	m.environment(w, emit)
	return rest
}

// timePasses has the leader act on the first limit that makes a difference.
func (m *fleetModel) timePasses(w fleetWorld, busy bool, emit func(fleetEvent, fleetWorld)) {
	i := int(w.leader)
	by := byTimeout
	if busy {
		w.budget.slow--
		by = byOthers
	}

	for k := range m.n {
		w.m[k].stale = w.m[k].nonce > 0
	}

	plain := m.decide(m.look(&w, i, moment))
	for _, waited := range m.limits() {
		step := m.decide(m.look(&w, i, waited))
		if step == plain || step.idle {
			continue
		}
		if busy && step.fails { // members that are merely slow never fail the run
			continue
		}

		m.act(w, i, step, by, emit)
		return
	}
}

// ownSteps emits the steps that server i takes without any external event.
func (m *fleetModel) ownSteps(w fleetWorld, i int, emit func(fleetEvent, fleetWorld)) {
	p := &w.m[i]
	switch p.at {
	case running:
		m.act(w, i, m.decide(m.look(&w, i, moment)), byProtocol, emit)

		if w.leader < 0 && m.votes(&w, i) {
			next := w
			next.leader = int8(i)
			emit(fleetEvent{who: i, what: "takes over"}, next)
		}

		// A failing trial ends in a local rollback, unless the previous binary is too old for the shared data.
		if p.trial && p.unready && !m.tooOld(&w, p.was) {
			p.at = restarting
			p.bin = p.was
			p.trial = false
			p.byTurn = false
			p.memory = memory{}
			p.rolledBackIn = uint8(runNumber(m.run(&w).ID)) + 1
			emit(fleetEvent{who: i, what: "puts the previous program back"}, w)
		}

	case restarting:
		emit(fleetEvent{who: i, what: "starts"}, m.boot(w, i))

	case ending:
		w.remove(i)
		w.m[i] = server{at: departed}
		emit(fleetEvent{who: i, what: "leaves"}, w)
	}
}

// A fleetStep is the step that Next returns for one view.
type fleetStep struct {
	do    action
	run   uint32 // ActSwap: the new run
	fails bool   // this step fails the run
	idle  bool   // in waves: it changes only what turns wait for
	named uint8  // the members that the final message names as skipped
	to    string // ActTransferLeadership
	news  reportNews
}

// reportNews is what a member's next report would contain about its turn and trial.
type reportNews struct {
	rejoin    rejoinState
	last      int // attempt that was accepted, 0 for none
	withholds bool
}

// decide returns the step for the view that l describes.
func (m *fleetModel) decide(l fleetLook) fleetStep {
	if d, known := m.memo[l]; known {
		return d
	}

	next := m.next
	if l.goodbye {
		next = View.LeaveFleet
	}

	v := m.view(l)
	step := next(v)

	d := fleetStep{do: step.Do, to: step.To}
	switch step.Do {
	case ActSwap:
		d.run = m.intern(step.Run)
		d.named = m.namedSkipped(step.Run.FinalState)
		d.fails = step.Run.Status == tracking.Failed && v.Run.Status != tracking.Failed
		if m.waves != nil && len(step.Run.Turns) > 0 {
			before := View{Run: withoutWaits(v.Run)}
			d.idle = !before.Changes(withoutWaits(step.Run))
		}
	case ActReport, ActCheck:
		d.news = reportNewsOf(&v)
	}

	m.memo[l] = d
	return d
}

// reportNewsOf returns what the member that has observed v would report.
func reportNewsOf(v *View) reportNews {
	news := reportNews{withholds: v.Local.OnTrial && v.Withholds(v.Run.ID)}
	if e := v.Local.Rejoin; e != nil {
		news.rejoin = rejoinState{id: runNumber(e.Run) + 1, attempt: e.Attempt, unhealthy: e.Trouble != ""}
	}
	if turn := v.Run.Turn(v.Self); turn != nil && turn.State == tracking.Accepted {
		news.last = turn.Attempt
	}
	return news
}

// act has member i carry out s, as packages upgrade and turn do.
func (m *fleetModel) act(w fleetWorld, i int, s fleetStep, by class, emit func(fleetEvent, fleetWorld)) {
	e := fleetEvent{who: i, what: string(s.do), by: by}
	p := &w.m[i]

	switch s.do {
	case ActNothing:
		return
	case ActSwap:
		e.bad = m.setRun(&w, i, s)
		p.rewound = false
	case ActWritePlan:
		w.planned = m.look(&w, i, 0).in
	case ActFetchRelease:
		p.holds = true
	case ActCheck:
		p.checked = uint8(runNumber(m.run(&w).ID)) + 1
		m.writeReport(&w, i, &s.news)
	case ActReport:
		m.writeReport(&w, i, &s.news)
	case ActPrepare:
		p.prepared = true
		w.run = m.edit(&w, nextKey{what: "prepared", who: i}, func(v View) runstate.Run {
			return v.TurnStep(v.Self, tracking.Prepared, "prepared", nil).Run
		})
	case ActRequestRestart:
		m.ask(&w, i)
	case ActCleanUp:
		p.prepared = false
		p.drained = false
		p.nonce = 0
		p.stale = false
	case ActUndrain:
		p.drained = false
		p.nonce = 0
		p.stale = false
	case ActTransferLeadership:
		p.fixed = m.fixed
		if !m.fixed {
			w.leader = int8(memberIndex(s.to))
		}
	case ActAccept, ActEndTrial:
		p.trial = false
		p.was = 0
	case ActInstallAndRestart:
		e.bad = m.judgeLeave(&w, i)
		p.restart(targetOf(runNumber(m.run(&w).ID)), true)
	case ActCatchUp:
		e.bad = m.judgeCatchUp(&w, i)
		p.restart(binaryOf(m.run(&w).Fleet.Target.Version), false)
	default:
		panic("the search of fleets does not know the action " + s.do)
	}

	emit(e, w)
}

func binaryOf(version string) uint8 {
	if version == modelDigest[newBinary] {
		return newBinary
	}
	return oldBinary
}

// restart ends the process, and puts the binary to on trial.
func (p *server) restart(to uint8, byTurn bool) {
	p.at = restarting
	p.memory = memory{}

	p.was = p.bin
	p.bin = to
	p.trial = true

	p.byTurn = byTurn
	p.owes = byTurn
}

// ask drains the clients, and requests the restart.
func (m *fleetModel) ask(w *fleetWorld, i int) {
	p := &w.m[i]
	nonce := uint8(1)
	for nonce == p.nonce || m.run(w).Turn(memberName(i)).Asked == nonceName(nonce) {
		nonce++
	}

	p.drained = true
	p.nonce = nonce
	p.stale = false
	w.run = m.edit(w, nextKey{what: "ask", who: i, nonce: nonce}, func(v View) runstate.Run {
		return withNewRequest(&v, nonce)
	})
}

// writeReport writes the report of member i. If news is nil, the fields about its turn are unchanged.
func (m *fleetModel) writeReport(w *fleetWorld, i int, news *reportNews) {
	p := &w.m[i]
	run := runNumber(m.run(w).ID) + 1 // as reports store it
	target := targetOf(run - 1)

	r := m.reports.all[p.report]
	r.written = true
	r.boot = 0
	r.bin = p.bin
	r.unready = p.unready

	if p.holds {
		r.holds = run
	}
	if int(p.checked) == run {
		r.checked = run
	}

	if news != nil {
		r.rejoin = news.rejoin
		if news.last > 0 { // reporting an accepted turn ends the trial
			r.last = [2]int{run, news.last}
			r.ended = target
			p.trial = false
			p.was = 0
		}
		if news.withholds && r.checked == run {
			r.checked = 0
		}
	}

	r.trial = p.trial
	p.report = m.reports.id(r)
}

// boot starts a process on server i, which joins the fleet. References to its earlier processes age by one.
func (m *fleetModel) boot(w fleetWorld, i int) fleetWorld {
	p := &w.m[i]
	p.at = running
	p.in = true
	p.seen = true
	p.byTurn = false

	w.run = m.edit(&w, nextKey{what: "boot", who: i}, func(v View) runstate.Run { return olderRun(v.Run, i, anyAge) })
	if r := m.reports.all[p.report]; r.written {
		r.boot++
		if r.rejoin.id > 0 {
			r.rejoin.boot++
		}
		p.report = m.reports.id(r)
	}
	return w
}
