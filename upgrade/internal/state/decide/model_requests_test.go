package decide

import (
	"errors"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// This file answers the requests of operators and callers with the real functions, in the order in which packages
// upgrade and rolling call them. A write is atomic with its decision, as compare-and-swap makes it.

// A requestKind is an occasion on which a member reads and writes the run outside Next. Its value is for traces.
type requestKind string

const (
	asksDrain      requestKind = "is asked to drain"
	asksWithdraw   requestKind = "is asked to withdraw the drain of"
	asksCancel     requestKind = "is asked to cancel the restart or drain"
	asksRestart    requestKind = "is asked for a rolling restart"
	asksResume     requestKind = "is asked to resume"
	asksStart      requestKind = "is asked to start the upgrade"
	asksRetry      requestKind = "is asked to retry"
	asksRollback   requestKind = "is asked to roll back"
	findsRewind    requestKind = "halts the fleet"
	recordsDrained requestKind = "records that it is drained"
	notesStop      requestKind = "records that it was asked to stop"
)

// A request is one such occasion.
type request struct {
	kind    requestKind
	subject int        // asksDrain, asksWithdraw: the member whose caller has sent it
	restart restartRef // recordsDrained: for which drain or restart
}

// An answer is the result of a request.
type answer struct {
	writes bool
	run    uint32 // what it writes
	flaw   string // the invariant that this write breaks by itself, if any

	begins  bool // it begins a drain or rolling restart, or admits a run
	yes     bool // the subject may be stopped
	refusal api.Refusal
}

// An answerKey holds everything that an answer depends on.
type answerKey struct {
	view    memoKey
	request request
}

// answer returns how member i of w answers r.
func (m *model) answer(w *world, i int, r request) *answer {
	key := answerKey{view: m.memoKeyOf(w, i, 0), request: r}
	if a := m.answers[key]; a != nil {
		return a
	}

	a := &answer{}
	v := m.view(w, i, 0)
	next, err := m.handle(w, m.misled(v), r, a)
	if next != nil {
		a.writes = true
		a.run = m.runs.id(canonRun(*next))
		if r.kind != findsRewind {
			a.flaw = checkOtherFields(&v.Run, *next)
		}
	}

	if refusal, ok := errors.AsType[*api.Refusal](err); ok {
		a.refusal = *refusal
	} else if err != nil {
		panic(err)
	}

	m.answers[key] = a
	return a
}

// handle returns the run that the member with the view v writes for r, and the error for the requester. Either may be
// nil. It adds all other results to a.
func (m *model) handle(w *world, v View, r request, a *answer) (*runstate.Run, error) {
	switch r.kind {
	case asksDrain:
		return m.handleDrain(w, v, memberName(r.subject), a)

	case asksWithdraw: // as rolling.Restarter.withdrawDrain
		if !v.Drains(memberName(r.subject)) || v.Holder() != "" {
			return nil, nil
		}
		step := v.WithdrawDrain("its caller has stopped waiting")
		return &step.Run, nil

	case asksCancel: // as rolling.Restarter.Cancel
		if !situation.CancelsRestart(v.Run.Restart, v.Run.Status == tracking.Working, v.RunWait()) {
			return nil, nil
		}
		step := v.CancelRestart("")
		return &step.Run, nil

	case asksRestart: // as rolling.Restarter.Begin
		want := tracking.Restart{ID: recordedRestart.id(), Rules: m.plan.Rules}
		if m.restartsLast {
			want.Named = []string{memberName(m.n - 1)}
		}
		next, err := v.BeginRestart(want)
		a.begins = err == nil
		return next, err

	case findsRewind:
		run := v.Draft()
		v.Halt(&run)
		return &run, nil

	case recordsDrained:
		return v.AskRestart(r.restart.id(), v.Local.Restart.Nonce, 0, servedRoutes()), nil

	case notesStop:
		return v.NoteRequestedStop(servedRoutes()), nil

	case asksResume:
		return v.ResumeRestart(), nil
	}
	return m.handleLaunch(v, r.kind, a)
}

// handleDrain follows rolling.Restarter.Drain. The caller has seen the last restart, and so is refused the least.
func (m *model) handleDrain(w *world, v View, member string, a *answer) (*runstate.Run, error) {
	if v.Drains(member) && situation.HeldMember(v.Run.Restart) != member {
		m.question(w, &v, v.Rules().DrainWitnesses(member))
		next, err := v.ReserveDrain(member)
		a.yes = err == nil
		return next, err
	}

	want := tracking.Restart{ID: recordedRestart.id(), Rules: m.plan.Rules, Named: []string{member}, Drain: true}
	next, err := v.BeginDrain(want, recordedRestart.id())
	a.begins = err == nil
	return next, err
}

// handleLaunch follows Orchestrator.launch as far as the admission of the run. operatorStarts writes that run.
func (m *model) handleLaunch(v View, kind requestKind, a *answer) (*runstate.Run, error) {
	launch := Launch{
		Retry:        kind == asksRetry,
		Rollback:     kind == asksRollback,
		StartOptions: api.StartOptions{AllowOutage: m.outage},
	}

	rollsBack := launch.Rollback || v.Run.Kind == tracking.KindRollback
	if rollsBack && v.Run.Restart.InProgress() && v.Holder() == "" {
		return v.MakeWayForRollback(""), nil
	}

	v = v.WithoutHeldRestart()
	if err := v.Restarting(); err != nil && !rollsBack {
		return nil, err
	}

	v, launch, blocked := v.LeaveOutHolder(launch)
	if blocked != nil {
		return v.MakeWayForRollback(""), blocked
	}

	err := v.Startable(launch)
	a.begins = err == nil
	return nil, err
}

// maintenance emits the requests and the stops of callers, and the events that only searches with maintenance have.
func (m *model) maintenance(w *world, emit func(event, *world)) {
	for i := range m.n {
		if !w.healthy(i) {
			m.evicts(*w, i, emit)
			m.reboots(*w, i, emit)
			continue
		}

		m.expiresRequest(*w, i, emit)
		if i < m.callers {
			m.caller(w, i, emit)
		}
	}

	if w.busy {
		idle := *w
		idle.busy = false
		emit(event{kind: "is no longer busy", who: busyMember, by: byOthers}, &idle)
	}

	server := m.firstUpExcept(w, nobody)
	if w.leader < 0 {
		return
	}
	if m.held(w) != nobody {
		m.submit(*w, server, request{kind: asksResume}, emit)
	}
	if w.budget.restart > 0 {
		m.submit(*w, server, request{kind: asksRestart}, emit)
	}
	if w.budget.halt > 0 {
		m.submit(*w, server, request{kind: findsRewind}, emit)
	}
}

// evicts emits the eviction of member i, which is down, from a fleet. Beside a rollback, only the holder is evicted:
// the search of fleets has the others.
func (m *model) evicts(w world, i int, emit func(event, *world)) {
	mayBeEvicted := m.budget.back == 0 || m.holder(&w) == i
	if m.fleet() && w.in(i) && w.m[i].at == isDead && mayBeEvicted {
		w.out |= 1 << i
		emit(event{kind: "is evicted", who: i, by: byOthers}, &w)
	}
}

// caller emits what the caller on the machine of member i, which is up, can do.
func (m *model) caller(w *world, i int, emit func(event, *world)) {
	m.callerStops(*w, i, emit)
	m.reboots(*w, i, emit)

	// A caller that may stop can still send requests, because it may have missed the reply. One whose member is held
	// reboots it once more.
	state := w.m[i].upkeep.caller
	sendsRequests := state == callerAsks || state == callerMayStop || m.held(w) == i
	if !sendsRequests || w.leader < 0 {
		return
	}
	m.submit(*w, i, request{kind: asksWithdraw, subject: i}, emit)
	m.submit(*w, i, request{kind: asksDrain, subject: i}, emit)
	if other := m.firstUpExcept(w, i); other != nobody { // as with "drain MEMBER"
		m.submit(*w, other, request{kind: asksDrain, subject: i}, emit)
	}
}

// callerStops emits the stop of member i by its caller, without a reboot. The process records the request to stop,
// unless that write fails.
func (m *model) callerStops(w world, i int, emit func(event, *world)) {
	if !w.m[i].upkeep.caller.hasYes() {
		return
	}
	stop := func(w world, e event) {
		m.exitProcess(&w, i, isDead)
		w.m[i].upkeep.caller = callerDone
		emit(e, &w)
	}

	if w.budget.fail > 0 {
		unrecorded := w
		unrecorded.budget.fail--
		stop(unrecorded, event{kind: "is stopped by its caller, and cannot record that", who: i, by: byOthers})
	}

	if w.leader >= 0 {
		e := event{kind: "is stopped by its caller", who: i, by: byOthers}
		if a := m.answer(&w, i, request{kind: notesStop}); a.writes {
			e.bad = m.first(a.flaw, m.setRun(&w, a.run, byMember))
		}
		stop(w, e)
	}
}

// reboots emits the reboot of the machine of member i by its caller. The process, if there is one, records nothing.
func (m *model) reboots(w world, i int, emit func(event, *world)) {
	if !w.m[i].upkeep.caller.hasYes() || w.m[i].downForTurn() {
		return
	}

	m.exitProcess(&w, i, isDead)
	w.m[i].upkeep.caller = callerDone

	// The boot that the record or a pending write names is now an earlier one.
	afterReboot := func(run uint32) uint32 {
		return m.next(nextKey{what: "reboot", run: run, who: i}, func(v View) runstate.Run {
			if restartTurnOf(&v.Run, v.Self) != nil && v.Run.Leaving.Machine != "" {
				v.Run.Leaving.Machine = earlierBoot
			}
			return v.Run
		})
	}
	w.run = afterReboot(w.run)
	for k := range m.n {
		if d := m.pends.all[w.m[k].pend]; d.do == ActSwap || d.run != 0 {
			d.run = afterReboot(d.run)
			w.m[k].pend = m.pends.id(d)
		}
	}
	emit(event{kind: "is rebooted by its caller", who: i, by: byOthers}, &w)
}

// firstUpExcept returns the first member other than except that is up, or nobody.
func (m *model) firstUpExcept(w *world, except int) int {
	for i := range m.n {
		if i != except && w.healthy(i) {
			return i
		}
	}
	return nobody
}

// servesLaunches reports whether operators ask member i to begin a run. In a prompt search, one member stands for all
// but the holder, which in its own view would normally count itself as healthy.
func (m *model) servesLaunches(w *world, i int) bool {
	if !w.healthy(i) || !w.in(i) {
		return false
	}

	holder := m.holder(w)
	return !m.prompt || i == holder || i == m.firstUpExcept(w, holder)
}

// submit emits the effects of the request r at member i, if it has any. It returns the answer. A run that the answer
// admits is left to the caller.
func (m *model) submit(w world, i int, r request, emit func(event, *world)) *answer {
	a := m.answer(&w, i, r)
	before := w
	e := event{kind: string(r.kind), who: i, by: byOthers, bad: m.judgeAnswer(&w, r, a)}

	if a.writes {
		e.bad = m.first(e.bad, a.flaw, m.setRun(&w, a.run, writerOf(r, a)))
	}
	m.applyAnswer(&before, &w, r, a)

	if w != before || m.counts(e.bad) {
		if r.kind == asksDrain || r.kind == asksWithdraw {
			e.kind += " " + memberName(r.subject)
		}
		e.to = a.String()
		emit(e, &w)
	}
	return a
}

// writerOf returns who writes the run in the answer a to r.
func writerOf(r request, a *answer) writer {
	switch {
	case a.yes:
		return byYes
	case a.begins:
		return byNewRestart
	case r.kind == asksCancel:
		return byCancel
	}
	return byOperator
}

// applyAnswer updates the callers, the budgets and what the members know, after the answer a to r has turned the world
// before into w.
func (m *model) applyAnswer(before, w *world, r request, a *answer) {
	if a.yes {
		w.m[r.subject].upkeep.caller = callerMayStop
	}

	// An operator who acts on a held member has undone the patch, or accepts it.
	if m.held(before) != nobody && a.writes && (a.begins || r.kind == asksResume) {
		w.patchIsBad = false
	}

	if a.begins && a.writes { // the record has another restart now
		w.rollbackOwed = false
		w.rollbackWaits = false // an operator repeats a rollback sooner than a whole restart ends
		for i := range m.n {
			u := &w.m[i].upkeep
			u.drainedFor = u.drainedFor.aged()
			u.asksIn = u.asksIn.aged()
		}
	}

	switch r.kind {
	case asksRestart:
		if a.begins {
			w.budget.restart--
		}

	case findsRewind:
		w.budget.halt--

	case asksCancel:
		if w.run == before.run {
			break
		}
		w.budget.cancel--
		w.rollbackOwed = false
		if holder := m.holder(before); holder != nobody && w.m[holder].upkeep.caller == callerMayStop {
			w.m[holder].upkeep.caller = callerUnprotected
		}

	case asksRollback:
		wasDraining := isDraining(&m.runs.all[before.run])
		withdrawn := !isDraining(&m.runs.all[w.run])
		if wasDraining && (withdrawn || a.refusal.Reason == reasons.Drained) {
			w.rollbackWaits = true
		}
	}
}

// String describes a for a trace.
func (a *answer) String() string {
	switch {
	case a.yes:
		return "yes"
	case a.begins:
		return "it begins"
	}
	return a.refusal.Message
}

// leftOut reports whether the run on record goes on without member i, because it was drained.
func (m *model) leftOut(w *world, i int) bool {
	return slices.Contains(m.runs.all[w.run].Forgotten, memberName(i))
}
