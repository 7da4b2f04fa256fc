package decide

import (
	"fmt"
	"maps"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// restart makes the final check before a restart, and then ends the process.
func (m *model) restart(w world, i int, d pend, readable bool, e event, emit func(event, *world)) {
	v := m.view(&w, i, 0)
	v.Run = m.runs.all[d.run]
	t := v.Run.Turn(v.Self)
	// The journal records that the binary is being replaced. Until it is, that is equivalent to the claimed phase.
	w.m[i].phase = atClaimed
	looks := t.State == tracking.Restarting && m.variant != "static leader" && m.variant != "no last look"
	if looks && (v.Local.LeaseExpired || v.MustTransferLeadership(*t)) {
		if readable {
			m.then(w, i, pend{do: ActSwap, own: true, fresh: d.fresh, run: m.next(nextKey{"lapse", d.run, i, 0}, func(v View) tracking.Run { return v.ReturnPermission(*t).Run })}, e, emit)
		}
		return
	}
	if (t.State != tracking.Restarting || t.OldBoot != v.Boot || t.Answer == "") && m.variant == "" {
		e.bad = "4: leaves without a permission for this process"
	}
	if int(w.leader) == i && m.voters(&w) > 1 && !(m.fixed && m.othersThere(&w, i)) {
		e.bad = "3: the leader ends its process while it leads"
	}
	m.stopApplication(&w, i, e, emit)
}

// stopApplication stops the application of member i.
func (m *model) stopApplication(w *world, i int, e event, emit func(event, *world)) {
	if e.bad == "" && int(w.leader) == i && m.voters(w) > 1 && !(m.fixed && m.othersThere(w, i)) {
		e.bad = "3: the leader ends its process while it leads"
	}
	m.exitProcess(w, i, isLeaving)
	w.m[i].phase = atReplacing
	if e.bad == "" && m.installedManually(w, i) {
		e.bad = "15: a program is installed over one that was put there by hand"
	}
	emit(e, w)
}

// exitProcess ends the process of member i, which loses its in-memory state.
func (m *model) exitProcess(w *world, i int, at uint8) {
	p := &w.m[i]
	*p = peer{at: at, bin: p.bin, file: p.file, phase: p.phase, back: p.back, manual: p.manual, trouble: p.trouble, report: p.report,
		trial: p.trial, was: p.was, returned: p.returned, watch: p.watch, marks: p.marks &^ inMemory}
	for k := range w.ops {
		if int(w.ops[k].who) == i {
			w.ops[k] = operator{who: -1}
		}
	}
	if int(w.leader) == i || m.lost(w) {
		w.leader = -1
	}
}

// lost reports whether too few members are up to elect a leader.
func (m *model) lost(w *world) bool {
	up := 0
	for k := range m.n {
		if w.healthy(k) && w.in(k) {
			up++
		}
	}
	return !m.fixed && up < m.voters(w)/2+1
}

// replace installs the new binary, and starts it.
func (m *model) replace(w world, i int, emit func(event, *world)) {
	e := event{kind: "replaces", who: i}
	next := w
	next.m[i].file = w.m[i].goal()
	if m.variant == "not atomic" && w.m[i].file == oldBinary {
		next.m[i].file = partialBinary
	} else {
		next.m[i].at, next.m[i].trial, next.m[i].was = isGone, true, w.m[i].bin
	}
	emit(e, &next)
	if w.budget.fail > 0 {
		e.kind = "cannot be restarted"
		e.by = byOthers
		w.budget.fail--
		w.m[i].at = isGone
		w.m[i].phase = atClaimed
		w.m[i].trouble = true
		emit(e, &w)
	}
	m.crash(w, i, emit)
}

func (m *model) crash(w world, i int, emit func(event, *world)) {
	if w.budget.crash > 0 {
		w.budget.crash--
		m.crashes(&w, i)
		emit(event{kind: "crashes", who: i, by: byOthers}, &w)
	}
}

// boot starts the installed binary.
func (m *model) boot(w world, i int, emit func(event, *world)) {
	e := event{kind: "boots", who: i}
	p := &w.m[i]
	if p.file == partialBinary {
		e.bad = "5: what lies at the path is not whole"
	}
	p.at = isUp
	p.bin = p.file
	// Increase the age in every reference to the member's earlier processes.
	w.run = m.older(i, 0, w.run, func(id uint32) uint32 { return m.runs.id(olderRun(m.runs.all[id], i)) })
	p.report = m.olderReport(i, p.report)
	for k := range m.n {
		w.m[k].read = m.older(i, 3, w.m[k].read, func(id uint32) uint32 {
			all := m.reads.all[id]
			if all[i] > 0 {
				all[i] = m.olderReport(i, all[i]-1<<20) + 1<<20
			}
			return m.reads.id(all)
		})
		w.m[k].pend = m.older(i, 2, w.m[k].pend, func(id uint32) uint32 {
			d := m.pends.all[id]
			if d.do == ActSwap || d.run != 0 {
				d.run = m.runs.id(olderRun(m.runs.all[d.run], i))
			}
			return m.pends.id(d)
		})
	}
	if m.fixed && i == 0 {
		w.leader = 0
	}
	emit(e, &w)
	if w.budget.fail > 0 {
		w.budget.fail--
		p.unhealthy = true
		emit(event{kind: "boots, and is not well", who: i, by: byOthers}, &w)
	}
}

func (m *model) olderReport(i int, id uint32) uint32 {
	return m.older(i, 1, id, func(id uint32) uint32 {
		r := m.reports.all[id]
		r.boot++
		if r.rejoin.id > 0 {
			r.rejoin.boot++
		}
		return m.reports.id(r)
	})
}

func (m *model) older(i, what int, id uint32, make func(uint32) uint32) uint32 {
	known := m.olders[what][i]
	older, ok := known[id]
	if !ok {
		older = make(id)
		known[id] = older
	}
	return older
}

// environment emits the external events: elections, failures and operator requests.
func (m *model) environment(w world, emit func(event, *world)) {
	for i := range m.n {
		if !w.healthy(i) {
			continue
		}
		m.crash(w, i, emit)
		if !w.in(i) {
			continue
		}
		m.misbehaves(w, i, emit)
		m.duringWait(w, i, emit)
		next := w
		next.leader = int8(i)
		switch {
		case m.fixed || int(w.leader) == i || w.m[i].stall != applies:
		case w.leader < 0 && !m.lost(&w):
			emit(event{kind: "is elected", who: i, by: m.electionOf(&w, i)}, &next)
		case w.leader >= 0 && w.budget.move > 0:
			next.budget.move--
			emit(event{kind: "takes leadership", who: i, by: byOthers}, &next)
		}
	}
	if w.leader < 0 {
		return
	}
	r := &m.runs.all[w.run]
	e := event{kind: "operator cancels", who: -1, by: byOthers}
	if w.budget.cancel > 0 && r.Wish != tracking.Cancel {
		next := w
		next.budget.cancel--
		switch r.Status {
		case tracking.Working:
			e.bad = m.setRun(&next, m.next(nextKey{"cancel", w.run, -1, 0}, func(v View) tracking.Run {
				v.Run.Wish = tracking.Cancel
				return v.Run
			}), false)
			emit(e, &next)
		case tracking.Failed, tracking.Finished:
			e.kind = "operator unstages"
			e.bad = m.setRun(&next, m.next(nextKey{"unstage", w.run, -1, 0}, func(v View) tracking.Run { return v.Tombstone("").Run }), false)
			emit(e, &next)
		}
	}
	m.requestsRollback(w, emit)
	m.manualInstalls(w, emit)
	m.members(w, emit)
	m.pauses(w, emit)
	m.operators(w, emit)
}

// requestsRollback emits an operator's request to cancel and roll back the upgrade in progress. The serving member may
// act on an earlier read, as long as the run is unchanged.
func (m *model) requestsRollback(w world, emit func(event, *world)) {
	r := &m.runs.all[w.run]
	if w.budget.now == 0 || r.Status != tracking.Working || r.Kind == tracking.KindRollback {
		return
	}
	w.budget.now--
	for i := range m.n {
		if !w.healthy(i) || !w.in(i) || m.earlier && w.m[i].bin == oldBinary {
			continue
		}
		next := w
		e := event{kind: "is asked to go back now", who: i, by: byOthers}
		then, err := pointerTo(m.view(&w, i, 0)).QueueRollback(tracking.Back{Run: runName(max(runNumber(r.ID)+1, firstBack)), Rules: m.plan.Rules})
		if err != nil {
			e.bad = "16: " + err.Error()
		} else {
			e.bad = m.setRun(&next, m.runs.id(canonRun(then)), false)
			if then.Back.To != modelDigest[oldBinary] {
				e.bad = fmt.Sprintf("16: a rollback is to go to %q, which did not run on all members", then.Back.To)
			}
		}
		emit(e, &next)
	}
}

// nextOfOlderLibrary imitates Next in a library version that preserves tracking.Back without acting on it, and whose
// trials do not outlive their run.
func nextOfOlderLibrary(v View) Step {
	if v.Local.Digest != modelDigest[oldBinary] {
		return Next(v)
	}
	v.Reports = maps.Clone(v.Reports)
	for id, r := range v.Reports {
		if id != v.Self {
			r.OnTrial = ""
			v.Reports[id] = r
		}
	}
	carried := v.Run.Back
	v.Run.Back = tracking.Back{}
	s := Next(v)
	s.Run.Back = carried
	return s
}

// manualInstalls emits operators installing and starting a binary other than the run's on a member.
func (m *model) manualInstalls(w world, emit func(event, *world)) {
	if w.budget.manual == 0 || m.runs.all[w.run].Status != tracking.Working || m.target(&w) != newBinary {
		return
	}
	w.budget.manual--
	for i := range m.n {
		if next := w; w.in(i) && w.m[i].at != isLeaving {
			m.exitProcess(&next, i, isDead)
			p := &next.m[i]
			p.trial = false
			p.was = 0
			p.file, p.bin, p.manual = oldBinary, oldBinary, uint8(runNumber(m.runs.all[w.run].ID)+1)
			emit(event{kind: "gets another program by hand", who: i, by: byOthers}, &next)
		}
	}
}

// members emits members joining and being removed.
func (m *model) members(w world, emit func(event, *world)) {
	for i := range m.n {
		next := w
		next.out ^= 1 << i
		switch {
		case !w.in(i) && w.budget.join > 0 && w.healthy(i) && m.reports.all[w.m[i].report].boot == 9:
			next.budget.join--
			emit(event{kind: "joins the cluster", who: i, by: byOthers}, &next)
		case w.in(i) && w.budget.part > 0 && int(w.leader) != i && m.voters(&w) > 2:
			next.budget.part--
			if m.lost(&next) {
				next.leader = -1
			}
			emit(event{kind: "is removed from the cluster", who: i, by: byOthers}, &next)
		}
	}
}

// pauses emits operators pausing and resuming the run.
func (m *model) pauses(w world, emit func(event, *world)) {
	e := event{kind: "operator resumes", who: -1, by: byOthers}
	wish := tracking.Go
	switch r := &m.runs.all[w.run]; {
	case r.Status != tracking.Working, held(r) && m.release.cannotLead():
		return
	case held(r):
		e.by = byProtocol
	case r.Wish == tracking.Pause:
	case r.Wish == tracking.Go && w.budget.pause > 0:
		e.kind = "operator pauses"
		wish = tracking.Pause
		w.budget.pause--
	default:
		return
	}
	e.bad = m.setRun(&w, m.next(nextKey{"wish" + string(wish), w.run, -1, 0}, func(v View) tracking.Run {
		v.Run.Wish = wish
		v.Run.PausedBy = ""
		v.Run.PausedAt = time.Time{}
		return v.Run
	}), false)
	emit(e, &w)
}

// operators emits retries and rollbacks. An operator reads the run, and later starts another one if the run is
// unchanged.
func (m *model) operators(w world, emit func(event, *world)) {
	r := m.runs.all[w.run]
	e := event{who: -1, by: byOthers}
	id := uint8(runNumber(r.ID)) + 1
	for k, o := range w.ops {
		if o.who < 0 {
			continue
		}
		id = max(id, o.id+1)
		next := w
		next.ops[k] = operator{who: -1}
		next.m[o.who].checked = o.id + 1
		again := tracking.Run{
			Leader: r.Leader, Boot: r.Boot, ID: runName(int(o.id)), RetryOf: r.ID, RollbackOf: r.RollbackOf, Kind: r.Kind, Archive: r.Archive, Ran: r.Ran,
			Status: tracking.Working, Started: modelNow, Rules: m.plan.Rules,
		}
		if o.id >= firstBack && r.Kind != tracking.KindRollback {
			v := m.view(&w, int(o.who), 0)
			if m.variant == "no history" {
				v.Run.Ran = nil
			}
			to := v.TargetFromHistory()
			if !v.AnyRuns(r.Archive.Version) {
				continue // refused: no member has reported anything to undo yet
			}
			again.RetryOf = ""
			again.RollbackOf = r.ID
			again.Kind = tracking.KindRollback
			again.Archive = tracking.Archive{Version: to}
		}
		e.kind = fmt.Sprintf("operator at %s begins R%d", memberName(int(o.who)), o.id)
		e.bad = m.setRun(&next, m.runs.id(canonRun(again)), false)
		if to := again.Archive.Version; to != modelDigest[m.target(&next)] {
			e.bad = fmt.Sprintf("16: a rollback goes to %q, which did not run on all members", to)
		}
		emit(e, &next)
	}
	if r.Wish == tracking.Cancel || !ended(r.Status) {
		return
	}
	look := func(next world, i int, id uint8, what string) {
		k := 0
		if next.ops[0].who >= 0 {
			k = 1
		}
		next.ops[k] = operator{who: int8(i), id: id}
		emit(event{kind: fmt.Sprintf("operator at %s looks at what %s", memberName(i), what), who: -1, by: byOthers}, &next)
	}
	for i := range m.n {
		if !w.healthy(i) || !w.in(i) || pointerTo(m.view(&w, i, 0)).Startable(Launch{Retry: true, StartOptions: api.StartOptions{AllowOutage: m.outage}}) != nil {
			continue
		}
		if w.budget.retry > 0 && r.Status == tracking.Failed {
			next := w
			next.budget.retry--
			look(next, i, id, "failed")
		}
		if w.budget.back > 0 && r.Kind != tracking.KindRollback && m.anyNew(&w) {
			next := w
			next.budget.back--
			look(next, i, max(id, firstBack), "is to be undone")
		}
	}
}

// anyNew reports whether there is something to undo.
func (m *model) anyNew(w *world) bool {
	for i := range m.n {
		if w.in(i) && w.m[i].bin == newBinary {
			return true
		}
	}
	return false
}
