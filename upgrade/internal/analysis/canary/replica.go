package canary

import (
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
)

// Judging reports whether the running binary is being compared with its predecessor.
func (a *Analyzer) Judging() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.activeComparison() != nil
}

// activeComparison returns the ongoing comparison of a new binary with its predecessor, or nil. The caller holds a.mu.
func (a *Analyzer) activeComparison() *comparison {
	if c := a.current; c != nil && c.judge != nil && !c.restored {
		return c
	}
	return nil
}

// AddEntries adds one second of results from applying replicated log entries, and returns how they compare with the
// previous binary's. all goes into the next baseline, and counted is the part that may count against the running
// binary.
func (a *Analyzer) AddEntries(all, counted traffic.Counts) (f rule.Finding) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.off() || !a.c.Ready() { // until then it replays the log
		return f
	}
	a.history.AddEntries(all)
	if c := a.activeComparison(); c != nil && !c.began.IsZero() {
		f = c.judge.AddEntries(counted)
	}
	return f
}

// ExcuseRejections applies [rule.History.ExcuseRejections] to the next binary's baseline.
func (a *Analyzer) ExcuseRejections() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.history.ExcuseRejections()
}

// NoteReplica passes in f, the result of checking that the new binary applies the replicated log correctly. It updates
// the verdict at once, which may start a rollback.
func (a *Analyzer) NoteReplica(f rule.Finding) {
	var act func()
	a.mu.Lock()
	if c := a.activeComparison(); c != nil && c.replica != f && !a.isRollingBack() {
		c.replica = f
		act = a.conclude()
	}
	a.mu.Unlock()
	if act != nil {
		act()
		a.c.Wake()
	}
}
