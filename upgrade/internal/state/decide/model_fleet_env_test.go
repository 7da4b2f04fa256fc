package decide

import (
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// miss makes the others notice that member i has missed its heartbeats.
func (w *fleetWorld) miss(i int) {
	w.m[i].seen = false
	if int(w.leader) == i {
		w.leader = -1
	}
}

// remove takes member i out of the fleet, with its report.
func (w *fleetWorld) remove(i int) {
	w.miss(i)
	w.m[i].in = false
	w.m[i].report = 0
}

// environment emits the external events of all servers, and operator requests.
func (m *fleetModel) environment(w fleetWorld, emit func(fleetEvent, fleetWorld)) {
	for i := range m.n {
		m.serverEvents(w, i, emit)
	}
	m.operates(w, emit)
	m.changesLimit(w, emit)
	if m.waves != nil {
		for i := range m.n {
			m.serverEventsInWaves(w, i, emit)
		}
		m.operatesInWaves(w, emit)
	}
}

// unlimited is the budget of an event that may occur any number of times.
var unlimited *uint8

// eventEmitter returns a function that applies change to *next, emits the result and takes the change back. That uses
// up one unit of budget, which must point into *next. If the budget is spent, nothing happens.
func eventEmitter(next *fleetWorld, who int, emit func(fleetEvent, fleetWorld)) func(string, *uint8, func()) {
	before := *next
	return func(what string, budget *uint8, change func()) {
		if budget != unlimited {
			if *budget == 0 {
				return
			}
			*budget--
		}

		change()
		emit(fleetEvent{who: who, what: what, by: byOthers}, *next)
		*next = before
	}
}

// serverEvents emits the external events of server i. A frozen or crashed server may never return.
func (m *fleetModel) serverEvents(w fleetWorld, i int, emit func(fleetEvent, fleetWorld)) {
	p := &w.m[i]
	try := eventEmitter(&w, i, emit)
	crash := func() {
		p.at = crashed
		p.memory = memory{}
		w.miss(i)
	}

	switch p.at {
	case unborn:
		if i > 0 && w.m[i-1].at != unborn { // servers are added in order
			try("is added", &w.budget.join, func() { w = m.boot(w, i) })
		}

	case running:
		try("crashes", &w.budget.crash, crash)
		try("freezes", &w.budget.freeze, func() {
			p.at = frozen
			w.miss(i)
		})
		if !p.trial && !p.unready && m.reported(p) {
			try("is not ready any more", &w.budget.unready, func() {
				p.unready = true
				m.writeReport(&w, i, nil)
			})
		}
		if !p.trial && p.unready {
			try("is ready again", unlimited, func() { p.unready = false })
		}
		try("finds that commits were lost", &w.budget.lose, func() { p.rewound = true })
		try("says goodbye", &w.budget.goodbye, func() { m.sayGoodbye(&w, i) })

	case restarting:
		try("crashes", &w.budget.crash, crash)
		if p.seen {
			try("is missed", unlimited, func() { w.miss(i) })
		}
		if p.trial {
			try("starts, and is not well", &w.budget.unhealthy, func() {
				w = m.boot(w, i)
				p.unready = true
			})
		}

	case crashed:
		try("is started again", unlimited, func() { w = m.boot(w, i) })

	case frozen:
		try("goes on", unlimited, func() {
			p.at = running
			p.in = true
			p.seen = true
		})
	}

	unreachable := p.at == frozen || p.at == crashed
	if unreachable && p.in && !m.isCluster() {
		try("is evicted", unlimited, func() { w.remove(i) })
	}
}

// sayGoodbye lets server i release its turn, and begin to leave.
func (m *fleetModel) sayGoodbye(w *fleetWorld, i int) {
	look := m.look(w, i, moment)
	look.goodbye = true
	if step := m.decide(look); step.do == ActSwap && !m.isCluster() { // a member of a cluster is just removed
		m.setRun(w, i, step)
	}

	p := &w.m[i]
	p.at = ending
	p.owes = false
	p.memory = memory{}
}

// reported reports whether the process of p has written its report.
func (m *fleetModel) reported(p *server) bool {
	r := m.reports.all[p.report]
	return r.written && r.boot == 0
}

// operates emits operator requests.
func (m *fleetModel) operates(w fleetWorld, emit func(fleetEvent, fleetWorld)) {
	run := m.run(&w)
	try := eventEmitter(&w, -1, emit)

	if run.Fleet.Halted != "" {
		try("an operator resumes", unlimited, func() {
			m.operatorWrites(&w, "resume", func(r *runstate.Run) { r.Fleet.Halted = "" })
		})
	}
	if run.Status == tracking.Working {
		try("an operator cancels", &w.budget.cancel, func() {
			m.operatorWrites(&w, "cancel", func(r *runstate.Run) { r.Wish = tracking.Cancel })
		})
	}

	// The remaining requests replace a run that has ended, and is not about to be removed.
	if !ended(run.Status) || run.Wish == tracking.Cancel {
		return
	}
	if run.Status == tracking.Failed {
		try("an operator retries", &w.budget.retry, func() {
			m.operatorWrites(&w, "retry", func(r *runstate.Run) { *r = m.retryOf(r) })
			w.planned = 0
		})
	}
	if run.Kind != tracking.KindRollback {
		try("an operator rolls back", &w.budget.back, func() {
			m.operatorWrites(&w, "back", func(r *runstate.Run) { *r = m.rollbackOf(r) })
			w.planned = 0
		})
	}
}

// operatorWrites applies change to the run of w. what identifies the change for the cache.
func (m *fleetModel) operatorWrites(w *fleetWorld, what string, change func(*runstate.Run)) {
	w.run = m.edit(w, nextKey{what: what, who: -1}, func(v View) runstate.Run {
		change(&v.Run)
		return v.Run
	})
}

// retryOf returns a run that retries old.
func (m *fleetModel) retryOf(old *runstate.Run) runstate.Run {
	return runstate.Run{
		ID:      runName(runNumber(old.ID) + 1),
		Kind:    old.Kind,
		RetryOf: old.ID,
		From:    old.From,
		Archive: old.Archive,
		Ran:     old.Ran,
		Fleet:   old.Fleet,
		Status:  tracking.Working,
		Started: modelNow,
		Rules:   m.rules,
	}
}

// rollbackOf returns a run that rolls old back.
func (m *fleetModel) rollbackOf(old *runstate.Run) runstate.Run {
	return runstate.Run{
		ID:         runName(firstBack),
		Kind:       tracking.KindRollback,
		RollbackOf: old.ID,
		From:       old.Archive.Version,
		Archive:    runstate.Archive{Version: modelDigest[oldBinary]},
		Ran:        old.Ran,
		Fleet:      old.Fleet,
		Status:     tracking.Working,
		Started:    modelNow,
		Rules:      m.rules,
	}
}
