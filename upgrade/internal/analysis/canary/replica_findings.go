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
	c := a.current
	if c == nil || c.judge == nil || c.restored {
		return nil
	}
	return c
}

// AddEntries adds one second of results from applying replicated log entries, and returns how they compare with the
// previous binary's. all goes into the next baseline, and counted is the part that may count against the running
// binary.
func (a *Analyzer) AddEntries(all, counted traffic.Counts) rule.Finding {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.off() || !a.c.Ready() { // until it is ready, the binary replays the log
		return rule.Finding{}
	}
	a.history.AddEntries(all)

	c := a.activeComparison()
	if c == nil || c.began.IsZero() {
		return rule.Finding{}
	}
	return c.judge.AddEntries(counted)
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
	c := a.activeComparison()
	changed := c != nil && c.replica != f
	if changed && !a.isRollingBack() {
		c.replica = f
		act = a.conclude()
	}
	a.mu.Unlock()

	if act != nil {
		act()
		a.c.Wake()
	}
}
