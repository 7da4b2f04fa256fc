package decide

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A writer is who writes the run, as far as the invariants and variants tell them apart.
type writer uint8

const (
	byMember     writer = iota
	byOwnTurn           // a member, in a step of its own turn
	byOperator          // any request but those below
	byNewRestart        // the request that begins a drain or rolling restart
	byYes               // the request of a caller that is told yes
	byCancel            // the cancellation of a drain or rolling restart
)

// writer returns who writes the run for d.
func (d *pend) writer() writer {
	if d.own {
		return byOwnTurn
	}
	return byMember
}

// setRun applies a successful write of the run, which invalidates the pending writes of others. It returns the violated
// invariant, if any.
func (m *model) setRun(w *world, id uint32, by writer) string {
	before := w.run
	own := by == byOwnTurn
	if m.twoKeys() {
		id = m.merged(before, id, own)
	}
	w.run = id

	for i := range m.n {
		if p := w.m[i].pend; p != 0 {
			w.m[i].pend = m.stale(p, own)
		}
	}

	for k := range w.ops {
		if w.ops[k].who >= 0 {
			w.ops[k] = operator{who: -1} // the operator rereads the run, and finds nothing to retry
		}
	}

	bad := m.judge(before, w)
	if m.maintains() {
		return m.first(bad, m.judgeRestartWrite(w, &m.runs.all[before], by))
	}
	return bad
}

// stale returns what remains of a pending step after the run has changed.
func (m *model) stale(id uint32, own bool) uint32 {
	d := m.pends.all[id]
	if m.twoKeys() && d.own != own {
		return id // another key has changed
	}

	to, ok := m.stales[id]
	if !ok {
		switch {
		case d.do == ActWritePlan: // the plan has a key of its own
			to = id
		case d.do == ActSwap || d.done: // its swap would be lost
			to = 0
		case !d.fresh:
			to = id
		default: // it still has its local effect
			d.fresh = false
			to = m.pends.id(d)
		}
		m.stales[id] = to
	}

	return to
}

// arrows lists the states that a turn may enter from each state, for invariant 11.
var arrows = map[tracking.State]string{
	"":                  "granted",
	tracking.Granted:    "claimed failed",
	tracking.Claimed:    "claimed prepared rejoining failed",
	tracking.Prepared:   "prepared claimed restarting rejoining failed",
	tracking.Restarting: "prepared claimed rejoining failed",
	tracking.Rejoining:  "rejoining accepted failed",
	tracking.Accepted:   "failed",
}

func ended(s tracking.Status) bool { return s == tracking.Finished || s == tracking.Failed }

// judge checks one change of the run, and returns the violated invariant, if any.
func (m *model) judge(before uint32, w *world) string {
	old := &m.runs.all[before]
	run := &m.runs.all[w.run]

	for i := range run.Turns {
		if bad := m.judgeTurn(w, old, &run.Turns[i]); bad != "" {
			return bad
		}
	}

	if old.ID == run.ID && ended(old.Status) {
		turnsGoOn := len(run.Turns) > 0 && !slices.Equal(old.Turns, run.Turns)
		if run.Status == tracking.Working || turnsGoOn {
			return fmt.Sprintf("9: something is permitted after the run was %s", old.Status)
		}
	}

	if run.Status == tracking.Finished && old.Status != run.Status {
		return m.checkFinish(w, run)
	}

	cancels := run.Status == tracking.Failed && old.Status != run.Status && run.Reason == "Cancelled"
	removesCancelled := run.Status == tracking.None && old.Reason == "Cancelled"
	if run.Restart != nil { // a rolling restart or drain has begun since the end of the run
		removesCancelled = false
	}
	if cancels || removesCancelled {
		return m.checkCancellation(w)
	}
	return ""
}

// judgeTurn checks a turn of the run that has replaced old, by invariants 7, 11 and 18.
func (m *model) judgeTurn(w *world, old *runstate.Run, turn *tracking.Turn) string {
	i := memberIndex(turn.Member)
	var from tracking.State
	if was := old.Turn(turn.Member); was != nil {
		from = was.State
	}

	if from == "" {
		failsLate := m.replaced(w, i) || turn.Reason == reasons.LeaderFailed
		if turn.State == tracking.TurnFailed && failsLate {
			return "" // not a grant, but a failure after acceptance
		}
		if bad := m.duringTrial(w); m.counts(bad) {
			return bad
		}
	}

	if turn.State == tracking.Accepted && !m.replaced(w, i) && w.m[i].bin != m.target(w) {
		return "7: accepted, and does not run the target"
	}
	if from != turn.State && !strings.Contains(arrows[from], string(turn.State)) {
		return fmt.Sprintf("11: the turn of %s goes from %q to %q", turn.Member, from, turn.State)
	}
	return ""
}

