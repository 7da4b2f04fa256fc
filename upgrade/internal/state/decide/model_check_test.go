package decide

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// setRun applies a successful write of the run, which invalidates the pending writes of others. It returns the violated
// invariant, if any.
func (m *model) setRun(w *world, id uint32, own bool) string {
	before := w.run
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
	return m.judge(before, w)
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
		case d.do == ActWritePlan:
			to = id
		case d.do == ActSwap || d.done:
			to = 0
		case !d.fresh:
			to = id
		default:
			d.fresh = false
			to = m.pends.id(d)
		}
		m.stales[id] = to
	}
	return to
}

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
	r := &m.runs.all[w.run]
	for _, t := range r.Turns {
		from := tracking.State("")
		if p := old.Turn(t.Member); p != nil {
			from = p.State
		}
		late := m.replaced(w, memberIndex(t.Member)) || t.Reason == reasons.LeaderFailed
		if from == "" && t.State == tracking.TurnFailed && late {
			continue // a failure after acceptance
		}
		if bad := m.duringTrial(w); from == "" && bad != "" && m.counts(bad) {
			return bad
		}
		if i := memberIndex(t.Member); t.State == tracking.Accepted && !m.replaced(w, i) && w.m[i].bin != m.target(w) {
			return "7: accepted, and does not run the target"
		}
		if from != t.State && !strings.Contains(arrows[from], string(t.State)) {
			return fmt.Sprintf("11: the turn of %s goes from %q to %q", t.Member, from, t.State)
		}
	}
	if old.ID == r.ID && ended(old.Status) && (r.Status == tracking.Working || len(r.Turns) > 0 && !slices.Equal(old.Turns, r.Turns)) {
		return fmt.Sprintf("9: something is permitted after the run was %s", old.Status)
	}
	if r.Status == tracking.Finished && old.Status != r.Status {
		for i := range m.n {
			named := w.frozen>>i&1 > 0 || slices.Contains(r.Joined, memberName(i)) // otherwise it joined later
			if named && w.in(i) && !m.replaced(w, i) && (w.m[i].bin != m.target(w) || w.m[i].file != m.target(w)) {
				return fmt.Sprintf("8: finished, and %s does not run the target", memberName(i))
			}
		}
	}
	if r.Status == tracking.Failed && old.Status != r.Status && r.Reason == "Cancelled" || r.Status == tracking.None && old.Reason == "Cancelled" {
		return m.checkCancellation(w)
	}
	return ""
}

// checkCancellation checks that a cancellation leaves nothing in flight. A queued rollback may begin while a member
// that the previous run abandoned is down; that member takes no part until it has run its checks.
func (m *model) checkCancellation(w *world) string {
	run := runNumber(m.runs.all[w.run].ID)
	for i := range m.n {
		p := &w.m[i]
		d := m.pends.all[p.pend]
		switch {
		case !w.in(i), p.returned, run >= firstBack && m.reports.all[p.report].checked != run+1:
		case p.at == isLeaving || p.at == isGone || d.do == ActInstallAndRestart && !p.late || p.file != p.bin:
			return fmt.Sprintf("14: cancelled, and %s still restarts", memberName(i))
		case m.turn(w, i) != nil:
			return fmt.Sprintf("14: cancelled, and the turn of %s is %s", memberName(i), m.turn(w, i).State)
		}
	}
	return ""
}

// reportsVersionsCorrectly reports whether the final message that member i writes for a cancelled run has every
// member's version right. Members that have not reported in this run must be marked as such.
func (m *model) reportsVersionsCorrectly(w *world, i int) bool {
	run := runNumber(m.runs.all[w.run].ID) + 1
	for k := range m.n {
		r := &m.reports.all[m.known(w, i, k)]
		heard := r.holds == run || r.checked == run || r.last[0] == run
		if k != i && w.in(k) && !m.replaced(w, k) && heard && !r.trial && r.bin != w.m[k].bin {
			return false
		}
	}
	return true
}

// counts reports whether a violation ends the search. All do, unless the search looks for one particular invariant.
func (m *model) counts(bad string) bool {
	number, _, _ := strings.Cut(bad, ":")
	return bad != "" && (m.only == "" || m.only == number)
}

// breaks returns the invariant that w violates, if any.
func (m *model) breaks(w *world) string {
	down := 0
	for i := range m.n {
		if at := w.m[i].at; w.in(i) && (at == isLeaving || at == isGone) {
			down++
		}
	}
	if down > m.plan.Rules.MaxUnavailable {
		return fmt.Sprintf("1: %d members are down by our own hand", down)
	}
	return cmp.Or(m.lastOldVoter(w), m.breaksInWait(w))
}

// kind classifies w for the liveness checks.
func (m *model) kind(w *world) (k liveKind) {
	r := &m.runs.all[w.run]
	k.finished = r.Status == tracking.Finished
	k.ended = k.finished || r.Status == tracking.None && !(r.GoesBack() && m.anyNew(w)) || r.Status == tracking.Failed && r.Wish != tracking.Cancel
	// A cluster that has shrunk to two voters waits for a third, or for the operator.
	k.paused = r.Wish == tracking.Pause || m.n > 2 && m.voters(w) == 2
	k.mustFinish = r.Status == tracking.Working && r.Wish == tracking.Go && !k.paused
	for _, t := range r.Turns {
		if t.State == tracking.TurnFailed || !w.in(memberIndex(t.Member)) {
			k.mustFinish = false
		}
	}
	for i := range m.n {
		p := &w.m[i]
		d := m.pends.all[p.pend]
		if d.fresh && (d.do == ActSwap || d.done && d.do != ActWritePlan) {
			next := &m.runs.all[d.run]
			if next.Status == tracking.Failed || next.Turn(memberName(i)) != nil && next.Turn(memberName(i)).State == tracking.TurnFailed {
				k.mustFinish = false // a timeout has expired, and only has to be recorded
			}
		}
		if p.trouble || p.unhealthy || m.replaced(w, i) || p.stall != applies && r.Kind != tracking.KindRollback {
			k.mustFinish = false
		}
		k.untidy = k.untidy || p.at == isUp && (p.needsCleanup() || p.trial)
	}
	m.roleKind(w, &k)
	return k
}

// describe formats an event for a trace.
func (m *model) describe(e event) string {
	s := e.kind
	if e.who >= 0 {
		s = memberName(e.who) + " " + s
	}
	if e.kind == "loads" || e.kind == "does" || e.kind == "fails" {
		d := m.pends.all[e.aux]
		s += ": " + string(d.do)
		if d.do == ActWritePlan {
			s += " the plan of " + runName(d.id)
		} else if d.do == ActSwap || d.done {
			s += " -> " + m.describeRun(d.run)
		}
		if !d.fresh && (d.do == ActPrepare || d.do == ActRequestRestart || d.do == ActInstallAndRestart) {
			s += " (as of an older run)"
		}
		if d.to != "" {
			s += " to " + d.to
		}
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
	return s
}
