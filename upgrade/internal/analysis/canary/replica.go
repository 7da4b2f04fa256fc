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

func (a *Analyzer) activeComparison() *comparison {
	if c := a.current; c != nil && c.judge != nil && !c.restored {
		return c
	}
	return nil
}

// AddEntries takes a second of results of Apply: all of them, and those that may count against the running binary.
// It returns how they compare with those of the previous binary.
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

// NoteReplica makes f the finding about the replica of this member, and acts on it at once.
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
