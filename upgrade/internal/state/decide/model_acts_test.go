package decide

import (
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// swap replaces the run, if it is still the one that was loaded.
func (m *model) swap(w world, i int, d pend, e event, emit func(event, *world)) {
	if !d.fresh {
		emit(e, &w) // conflict: another write came first
		return
	}

	if d.nonce > 0 && w.budget.fail > 0 {
		lost := w // the swap happens, and its reply does not arrive
		lost.budget.fail--
		m.setRun(&lost, d.run, d.writer())
		emit(event{kind: "asks, and hears of no answer", who: i, by: byOthers}, &lost)
	}

	if d.nonce > 0 {
		w.m[i].nonce = d.nonce
		w.m[i].late = false
	}

	if m.variant == "by rpc" {
		w.orders |= m.newlyGranted(w.run, d.run)
	}
	e.bad = m.setRun(&w, d.run, d.writer())
	emit(e, &w)
}

// freeze reads the plan and rereads the run, and then writes the plan unless another member has done so.
func (m *model) freeze(w world, i int, d pend, e event, emit func(event, *world)) {
	switch {
	case !d.done && !m.planned(&w) && d.id == runNumber(m.runs.all[w.run].ID):
		// The reads have found no plan for the run. The write is a separate step.
		w.m[i].pend = m.pends.id(pend{do: ActWritePlan, done: true, id: d.id, members: d.members, fresh: true})

	case d.done && d.fresh:
		w.plan = uint8(d.id) + 1
		w.frozen = d.members

		// Others that are about to write a plan now lose their swap.
		for k := range m.n {
			if other := m.pends.all[w.m[k].pend]; other.do == ActWritePlan && other.done {
				other.fresh = false
				w.m[k].pend = m.pends.id(other)
			}
		}

		if run := &m.runs.all[w.run]; run.ID != runName(d.id) && run.Status == tracking.Working {
			e.bad = "12: the plan of an earlier run is written over that of this one"
		}
	}

	emit(e, &w)
}

// report writes the report of member i.
func (m *model) report(w *world, i int, d pend) {
	p := &w.m[i]
	run := d.id + 1 // as reports store it
	accepted := d.last > 0

	// Reporting an accepted turn ends the trial.
	if accepted {
		p.trial = false
		p.was = 0
	}
	p.returned = false

	r := m.reports.all[p.report]
	r.boot = 0
	r.bin = p.bin
	r.trial = p.trial
	r.standing = d.standing
	r.trials = d.trials

	if p.holds {
		r.holds = run
	}
	if int(p.checked) == run {
		r.checked = run
	}
	if p.trial && d.withholds && r.checked == run {
		r.checked = 0
	}

	r.rejoin = rejoinState{}
	if d.rejoin > 0 {
		r.rejoin = rejoinState{id: run, attempt: d.rejoin, unhealthy: d.unhealthy}
	}

	if accepted {
		r.last = [2]int{run, d.last}
		r.ended = p.bin
		r.lost = ""
	}
	if d.lost != "" {
		r.last[0] = run
		r.ended = newBinary
		r.lost = d.lost
	}

	p.report = m.reports.id(r)
}

// prepare writes the new binary next to the old one, and then records that in the run.
func (m *model) prepare(w world, i int, d pend, e event, emit func(event, *world)) {
	p := &w.m[i]
	t := m.runs.all[d.run].Turn(memberName(i))
	claimed := t != nil && (t.OldBoot == bootName(i, 0) || m.variant == "own view")
	if !claimed {
		e.bad = "4: files change without a claim of this process"
	}

	p.phase = atClaimed
	p.trouble = false
	p.marks &^= escaping
	p.back = runNumber(m.runs.all[d.run].ID) >= firstBack
	if t == nil || m.variant == "own view" {
		emit(e, &w)
		return
	}

	reported := pend{do: ActPrepare, done: true, own: true, fresh: d.fresh}
	reported.run = m.next(nextKey{what: "prepared", run: d.run, who: i}, func(v View) runstate.Run {
		return v.TurnStep(v.Self, tracking.Prepared, "", nil).Run
	})
	m.then(w, i, reported, e, emit)

	// Preparing may fail instead.
	if w.budget.fail > 0 {
		w.budget.fail--
		e.kind = "fails"
		e.by = byOthers
		reported.run = m.next(nextKey{what: "failed", run: d.run, who: i}, func(v View) runstate.Run {
			return v.FailTurn(*v.Run.Turn(v.Self), "PrepareFailed", "").Run
		})
		m.then(w, i, reported, e, emit)
	}
}

// then schedules the write of the run as a separate step, if it can still succeed.
func (m *model) then(w world, i int, d pend, e event, emit func(event, *world)) {
	if d.fresh {
		w.m[i].pend = m.pends.id(d)
	}
	emit(e, &w)
}

// ask drains the clients, and then requests the restart.
func (m *model) ask(w world, i int, d pend, e event, emit func(event, *world)) {
	w.m[i].drained = true

	// Choose the lowest nonce that differs from those of earlier requests.
	asked := m.runs.all[d.run].Turn(memberName(i)).Asked
	nonce := uint8(1)
	for nonce == w.m[i].nonce || asked == nonceName(nonce) {
		nonce++
	}

	next := m.next(nextKey{what: "ask", run: d.run, who: i, nonce: nonce}, func(v View) runstate.Run {
		return withNewRequest(&v, nonce)
	})
	m.then(w, i, pend{do: ActRequestRestart, done: true, own: true, fresh: d.fresh, nonce: nonce, run: next}, e, emit)
}

// withNewRequest returns the run of v, with a new restart request in the member's own turn.
func withNewRequest(v *View, nonce uint8) runstate.Run {
	run := v.Draft()
	turn := run.Turn(v.Self)
	turn.Asked = nonceName(nonce)
	turn.Answer = ""
	return run
}

// transferLeadership emits each result of a transfer: leadership moves, stays, or becomes vacant.
func (m *model) transferLeadership(w world, i int, d pend, e event, emit func(event, *world)) {
	p := &w.m[i]
	p.undrain()

	stays := w
	if m.fixed {
		stays.m[i].fixed = true
		emit(e, &stays)
		return
	}

	to := memberIndex(d.to)
	leads := int(w.leader) == i
	if leads && w.healthy(to) && w.in(to) && w.m[to].stall == applies {
		moved := w
		moved.leader = int8(to)
		e.to = "moves"
		emit(e, &moved)

		if m.prompt {
			return
		}
	}

	e.to = "stays"
	emit(e, &stays)
	if !leads {
		return
	}

	w.leader = -1
	e.to = "nobody"
	emit(e, &w)
}
