package decide

import (
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// restart makes the final check before a restart, and then ends the process.
func (m *model) restart(w world, i int, d pend, readable bool, e event, emit func(event, *world)) {
	v := m.view(&w, i, 0)
	v.Run = m.runs.all[d.run]
	t := v.Run.Turn(v.Self)

	// The journal records that the binary is being replaced. Until it is, that is equivalent to the claimed phase.
	w.m[i].phase = atClaimed

	// The member returns a permission that has expired, or that it may not use because it leads.
	looks := t.State == tracking.Restarting && m.variant != "static leader" && m.variant != "no last look"
	if looks && (v.Local.LeaseExpired || v.MustTransferLeadership()) {
		if readable {
			returned := m.next(nextKey{what: "lapse", run: d.run, who: i}, func(v View) runstate.Run {
				return v.ReturnPermission(*t).Run
			})
			m.then(w, i, pend{do: ActSwap, own: true, fresh: d.fresh, run: returned}, e, emit)
		}
		return
	}

	permitted := t.State == tracking.Restarting && t.OldBoot == v.Boot && t.Answer != ""
	if !permitted && m.variant == "" {
		e.bad = "4: leaves without a permission for this process"
	}
	if m.mustNotExit(&w, i) {
		e.bad = "3: the leader ends its process while it leads"
	}
	m.stopApplication(&w, i, e, emit)
}

// mustNotExit reports whether member i leads, and invariant 3 has no exception for it.
func (m *model) mustNotExit(w *world, i int) bool {
	if int(w.leader) != i || m.voters(w) <= 1 {
		return false
	}

	if m.fleet() { // its leader does not wait for a successor; its own search has the rules for that
		return false
	}

	// A leader that cannot transfer leadership restarts once all others are done.
	return !m.fixed || !m.othersThere(w, i)
}

// stopApplication stops the application of member i.
func (m *model) stopApplication(w *world, i int, e event, emit func(event, *world)) {
	if e.bad == "" && m.mustNotExit(w, i) {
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
	*p = peer{
		at:       at,
		bin:      p.bin,
		file:     p.file,
		phase:    p.phase,
		back:     p.back,
		manual:   p.manual,
		trouble:  p.trouble,
		report:   p.report,
		trial:    p.trial,
		was:      p.was,
		returned: p.returned,
		watch:    p.watch,
		marks:    p.marks &^ inMemory,
		upkeep:   p.upkeep,
	}
	p.upkeep.upkeepProcess = upkeepProcess{}

	// The requests that the process was serving end with it.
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
	if m.fleet() {
		return up == 0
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
		next.m[i].at = isGone
		next.m[i].trial = true
		next.m[i].was = w.m[i].bin
	}
	emit(e, &next)

	// The restart may fail instead, before the binary is replaced.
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
	e := event{kind: "boots", who: i, by: byMachine}
	p := &w.m[i]
	if p.file == partialBinary {
		e.bad = "5: what lies at the path is not whole"
	}

	p.at = isUp
	p.bin = p.file
	m.ageProcesses(&w, i)
	m.startsInMaintenance(&w, i)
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

// ageProcesses increases the age in every reference to the earlier processes of member i.
func (m *model) ageProcesses(w *world, i int) {
	w.run = m.older(i, agedRuns, w.run, func(id uint32) uint32 {
		return m.runs.id(olderRun(m.runs.all[id], i, m.oldestAge()))
	})
	w.m[i].report = m.olderReport(i, w.m[i].report)

	for k := range m.n {
		w.m[k].read = m.olderRead(i, w.m[k].read)
		w.m[k].pend = m.olderPend(i, w.m[k].pend)
	}
}

// olderReport returns the report id of member i, as it reads once that member has started another process.
func (m *model) olderReport(i int, id uint32) uint32 {
	return m.older(i, agedReports, id, func(id uint32) uint32 {
		r := m.reports.all[id]
		r.boot = min(r.boot+1, m.oldestAge())
		if r.rejoin.id > 0 {
			r.rejoin.boot = min(r.rejoin.boot+1, m.oldestAge())
		}
		return m.reports.id(r)
	})
}

// olderRead is like olderReport, for the reports that a process has read.
func (m *model) olderRead(i int, id uint32) uint32 {
	return m.older(i, agedReads, id, func(id uint32) uint32 {
		all := m.reads.all[id]
		if all[i] > 0 {
			all[i] = m.olderReport(i, all[i]-readOffset) + readOffset
		}
		return m.reads.id(all)
	})
}

// olderPend is like olderReport, for a pending step.
func (m *model) olderPend(i int, id uint32) uint32 {
	return m.older(i, agedPends, id, func(id uint32) uint32 {
		d := m.pends.all[id]
		if d.do == ActSwap || d.run != 0 {
			d.run = m.runs.id(olderRun(m.runs.all[d.run], i, m.oldestAge()))
		}
		return m.pends.id(d)
	})
}

// The caches in model.olders.
const (
	agedRuns = iota
	agedReports
	agedPends
	agedReads
)

// older returns age(id), which the given cache of member i remembers.
func (m *model) older(i, cache int, id uint32, age func(uint32) uint32) uint32 {
	known := m.olders[cache][i]
	older, ok := known[id]
	if !ok {
		older = age(id)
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

		if w.in(i) {
			m.misbehaves(w, i, emit)
			m.duringWait(w, i, emit)
			m.elections(&w, i, emit)
		}
	}

	if m.maintains() {
		m.maintenance(&w, emit)
	}

	// The remaining events need a leader.
	if w.leader < 0 {
		return
	}
	m.cancels(&w, emit)
	m.requestsRollback(w, emit)
	m.manualInstalls(w, emit)
	m.members(w, emit)
	m.pauses(w, emit)
	m.operators(&w, emit)
}

// elections emits member i becoming the leader without a transfer.
func (m *model) elections(w *world, i int, emit func(event, *world)) {
	if m.fixed || int(w.leader) == i || w.m[i].stall != applies || m.hasTwinBefore(i) {
		return
	}

	next := *w
	next.leader = int8(i)
	switch {
	case w.leader < 0 && !m.lost(w):
		emit(event{kind: "is elected", who: i, by: m.electionOf(w, i)}, &next)
	case w.leader >= 0 && w.budget.move > 0:
		next.budget.move--
		emit(event{kind: "takes leadership", who: i, by: byOthers}, &next)
	}
}

// cancels emits an operator cancelling a drain, a rolling restart or a run in progress, or removing a run that has
// ended.
func (m *model) cancels(w *world, emit func(event, *world)) {
	if w.budget.cancel == 0 {
		return
	}

	run := &m.runs.all[w.run]
	if run.Restart.InProgress() {
		a := m.submit(*w, m.firstUpExcept(w, nobody), request{kind: asksCancel}, emit)
		if a.writes {
			return
		}
	}
	if run.Wish == tracking.Cancel {
		return
	}

	e := event{who: -1, by: byOthers}
	var written uint32
	switch run.Status {
	case tracking.Working:
		e.kind = "operator cancels"
		written = m.next(nextKey{what: "cancel", run: w.run, who: -1}, func(v View) runstate.Run {
			v.Run.Wish = tracking.Cancel
			return v.Run
		})
	case tracking.Failed, tracking.Finished:
		if m.prompt {
			return
		}
		e.kind = "operator unstages"
		written = m.next(nextKey{what: "unstage", run: w.run, who: -1}, func(v View) runstate.Run {
			removed := v.Tombstone("").Run
			removed.Restart = nil
			return removed
		})
	default:
		return
	}

	next := *w
	next.budget.cancel--
	next.rollbackWaits = false
	e.bad = m.setRun(&next, written, byOperator)
	emit(e, &next)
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
		if !w.healthy(i) || !w.in(i) {
			continue
		}

		v := m.view(&w, i, 0)
		then, err := v.QueueRollback(runstate.Back{Run: rollbackAfter(r.ID), Rules: m.plan.Rules})

		next := w
		e := event{kind: "is asked to go back now", who: i, by: byOthers}
		if err != nil {
			e.bad = "16: " + err.Error()
		} else {
			e.bad = m.setRun(&next, m.runs.id(canonRun(then)), byOperator)
			if then.Back.To != modelDigest[oldBinary] {
				e.bad = fmt.Sprintf("16: a rollback is to go to %q, which did not run on all members", then.Back.To)
			}
		}
		emit(e, &next)
	}
}

// manualInstalls emits operators installing and starting a binary other than the run's on a member.
func (m *model) manualInstalls(w world, emit func(event, *world)) {
	if w.budget.manual == 0 || m.runs.all[w.run].Status != tracking.Working || m.target(&w) != newBinary {
		return
	}
	w.budget.manual--

	for i := range m.n {
		if !w.in(i) || w.m[i].at == isLeaving {
			continue
		}

		next := w
		m.exitProcess(&next, i, isDead)
		p := &next.m[i]
		p.file = oldBinary
		p.bin = oldBinary
		p.manual = m.runOf(&w) + 1
		p.trial = false
		p.was = 0
		emit(event{kind: "gets another program by hand", who: i, by: byOthers}, &next)
	}
}

// members emits members joining and being removed.
func (m *model) members(w world, emit func(event, *world)) {
	for i := range m.n {
		newcomer := !w.in(i) && m.reports.all[w.m[i].report].boot == newcomerAge
		follower := w.in(i) && int(w.leader) != i

		next := w
		next.out ^= 1 << i
		switch {
		case newcomer && w.healthy(i) && w.budget.join > 0:
			next.budget.join--
			emit(event{kind: "joins the cluster", who: i, by: byOthers}, &next)
		case follower && m.voters(&w) > 2 && w.budget.part > 0:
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
	run := &m.runs.all[w.run]
	if run.Status != tracking.Working {
		return
	}

	e := event{kind: "operator resumes", who: -1, by: byOthers}
	wish := tracking.Go
	switch {
	case held(run):
		// Liveness may rely on an operator to resume a held run, unless the release cannot lead.
		if m.release.cannotLead() {
			return
		}
		e.by = byProtocol
	case run.Wish == tracking.Pause:
		// Resuming takes nothing from the budget.
	case run.Wish == tracking.Go && w.budget.pause > 0:
		e.kind = "operator pauses"
		wish = tracking.Pause
		w.budget.pause--
	default:
		return
	}

	written := m.next(nextKey{what: "wish" + string(wish), run: w.run, who: -1}, func(v View) runstate.Run {
		v.Run.Wish = wish
		v.Run.PausedBy = ""
		v.Run.PausedAt = time.Time{}
		return v.Run
	})
	e.bad = m.setRun(&w, written, byOperator)
	emit(e, &w)
}

// operators emits starts, retries and rollbacks. An operator reads the run, and later starts another one if the run is
// unchanged.
func (m *model) operators(w *world, emit func(event, *world)) {
	run := &m.runs.all[w.run]

	// Operators that have read the run start theirs. The next one gets a number that none of them has.
	nextID := m.runOf(w) + 1
	for k, op := range w.ops {
		if op.who >= 0 {
			nextID = max(nextID, op.id+1)
			m.operatorStarts(w, k, emit)
		}
	}

	// Another operator reads a run that is staged or has ended, at any member that would accept the request.
	if run.Wish == tracking.Cancel || run.Status == tracking.Working {
		return
	}
	for i := range m.n {
		if !m.servesLaunches(w, i) {
			continue
		}
		admits := func(kind requestKind) bool { return m.submit(*w, i, request{kind: kind}, emit).begins }

		if run.Status == tracking.Staged && admits(asksStart) {
			next := *w
			operatorReads(&next, operator{who: int8(i), id: m.runOf(w)}, "is staged", emit)
		}
		if w.budget.retry > 0 && run.Status == tracking.Failed && admits(asksRetry) {
			next := *w
			next.budget.retry--
			operatorReads(&next, operator{who: int8(i), id: nextID}, "failed", emit)
		}

		undoable := ended(run.Status) && run.Kind != tracking.KindRollback && m.anyNew(w)
		if w.budget.back > 0 && undoable && admits(asksRollback) {
			next := *w
			next.budget.back--
			operatorReads(&next, operator{who: int8(i), id: max(nextID, firstBack)}, "is to be undone", emit)
		}
	}
}

// operatorReads adds op to w, and emits that. what describes the run for a trace.
func operatorReads(w *world, op operator, what string, emit func(event, *world)) {
	if w.ops[1].who >= 0 && w.ops[0].who >= 0 {
		return
	}

	slot := 0
	if w.ops[0].who >= 0 {
		slot = 1
	}
	w.ops[slot] = op

	kind := fmt.Sprintf("operator at %s looks at what %s", memberName(int(op.who)), what)
	emit(event{kind: kind, who: -1, by: byOthers}, w)
}

// operatorStarts emits the operator w.ops[k] starting its run.
func (m *model) operatorStarts(w *world, k int, emit func(event, *world)) {
	op := w.ops[k]
	old := &m.runs.all[w.run]
	run := runstate.Run{
		ID:         runName(int(op.id)),
		Kind:       old.Kind,
		RetryOf:    old.ID,
		RollbackOf: old.RollbackOf,
		Status:     tracking.Working,
		Started:    modelNow,
		Rules:      m.plan.Rules,
		Leader:     old.Leader,
		Boot:       old.Boot,
		Archive:    old.Archive,
		Ran:        old.Ran,
		Fleet:      old.Fleet,
	}
	if old.Status == tracking.Staged {
		run.RetryOf = ""
	}

	// A rollback leaves out the holder of a reservation, and carries that along.
	v := m.misled(m.view(w, int(op.who), 0)).WithoutHeldRestart()
	_, launch, _ := v.LeaveOutHolder(Launch{Rollback: true})
	run.Forgotten = launch.Forget
	v.CarryReservation(&run)

	if op.id >= firstBack && old.Kind != tracking.KindRollback {
		if m.variant == "no history" {
			v.Run.Ran = nil
		}
		if !v.AnyRuns(old.Archive.Version) {
			return // refused: no member has reported anything to undo yet
		}

		run.Kind = tracking.KindRollback
		run.RetryOf = ""
		run.RollbackOf = old.ID
		run.Archive = runstate.Archive{Version: v.TargetFromHistory()}
	}

	next := *w
	next.ops[k] = operator{who: -1}
	next.m[op.who].checked = op.id + 1
	next.rollbackWaits = false
	next.rollbackOwed = len(run.Forgotten) > 0
	next.patchIsBad = false

	e := event{kind: fmt.Sprintf("operator at %s begins R%d", memberName(int(op.who)), op.id), who: -1, by: byOthers}
	e.bad = m.setRun(&next, m.runs.id(canonRun(run)), byOperator)
	if to := run.Archive.Version; to != modelDigest[m.target(&next)] {
		e.bad = fmt.Sprintf("16: a rollback goes to %q, which did not run on all members", to)
	}
	emit(e, &next)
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
