package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A prompt search leaves out the delays that the other searches cover, and so can afford five members, or several
// kinds of turn. A member carries out its decision at once, unless that is to drain or to stop. Reports, checks and the
// plan are always current, and a transfer of leadership succeeds if it can.

// promptly returns a function that extends an event by all the steps that follow it at once, and then emits it.
func (m *model) promptly(emit func(event, *world)) func(event, *world) {
	var complete func(e event, w *world, last int)
	complete = func(e event, w *world, last int) {
		extend := func(step event, next *world) {
			whole := e
			whole.by = max(e.by, step.by)
			whole.bad = m.first(e.bad, step.bad)
			complete(whole, next, step.who)
		}

		if m.counts(e.bad) || !m.takesPromptStep(w, max(last, 0), extend) {
			emit(e, w)
		}
	}
	return func(e event, w *world) { complete(e, w, e.who) }
}

// takesPromptStep emits the results of the first step in w that suffers no delay, and reports whether there is one.
// It begins its search for a chore at the member last, which spares the others a decision after each of its steps.
func (m *model) takesPromptStep(w *world, last int, emit func(event, *world)) bool {
	for i := range m.n {
		if w.m[i].at == isLeaving {
			m.replace(*w, i, emit)
			return true
		}
	}
	if w.leader < 0 {
		return false
	}

	for k, op := range w.ops {
		if op.who >= 0 {
			m.operatorStarts(w, k, emit)
			return true
		}
	}

	for i := range m.n {
		if d := m.pends.all[w.m[i].pend]; w.m[i].pend != 0 && !d.takesTime() {
			const readable = true
			m.act(*w, i, d, readable, emit)
			return true
		}
	}

	for k := range m.n {
		i := (last + k) % m.n
		if !w.healthy(i) || w.m[i].pend != 0 {
			continue
		}
		if d := m.decide(w, i, 0); m.pends.all[d.pend].isChore() {
			m.loaded(*w, i, d, byProtocol, emit)
			return true
		}
	}
	return false
}

// takesTime reports whether other events may come between the decision d and its effect, even in a prompt search.
func (d *pend) takesTime() bool {
	switch d.do {
	case ActInstallAndRestart, ActRestartAsk, ActRestart, ActCatchUp:
		return true
	}
	return false
}

// isChore reports whether d only brings a report, the plan or the member's files up to date.
func (d *pend) isChore() bool {
	switch d.do {
	case ActReport, ActCheck, ActFetchRelease, ActWritePlan, ActCleanUp:
		return true
	}
	return false
}

// hasTwinBefore reports whether member i is outdated, and so is the one before it. The first of those leads in place of
// all, since they differ only in their names.
func (m *model) hasTwinBefore(i int) bool { return m.prompt && i > m.n-m.outdated }

// successorCount returns how many successors a leader tries, one after the other.
func (m *model) successorCount() int {
	if m.prompt && m.outdated > 1 {
		return 1
	}
	return m.n - 1
}

// coarsen drops from r what only the course of a run has left there, and no later restart or drain reads.
func coarsen(r *runstate.Run) {
	if ended(r.Status) && r.Wish != tracking.Cancel && !r.GoesBack() {
		r.Leader = ""
		r.Boot = ""
		r.Joined = nil
		r.Left = nil
		r.Stalled = nil
		r.Wave = runstate.Wave{}
	}
	if len(r.Stalled) > 1 {
		r.Stalled = slices.Sorted(slices.Values(r.Stalled))
	}
}