// checkFinish checks that every member of a finished run has the target installed, and runs it. A fleet lets members
// catch up later: its own search has the rules for that.
func (m *model) checkFinish(w *world, run *runstate.Run) string {
	if m.fleet() {
		return ""
	}

	target := m.target(w)
	for i := range m.n {
		inPlan := hasBit(w.frozen, i) || slices.Contains(run.Joined, memberName(i)) // otherwise it joined later
		if !inPlan || !w.in(i) || m.replaced(w, i) || m.leftOut(w, i) {
			continue
		}

		if w.m[i].bin != target || w.m[i].file != target {
			return fmt.Sprintf("8: finished, and %s does not run the target", memberName(i))
		}
	}
	return ""
}

// checkCancellation checks that a cancellation leaves nothing in flight. A queued rollback may begin while a member
// that the previous run abandoned is down; that member takes no part until it has run its checks.
func (m *model) checkCancellation(w *world) string {
	run := runNumber(m.runs.all[w.run].ID)

	for i := range m.n {
		p := &w.m[i]
		outsideRollback := run >= firstBack && m.reports.all[p.report].checked != run+1
		if !w.in(i) || p.returned || outsideRollback {
			continue
		}

		aboutToRestart := m.pends.all[p.pend].do == ActInstallAndRestart && !p.late
		if aboutToRestart || p.downForTurn() || p.file != p.bin {
			return fmt.Sprintf("14: cancelled, and %s still restarts", memberName(i))
		}
		if turn := m.turn(w, i); turn != nil {
			return fmt.Sprintf("14: cancelled, and the turn of %s is %s", memberName(i), turn.State)
		}
	}
	return ""
}

// reportsVersionsCorrectly reports whether the final message that member i writes for a cancelled run has every
// member's version right. Members that have not reported in this run must be marked as such.
func (m *model) reportsVersionsCorrectly(w *world, i int) bool {
	run := runNumber(m.runs.all[w.run].ID) + 1
	for k := range m.n {
		if k == i || !w.in(k) || m.replaced(w, k) {
			continue
		}

		report := &m.reports.all[m.known(w, i, k)]
		ofThisRun := report.holds == run || report.checked == run || report.last[0] == run
		if ofThisRun && !report.trial && report.bin != w.m[k].bin {
			return false
		}
	}
	return true
}

// counts reports whether a violation ends the search. All do, unless the search looks for one particular invariant.
func (m *model) counts(bad string) bool {
	if bad == "" {
		return false
	}
	if m.only == "" || m.only == invariantOf(bad) {
		return true
	}
	return strings.Contains(m.only, ":") && strings.HasPrefix(bad, m.only)
}

// first returns the first of these violations that counts, or "".
func (m *model) first(violations ...string) string {
	if i := slices.IndexFunc(violations, m.counts); i >= 0 {
		return violations[i]
	}
	return ""
}

// invariantOf returns the name of the invariant that the message bad begins with.
func invariantOf(bad string) string {
	name, _, _ := strings.Cut(bad, ":")
	return name
}

// breaks returns the invariant that w violates, if any.
func (m *model) breaks(w *world) string {
	down := 0
	for i := range m.n {
		if w.in(i) && w.m[i].downForTurn() {
			down++
		}
	}

	// The members of a fleet also catch up without a turn, which invariant 37 limits.
	if down > m.plan.Rules.MaxUnavailable && !m.fleet() {
		return fmt.Sprintf("1: %d members are down by our own hand", down)
	}

	return m.first(m.lastOldVoter(w), m.breaksInWait(w), m.breaksInMaintenance(w))
}

// kind classifies w for the liveness checks.
func (m *model) kind(w *world) liveKind {
	run := &m.runs.all[w.run]

	// A cluster that has shrunk to two voters waits for a third, or for the operator.
	shrunk := m.n > 2 && m.voters(w) == 2 && !m.fleet()
	k := liveKind{
		ended:    m.hasEnded(w),
		finished: run.Status == tracking.Finished,
		paused:   run.Wish == tracking.Pause || shrunk,
	}

	goesOn := run.Status == tracking.Working && run.Wish == tracking.Go && !k.paused
	k.mustFinish = goesOn && !m.mayNotFinish(w)

	for i := range m.n {
		if p := &w.m[i]; p.at == isUp && (p.needsCleanup() || p.trial) {
			k.untidy = true
		}
	}

	m.roleKind(w, &k)
	m.maintenanceKind(w, &k)
	return k
}

