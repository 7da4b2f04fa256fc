package simtest

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// A trial tracks a machine's new binary until it is confirmed or rolled back.
type trial struct {
	on  bool // true from its first start until it is confirmed, or another binary starts
	bad bool // the binary never becomes ready
}

// beginTrial records whether the starting process p is on trial. In some fault profiles it also has an operator cancel
// the run during the trial, usually of a binary that never becomes ready. Random faults would rarely produce that case.
func (w *world) beginTrial(p *process, onTrial bool) {
	m := p.m
	first := onTrial && !m.trial.on
	m.trial = trial{on: onTrial, bad: onTrial && m.trial.bad}
	if !first || w.calm || !w.abandons || w.seen["a run is cancelled during a trial"] > 1 {
		return
	}
	m.trial.bad = w.chance(0.7)
	w.seen["a run is cancelled during a trial"]++
	w.log.add(m.name, "is on trial; never ready: %v", m.trial.bad)
	w.later(w.between(time.Second, 8*time.Second), "cancel", func() { w.operate("unstage") })
}

// badOnTrial reports whether a member is on trial with a binary that never becomes ready.
func (w *world) badOnTrial() bool {
	return slices.ContainsFunc(w.currentMembers(), func(m *machine) bool { return m.trial.bad })
}

// checkConfirm is called when p confirms its new binary, which ends the trial in which it would roll back
// automatically. It reports a violation unless the coordinator has accepted p, p was ready for long enough, or one of
// the exceptions below applies.
func (w *world) checkConfirm(p *process) {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := p.m
	if p.dead || !m.trial.on {
		return
	}
	t := p.own.run.Turn(m.name)
	switch {
	case t != nil && t.State == tracking.Accepted: // checked by checkAccepted
	case p.longestReady() >= w.plan.Rules.MinHealthy-time.Second:
		w.seen["a trial is passed without a turn"]++
	case p.own.run.Kind == tracking.KindRollback || w.rollbacks > 0:
		w.seen["a rollback ends a trial"]++
	case !m.journalHas(`"guard":`), m.journalHas(`"no_way_back":true`), !m.journalHas(`"was_ready":true`):
		// A rollback is impossible, or the previous binary was not ready either.
	default:
		w.violate("21: %s confirms %s, which was ready for %v, when run %s is %q",
			p.name, p.version, p.longestReady(), p.own.run.ID, p.own.run.Status)
	}
	m.trial = trial{}
}

// checkNoTrial checks that member gets no turn while any member is on trial outside a turn, since that one may restart
// at any moment.
func (w *world) checkNoTrial(p *process, member string) {
	for _, name := range w.inRun(p) {
		if m := w.machines[name]; m.trial.on && !m.removed && w.run.Turn(name) == nil {
			w.violate("22: %s gets a turn while %s is on trial", member, name)
		}
	}
}
