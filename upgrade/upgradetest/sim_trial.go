package upgradetest

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// A trial is what the simulation knows of the program of a machine that is not confirmed.
type trial struct {
	on  bool // from its first start until it is confirmed, or another program starts
	bad bool // it never gets ready
}

// beginTrial notes whether the process p, which starts, is on trial. In some climates its
// program is no good, and an operator cancels the run and begins the next one: that is too
// rare to be met by chance.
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

// badOnTrial reports whether a member is on trial with a program that never gets ready.
func (w *world) badOnTrial() bool {
	return slices.ContainsFunc(w.belonging(), func(m *machine) bool { return m.trial.bad })
}

// confirms judges p when it says that its program is the one to start from now on.
func (w *world) confirms(p *process) {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := p.m
	if p.dead || !m.trial.on {
		return
	}
	t := p.own.run.Turn(m.name)
	switch {
	case t != nil && t.State == tracking.Accepted: // judged by checkAccepted
	case p.wasReady() >= w.plan.Rules.MinHealthy-time.Second:
		w.seen["a trial is passed without a turn"]++
	case p.own.run.Kind == tracking.KindRollback || w.rollbacks > 0:
		w.seen["a rollback ends a trial"]++
	case !m.journalHas(`"guard":`), m.journalHas(`"no_way_back":true`), !m.journalHas(`"was_ready":true`):
		// It cannot be put back, or the previous program was not ready either.
	default:
		w.violate("21: %s confirms %s, which was ready for %v, when run %s is %q",
			p.name, p.version, p.wasReady(), p.own.run.ID, p.own.run.Status)
	}
	m.trial = trial{}
}

// checkNoTrial judges the grant of a turn to member: who is on trial may restart at any moment.
func (w *world) checkNoTrial(p *process, member string) {
	for _, name := range w.inRun(p) {
		if m := w.machines[name]; m.trial.on && !m.removed && w.run.Turn(name) == nil {
			w.violate("22: %s gets a turn while %s is on trial", member, name)
		}
	}
}