// hasEnded reports whether the run has ended or not begun, and neither its removal nor a queued rollback is due.
func (m *model) hasEnded(w *world) bool {
	run := &m.runs.all[w.run]
	switch run.Status {
	case tracking.Staged, tracking.Finished:
		return true
	case tracking.None:
		return !run.GoesBack() || !m.anyNew(w)
	case tracking.Failed:
		return run.Wish != tracking.Cancel
	}
	return false
}

// mayNotFinish reports whether a failure in w exempts the run from L2.
func (m *model) mayNotFinish(w *world) bool {
	run := &m.runs.all[w.run]
	for _, turn := range run.Turns {
		if turn.State == tracking.TurnFailed || !w.in(memberIndex(turn.Member)) {
			return true
		}
	}

	for i := range m.n {
		p := &w.m[i]
		if p.trouble || p.unhealthy || m.replaced(w, i) {
			return true
		}
		if p.stall != applies && run.Kind != tracking.KindRollback {
			return true
		}
		if m.aboutToRecordFailure(w, i) { // a timeout has expired, and only has to be recorded
			return true
		}
	}
	return false
}

// aboutToRecordFailure reports whether the pending write of member i will fail the run, or its own turn.
func (m *model) aboutToRecordFailure(w *world, i int) bool {
	d := &m.pends.all[w.m[i].pend]
	if !d.fresh || !d.writesRun() {
		return false
	}

	next := &m.runs.all[d.run]
	if next.Status == tracking.Failed {
		return true
	}
	turn := next.Turn(memberName(i))
	return turn != nil && turn.State == tracking.TurnFailed
}

// describe formats an event for a trace.
func (m *model) describe(e event) string {
	s := e.kind
	if e.who >= 0 {
		s = memberName(e.who) + " " + s
	}

	if e.kind == "loads" || e.kind == "does" || e.kind == "fails" {
		s += ": " + m.describePend(m.pends.all[e.aux])
	}
	if e.to != "" {
		s += ": " + e.to
	}
	if e.by == byTimeout {
		s += " (a time is up)"
	}
	if e.bad != "" {
		s += "   <- " + e.bad
	}
	return s
}

// describePend formats a pending step for a trace.
func (m *model) describePend(d pend) string {
	s := string(d.do)
	if d.do == ActWritePlan {
		s += " the plan of " + runName(d.id)
	}
	if d.writesRun() {
		s += " -> " + m.describeRun(d.run)
	}

	usesLoadedRun := d.do == ActPrepare || d.do == ActRequestRestart || d.do == ActInstallAndRestart
	if usesLoadedRun && !d.fresh {
		s += " (as of an older run)"
	}
	if d.to != "" {
		s += " to " + d.to
	}
	return s
}

// describeRun summarizes a run for a trace.
func (m *model) describeRun(id uint32) string {
	r := m.runs.all[id]
	s := fmt.Sprintf("%s %s by %s", r.ID, r.Status, r.Boot)
	if r.Reason != "" {
		s += " " + r.Reason
	}
	if r.Wish != "" {
		s += " " + string(r.Wish)
	}

	for _, t := range r.Turns {
		s += fmt.Sprintf(", %s %s", t.Member, t.State)
		if t.Asked != "" {
			s += " asked"
		}
		if t.To != "" {
			s += " to " + t.To
		}
		if t.Snapshot != "" {
			s += " snapshot on " + t.Snapshot
		}
		if t.Returns > 0 {
			s += fmt.Sprintf(" returns %d", t.Returns)
		}
		if t.Attempt > 1 {
			s += fmt.Sprintf(" attempt %d", t.Attempt)
		}
	}

	if r.Waiting != nil {
		s += ", waits"
	}
	return s + describeRestart(r.Restart)
}

// describeRestart summarizes a drain or rolling restart for a trace. r may be nil.
func describeRestart(r *tracking.Restart) string {
	if r == nil {
		return ""
	}

	s := fmt.Sprintf("; %s %s %s", situation.RestartKind(r), r.Status, r.Wish)
	if r.Turn != nil {
		s += fmt.Sprintf(", %s %s", r.Turn.Member, r.Turn.State)
	}
	if r.Waiting != nil {
		s += ", waits: " + r.Waiting.Reason
	}
	return s
}
