package decide

import "github.com/leaderlast/leaderlast/tracking"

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

// An envChange is a change of a world by the environment.
type envChange struct {
	what   string
	may    bool
	budget *uint8 // in the world that it changes; nil if it is free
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

// eventEmitter returns a function that tries a change of *next, emits the result and takes the change back.
func eventEmitter(next *fleetWorld, who int, emit func(fleetEvent, fleetWorld)) func(envChange, func()) {
	before := *next
	return func(h envChange, change func()) {
		if !h.may || h.budget != nil && *h.budget == 0 {
			return
		}
		if h.budget != nil {
			*h.budget--
		}
		change()
		emit(fleetEvent{who: who, what: h.what, by: byOthers}, *next)
		*next = before
	}
}

// serverEvents emits the external events of server i. A frozen or crashed server may never return.
func (m *fleetModel) serverEvents(w fleetWorld, i int, emit func(fleetEvent, fleetWorld)) {
	p, b, try := &w.m[i], &w.budget, eventEmitter(&w, i, emit)
	up := p.at == running
	try(envChange{"is added", p.at == unborn && w.m[i-min(i, 1)].at != unborn, &b.join}, func() { w = m.boot(w, i) })
	try(envChange{"crashes", up || p.at == restarting, &b.crash}, func() {
		p.at = crashed
		p.memory = memory{}
		w.miss(i)
	})
	try(envChange{"is started again", p.at == crashed, nil}, func() { w = m.boot(w, i) })
	try(envChange{"freezes", up, &b.freeze}, func() {
		p.at = frozen
		w.miss(i)
	})
	try(envChange{"goes on", p.at == frozen, nil}, func() { p.at, p.in, p.seen = running, true, true })
	try(envChange{"is missed", p.at == restarting && p.seen, nil}, func() { w.miss(i) })
	try(envChange{"is evicted", p.in && !m.isCluster() && (p.at == frozen || p.at == crashed), nil}, func() { w.remove(i) })
	try(envChange{"starts, and is not well", p.at == restarting && p.trial, &b.unhealthy}, func() {
		w = m.boot(w, i)
		p.unready = true
	})
	try(envChange{"is not ready any more", up && !p.trial && !p.unready && m.reported(p), &b.unready}, func() {
		p.unready = true
		m.writeReport(&w, i, nil)
	})
	try(envChange{"is ready again", up && !p.trial && p.unready, nil}, func() { p.unready = false })
	try(envChange{"finds that commits were lost", up, &b.lose}, func() { p.rewound = true })
	try(envChange{"says goodbye", up, &b.goodbye}, func() {
		l := m.look(&w, i, moment)
		l.goodbye = true
		if s := m.decide(l); s.do == ActSwap && !m.isCluster() { // from which it is just removed
			m.setRun(&w, i, s)
		}
		p.at = ending
		p.owes = false
		p.memory = memory{}
	})
}

// reported reports whether the process of p has written its report.
func (m *fleetModel) reported(p *server) bool {
	r := m.reports.all[p.report]
	return r.written && r.boot == 0
}

// operates emits operator requests.
func (m *fleetModel) operates(w fleetWorld, emit func(fleetEvent, fleetWorld)) {
	r, b, try := m.run(&w), &w.budget, eventEmitter(&w, -1, emit)
	change := func(what string, f func(r *tracking.Run)) {
		w.run = m.edit(&w, nextKey{what: what, who: -1}, func(v View) tracking.Run {
			f(&v.Run)
			return v.Run
		})
	}
	begin := func(what string, f func(next *tracking.Run, old tracking.Run)) {
		change(what, func(next *tracking.Run) {
			old := *next
			*next = tracking.Run{
				ID: runName(runNumber(old.ID) + 1), Kind: old.Kind, Archive: old.Archive, From: old.From, Ran: old.Ran, Fleet: old.Fleet,
				Status: tracking.Working, Started: modelNow, Rules: m.rules,
			}
			f(next, old)
		})
		w.planned = 0
	}
	try(envChange{"an operator resumes", r.Fleet.Halted != "", nil}, func() {
		change("resume", func(r *tracking.Run) { r.Fleet.Halted = "" })
	})
	try(envChange{"an operator cancels", r.Status == tracking.Working, &b.cancel}, func() {
		change("cancel", func(r *tracking.Run) { r.Wish = tracking.Cancel })
	})
	try(envChange{"an operator retries", r.Status == tracking.Failed && r.Wish != tracking.Cancel, &b.retry}, func() {
		begin("retry", func(next *tracking.Run, old tracking.Run) { next.RetryOf = old.ID })
	})
	try(envChange{"an operator rolls back", ended(r.Status) && r.Wish != tracking.Cancel && r.Kind != tracking.KindRollback, &b.back}, func() {
		begin("back", func(next *tracking.Run, old tracking.Run) {
			next.ID, next.Kind, next.RollbackOf, next.From = runName(firstBack), tracking.KindRollback, old.ID, old.Archive.Version
			next.Archive = tracking.Archive{Version: modelDigest[oldBinary]}
		})
	})
}
