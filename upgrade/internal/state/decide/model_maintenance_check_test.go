package decide

import (
	"reflect"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// Invariants 1 to 4, 6 and 13 hold for the turns of a rolling restart as for those of a run. These are the others of
// maintenance. They count the members that are up from the world, and never use the gates.
//
//	32  a restart or drain changes no other field of the run
//	33  a finished restart has given its members a new process, and a bad setting reaches only one member
//	34  no member is stopping once its restart has ended, since a run may then begin
//	35  a caller is told yes only while its member is drained, holds the reservation, and the others can spare it
//	36  a member is accepted only once a new process has stayed ready, and does not only fail its requests; only that,
//	    after its caller has stopped it, or an operator ends a reservation
//	37  no more members may stop or are restarting than the quorum or MinAvailable allows; a yes counts until an
//	    operator has cancelled it
//	38  only the caller's request makes a reservation
//	39  nothing begins beside a restart or drain, except a rollback beside a reservation and what 45 and 46 allow;
//	    neither begins in a run, and no drain succeeds in one
//	40  such a rollback never gives a turn to a holder that has yet to stop, and never counts it as up
//	41  a rollback that the holder blocks names it, and no drain begins before the rollback is repeated
//	42  while the holder is evicted, every other drain fails
//	43  leadership is never transferred to a member that is down, or may stop
//	44  a restart or drain never transfers leadership to another release that has failed or was rolled back
//	45  while a member is held, its own restart or drain, resume, an upgrade and a rollback go ahead
//	46  a drain goes ahead of one whose member is busy
//	47  a holder that a rollback has left out follows it, before it is accepted and before the next drain begins; it
//	    does not once an operator has cancelled, or the rollback has failed
//	L5  a rolling restart can reach an end at which no member is drained; without a timeout if nothing is at fault
//	L6  the members alone can reach an end at which only a holder is out of rotation, even if no machine returns
//	L7  a drained leader can give up leadership without a timeout, if another member can lead

// checkOtherFields checks invariant 32 for a write of a restart or drain that replaces old with next.
func checkOtherFields(old *runstate.Run, next runstate.Run) string {
	next.Restart = old.Restart
	next.Leaving = old.Leaving
	if !reflect.DeepEqual(&next, old) {
		return "32: a restart or drain changes another field of the run"
	}
	return ""
}

// checkHealthGate checks invariant 36 as the member with the view v accepts its new process.
func checkHealthGate(v *View) string {
	local := &v.Local.Restart
	onlyFails := local.Obstacle != nil && local.Obstacle.Reason == reasons.RequestsFail

	// A rollback that cannot go on without this member comes first. It replaces the failing binary.
	wait := v.Run.WaitsFor()
	blocksRollback := v.Run.Kind == tracking.KindRollback && wait != nil && slices.Contains(wait.Because, v.Self)

	switch {
	case onlyFails && !blocksRollback:
		return "36: a member is accepted that only fails its requests"
	case !onlyFails && !local.Confirmed:
		return "36: a member is accepted before its new process has stayed ready"
	}
	return ""
}

// checkSecondBadRestart checks invariant 33 as member i stops for a rolling restart.
func (m *model) checkSecondBadRestart(w *world, i int) string {
	for k := range m.n {
		if m.badSetting && k != i && w.m[k].upkeep.restarted {
			return "33: a bad setting reaches a second member"
		}
	}
	return ""
}

// checkRollbackWait checks invariant 41 for a step that member with the view v takes in a run.
func checkRollbackWait(v *View, step *Step) string {
	holder := v.Holder()
	_, listed := v.MemberOf(holder)
	wait := step.Run.Waiting

	lacksQuorum := step.Do == ActSwap && v.Run.Waiting == nil && wait != nil && wait.Reason == reasons.QuorumAtRisk
	if listed && lacksQuorum && !slices.Contains(wait.Because, holder) {
		return "41: a rollback waits without naming the holder"
	}
	return ""
}

// judgeInMaintenance judges the decision d of member i by invariants 3, 4, 6, 40, 43, 44 and 47.
func (m *model) judgeInMaintenance(w *world, i int, d decision) string {
	if !m.maintains() {
		return ""
	}

	pending := &m.pends.all[d.pend]
	switch {
	case pending.do == ActRestart:
		return m.judgeRestart(w, i)

	case pending.do == ActTransferLeadership:
		if m.holder(w) == i {
			m.reach(holderResigns)
		}
		if to := memberIndex(pending.to); !w.healthy(to) || m.mayLeave(w, to) {
			return "43: leadership is transferred to a member that is down, or may stop"
		}
		return m.checkSuccessorsRelease(w, i, memberIndex(pending.to))

	case d.inRestart:
		if d.accepts > 0 && m.owesRollback(w, i) {
			return "47: a member is accepted before it has followed the rollback"
		}
		if d.permits > 0 && w.busy && d.permits-1 > busyMember {
			m.reach(busyOvertaken)
		}
		if d.grants > 0 && d.grants-1 == int(w.leader) && len(m.restartOf(w).Pending) > 1 {
			return "6: the leader is granted its restart before all others are done"
		}

	case d.grants > 0 || d.permits > 0:
		return m.judgeGateBesideHolder(w, max(d.grants, d.permits)-1)
	}
	return ""
}

// checkSuccessorsRelease checks invariant 44 as member i transfers leadership to successor.
func (m *model) checkSuccessorsRelease(w *world, i, successor int) string {
	run := &m.runs.all[w.run]
	inRestart := m.restartTurn(w, i) != nil && m.turn(w, i) == nil
	newIsBad := run.Kind == tracking.KindRollback || run.Status == tracking.Failed && run.Reason != reasons.Cancelled

	if inRestart && newIsBad && w.m[successor].bin == newBinary && w.m[i].bin != newBinary {
		return "44: leadership is transferred to a release that has failed or was rolled back"
	}
	return ""
}

// owesRollback reports whether a rollback has finished without member i, which has yet to follow it.
func (m *model) owesRollback(w *world, i int) bool {
	finished := m.runs.all[w.run].Status == tracking.Finished
	return w.rollbackOwed && finished && m.leftOut(w, i) && w.m[i].bin == newBinary
}

// judgeRestart judges the decision of member i to stop for a rolling restart.
func (m *model) judgeRestart(w *world, i int) string {
	turn := m.restartTurn(w, i)
	if !Permitted(turn) || turn.Answer != nonceName(w.m[i].upkeep.nonce) {
		return "4: stops for a restart without a permission for its request"
	}
	if int(w.leader) == i && !m.fixed && m.othersUp(w, i) > 0 {
		return "3: the leader stops for a restart while it leads"
	}
	return ""
}

// judgeGateBesideHolder checks invariant 40 as a run lets member i pass a gate.
func (m *model) judgeGateBesideHolder(w *world, i int) string {
	// The callers know of a yes even if the run has dropped the reservation from the record.
	told := slices.IndexFunc(w.m[:m.n], func(p peer) bool { return p.upkeep.caller == callerMayStop })

	switch {
	case told == i:
		return "40: the holder has a turn in a rollback"
	case (told != nobody || m.holder(w) != nobody) && !m.spare(w, i):
		return "40: a gate of a rollback counts the holder as up"
	}
	return ""
}

// judgeAnswer judges the answer a to the request r in w, by invariants 35, 39, 41, 42 and 45 to 47.
func (m *model) judgeAnswer(w *world, r request, a *answer) string {
	if bad := m.checkGoesAhead(w, r, a); m.counts(bad) {
		return bad
	}

	switch r.kind {
	case asksDrain:
		return m.first(m.checkYes(w, r.subject, a), m.checkBeginning(w, r, a), m.checkDrainRefused(w, r, a))
	case asksRestart:
		return m.checkBeginning(w, r, a)
	case asksRollback:
		return m.checkBlockedRollback(w, a)
	}
	return ""
}

// overtakes reports whether r may replace the drain or rolling restart in progress in w, by invariants 45 and 46.
func (m *model) overtakes(w *world, r request) bool {
	run := &m.runs.all[w.run]
	held := heldIn(run)

	switch r.kind {
	case asksDrain:
		return r.subject == held || r.subject != busyMember && isDraining(run) && waitsForBusy(run)
	case asksRestart:
		return held != nobody && (!m.restartsLast || held == m.n-1)
	case asksResume, asksStart, asksRollback:
		return held != nobody
	}
	return false
}

// checkGoesAhead checks invariants 45 and 46 for the answer a to r, unless something else may be in the way.
func (m *model) checkGoesAhead(w *world, r request, a *answer) string {
	run := &m.runs.all[w.run]
	if !m.overtakes(w, r) {
		return ""
	}

	// A rollback first makes a rolling restart end.
	goesAhead := a.begins || a.writes && a.refusal.Reason == ""
	endsAlready := run.Restart.Wish == tracking.Cancel || run.Restart.RollbackWaits
	allUp := int(w.up(m.n)) == 1<<m.n-1
	inTheWay := endsAlready || !allUp || run.Status == tracking.Working

	switch {
	case goesAhead && heldIn(run) != nobody:
		m.reach(heldOvertaken)
	case goesAhead:
		m.reach(busyOvertaken)
	case inTheWay:
	case heldIn(run) != nobody:
		return "45: a held member blocks what may be its fix"
	default:
		return "46: a busy member blocks another drain"
	}
	return ""
}

// checkYes checks invariant 35 for the answer a to the caller of member i.
func (m *model) checkYes(w *world, i int, a *answer) string {
	if !a.yes {
		return ""
	}

	run := &m.runs.all[w.run]
	if a.writes {
		run = &m.runs.all[a.run]
	}

	switch {
	case w.m[i].upkeep.drainedFor != recordedRestart:
		return "35: a caller is told yes while its member is not drained"
	case holderIn(run) != i:
		return "35: a caller is told yes without the reservation"
	case !m.spare(w, i):
		return "35: a caller is told yes while the others cannot spare its member"
	}
	return ""
}

// checkBeginning checks invariant 39 for the answer a to a request for a restart or drain.
func (m *model) checkBeginning(w *world, r request, a *answer) string {
	run := &m.runs.all[w.run]
	switch {
	case (a.begins || a.yes) && run.Status == tracking.Working:
		return "39: a restart or drain begins or succeeds during a run"
	case a.begins && run.Restart.InProgress() && !m.overtakes(w, r):
		return "39: a restart or drain begins beside another"
	}
	return ""
}

// checkDrainRefused checks invariants 41, 42 and 47 for the answer a to a request for a drain.
func (m *model) checkDrainRefused(w *world, r request, a *answer) string {
	if a.begins && w.rollbackWaits && !m.overtakes(w, r) {
		return "41: a drain begins before a rollback is repeated"
	}
	for i := range m.n {
		if a.begins && m.owesRollback(w, i) && !m.overtakes(w, r) {
			return "47: a drain begins before a member has followed the rollback"
		}
	}

	if holder := m.holder(w); holder != nobody && !w.in(holder) {
		m.reach(holderEvicted)
		if a.refusal.Reason != reasons.DrainLost {
			return "42: a drain does not fail although the holder was evicted"
		}
	}
	return ""
}

// checkBlockedRollback checks invariant 41 for the answer a to a request for a rollback.
func (m *model) checkBlockedRollback(w *world, a *answer) string {
	holder := m.holder(w)
	if holder == nobody || !w.in(holder) || a.refusal.Reason == "" {
		return ""
	}

	if a.refusal.Reason == reasons.Drained && a.refusal.Member == memberName(holder) {
		m.reach(rollbackBlocked)
		return ""
	}
	if onlyCause := m.othersUp(w, holder) == m.n-1; onlyCause {
		return "41: a rollback is refused without naming the holder"
	}
	return ""
}

// judgeRestartWrite judges the write that has replaced old with the run of w, by invariants 33, 34, 36, 38, 39 and 47.
func (m *model) judgeRestartWrite(w *world, old *runstate.Run, by writer) string {
	run := &m.runs.all[w.run]
	m.noteMilestones(w, old)

	beginsRun := run.Status == tracking.Working && (old.Status != tracking.Working || old.ID != run.ID)
	if beginsRun && by != byOperator && !old.GoesBack() {
		if !w.rollbackOwed {
			return "47: a member repeats a rollback that has lapsed"
		}
		m.reach(holderFollows)
	}
	if run.Status == tracking.Failed || run.Wish == tracking.Cancel || beginsRun && by != byOperator {
		w.rollbackOwed = false
	}

	// An operator may replace a restart or drain whose member is held or busy. judgeAnswer has judged that request.
	replaced := by == byNewRestart || beginsRun && by == byOperator && heldIn(old) != nobody
	if !old.Restart.InProgress() || replaced {
		m.forgetRestarts(w)
		return ""
	}

	besideHolder := run.Kind == tracking.KindRollback && holderIn(old) != nobody
	if beginsRun && !besideHolder && m.counts("39: a run begins beside a restart or drain") {
		return "39: a run begins beside a restart or drain"
	}

	if old.Restart.Drain {
		return m.checkReservation(w, old, by)
	}
	if !run.Restart.InProgress() {
		return m.checkEndOfRestart(w, old.Restart)
	}
	return ""
}

// checkReservation checks invariants 36 and 38 for a write that has replaced old, in which a drain is in progress.
func (m *model) checkReservation(w *world, old *runstate.Run, by writer) string {
	run := &m.runs.all[w.run]
	holder := holderIn(old)

	if holder == nobody {
		permits := run.Restart.InProgress() && Permitted(run.Restart.Turn)
		if (permits || holderIn(run) != nobody) && by != byYes {
			return "38: a drained member may stop although its caller was not told yes"
		}
		return ""
	}

	if holderIn(run) == holder || by == byCancel {
		return ""
	}

	if w.m[holder].upkeep.caller == callerMayStop {
		return "36: a reservation ends before its caller has stopped the member"
	}

	// In a search with delays, the accepted process may have exited since the decision.
	turn := old.Restart.Turn
	if turn.State != tracking.Accepted || turn.NewBoot == "" || m.prompt && !w.hasNewProcess(old, holder) {
		return "36: a reservation ends without a healthy new process or a cancellation"
	}
	return ""
}

// checkEndOfRestart checks invariants 33 and 34 as the rolling restart was has ended in w.
func (m *model) checkEndOfRestart(w *world, was *tracking.Restart) string {
	finished := m.restartOf(w) != nil && m.restartOf(w).Status == tracking.Finished

	for i := range m.n {
		p := &w.m[i]
		if m.pends.all[p.pend].do == ActRestart && !p.upkeep.expired {
			return "34: the restart has ended, and " + memberName(i) + " is still stopping"
		}

		// A fleet goes on without the members that it has evicted.
		wanted := len(was.Named) == 0 || slices.Contains(was.Named, memberName(i))
		excused := m.fleet() && w.budget.crash < m.budget.crash
		if finished && wanted && !excused && !p.upkeep.renewed {
			return "33: the restart has finished, and " + memberName(i) + " has no new process"
		}
	}

	m.forgetRestarts(w)
	return ""
}

// forgetRestarts clears what invariant 33 has noted about the last rolling restart.
func (m *model) forgetRestarts(w *world) {
	for i := range m.n {
		w.m[i].upkeep.restarted = false
		w.m[i].upkeep.renewed = false
	}
}

// breaksInMaintenance judges a world by invariant 37.
func (m *model) breaksInMaintenance(w *world) string {
	if !m.maintains() {
		return ""
	}

	leaving := 0
	for i := range m.n {
		if m.mayLeave(w, i) {
			leaving++
		}
	}
	if leaving > max(m.n-m.needed(m.n), 1) {
		return "37: too many members may stop or are restarting"
	}
	return ""
}

// mayLeave reports whether member i has a permission to stop, or has used one and is not back yet.
func (m *model) mayLeave(w *world, i int) bool {
	p := &w.m[i]
	if p.upkeep.caller == callerMayStop || m.holder(w) == i || Permitted(m.restartTurn(w, i)) {
		return true
	}
	if turn := m.turn(w, i); turn != nil && IsRestarting(*turn) {
		return true
	}

	switch m.pends.all[p.pend].do {
	case ActInstallAndRestart:
		return !p.late
	case ActRestart:
		return !p.upkeep.expired
	case ActCatchUp:
		return true
	}
	return false
}

// maintenanceKind completes k for L2, and for L5 to L7.
func (m *model) maintenanceKind(w *world, k *liveKind) {
	if !m.maintains() {
		return
	}

	run := &m.runs.all[w.run]
	holder := holderIn(run)
	halted := run.Fleet.Halted != ""

	// A run may need the holder, whose caller need not stop it. A halted fleet waits for an operator, and one
	// that has skipped members may need a timeout to finish.
	k.paused = k.paused || halted
	if holder != nobody || m.fleet() {
		k.mustFinish = false
	}

	someoneDrained := slices.ContainsFunc(w.m[:m.n], func(p peer) bool { return p.upkeep.nonce > 0 })
	k.restarting = someoneDrained || run.Restart.InProgress() && !run.Restart.Drain
	k.restartAtFault = m.restartIsAtFault(w)

	if w.leader < 0 {
		cannotElect := m.fixed || m.lost(w)
		k.settled = cannotElect
		k.leaderServes = cannotElect
		return
	}

	leader := int(w.leader)
	k.settled = m.isSettled(w)
	k.leaderServes = w.m[leader].upkeep.drainedFor == noRestart || m.fixed || !m.hasSuccessor(w, leader)
}

// restartIsAtFault reports whether a rolling restart in w may need a timeout to end. That is so if the members have
// different binaries, too, since a leader waits rather than choose a release that has failed.
func (m *model) restartIsAtFault(w *world) bool {
	for i := range m.n {
		p := &w.m[i]
		if p.unhealthy || p.file != w.m[0].file || p.at == isLeaving {
			return true
		}
	}
	return m.badSetting || m.badPatch || w.busy
}

// hasSuccessor reports whether a member with the binary of leader is up, and has no permission to stop.
func (m *model) hasSuccessor(w *world, leader int) bool {
	for i := range m.n {
		if i != leader && w.healthy(i) && !m.mayLeave(w, i) && w.m[i].bin == w.m[leader].bin {
			return true
		}
	}
	return false
}

// isSettled reports whether w is an end for L6: no work is left, and only a holder is out of rotation.
func (m *model) isSettled(w *world) bool {
	run := &m.runs.all[w.run]
	holder := holderIn(run)

	for i := range m.n {
		if w.m[i].upkeep.drainedFor != noRestart && i != holder {
			return false
		}
	}

	if holder == nobody && run.Restart.InProgress() {
		return false
	}
	if holder != nobody && w.hasNewProcess(run, holder) && !w.m[holder].unhealthy && heldIn(run) != holder {
		return false
	}
	return run.Status != tracking.Working || run.Fleet.Halted != ""
}

// restartBeside requests a restart while r is on record. That must be refused if r may still restart a member, and
// otherwise leave r as it is.
func restartBeside(r *runstate.Run) (broken string) {
	v := View{Run: *r, Members: []cluster.Member{{ID: "m1"}}}
	next, err := v.BeginRestart(tracking.Restart{Rules: tracking.Rules{AllowOutage: true}})
	if err != nil {
		return ""
	}

	mayRestart := len(r.Turns) > 0 || r.GoesBack() || r.Status == tracking.Working
	if mayRestart || checkOtherFields(r, *next) != "" {
		return "25: a rolling restart begins beside a run, or changes it"
	}
	return ""
}

// A milestone is an event that a search must meet. Otherwise its invariants might hold only because nothing happens.
type milestone string

const (
	allRebooted      milestone = "every caller has stopped its member, and the last one is back"
	holderResigns    milestone = "a holder that was elected transfers leadership"
	holderEvicted    milestone = "a drain is refused because the holder was evicted"
	rollbackBlocked  milestone = "a rollback is refused because of the holder"
	rollbackBeside   milestone = "a rollback finishes beside a reservation"
	rollbackFinishes milestone = "a rollback finishes"
	upgradeFinishes  milestone = "an upgrade finishes"
	restartFinishes  milestone = "a rolling restart finishes"
	catchUpBeside    milestone = "a member catches up beside a reservation"
	holderFollows    milestone = "a holder repeats the rollback that has left it out"
	heldOvertaken    milestone = "a request goes ahead while a member is held"
	busyOvertaken    milestone = "a member goes ahead of a busy one"
	allFourFinish    milestone = "an upgrade, a rollback, a rolling restart and a drain finish, in any order"
)

// reach notes that the search has met what.
func (m *model) reach(what milestone) { m.met[what] = true }

// noteMilestones notes the milestones of the write that has replaced old with the run of w.
func (m *model) noteMilestones(w *world, old *runstate.Run) {
	run := &m.runs.all[w.run]

	if old.Status == tracking.Working && run.Status == tracking.Finished {
		switch {
		case run.Kind != tracking.KindRollback:
			m.reach(upgradeFinishes)
		case holderIn(run) != nobody:
			m.reach(rollbackBeside)
		default:
			m.reach(rollbackFinishes)
		}
	}

	if !old.Restart.InProgress() || run.Restart == nil || run.Restart.Status != tracking.Finished {
		return
	}
	if !old.Restart.Drain {
		m.reach(restartFinishes)
	}

	waiting := slices.ContainsFunc(w.m[:m.callers], func(p peer) bool { return p.upkeep.caller != callerDone })
	if holderIn(old) == nobody || waiting {
		return
	}
	m.reach(allRebooted)

	rolledBack := run.Kind == tracking.KindRollback && run.Status == tracking.Finished
	if m.begins == staged && rolledBack && w.budget.restart < m.budget.restart {
		m.reach(allFourFinish)
	}
}
