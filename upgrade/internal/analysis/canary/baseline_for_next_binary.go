package canary

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Baseline adds this binary's measurements to next, the journal entry for analyzing the next binary. It returns the
// zero value if the Analyzer is off.
func (a *Analyzer) Baseline(next journal.Analysis) journal.Analysis {
	if a.off() {
		return journal.Analysis{}
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.saved = a.baselineForRun() // kept in full, even if the journal gets only a part

	forJournal := a.saved
	if a.primary() {
		// This member leads, and will come back as a follower. Only the results of applying the log are comparable.
		forJournal = rule.Baseline{Entries: forJournal.Entries, Failing: forJournal.Failing}
	}
	forJournal.Led = a.primary() || time.Since(a.led) < justLed // the member leads, or did until just now
	if forJournal.Led {
		forJournal.Health = nil // its answers may have reported that role
	}

	next.Baseline, _ = json.Marshal(forJournal) // on error, the next binary is not judged
	next.Before = a.recentTraffic()

	// Pass on the last good version even if the next binary is that version, since its trial may fail.
	next.LastGood = a.inheritLastGood()
	return next
}

// recentTraffic summarizes this binary's traffic, for display beside that of its successor. The caller holds a.mu.
func (a *Analyzer) recentTraffic() tracking.Traffic {
	const hangs = false // requests without a response do not count as failed
	return a.recent.Summary(pointsBefore, hangs)
}

// baselineForRun returns this binary's baseline, without what the current run does not judge. The caller holds a.mu.
func (a *Analyzer) baselineForRun() rule.Baseline {
	base := a.history.Baseline()
	run := &a.facts.Run
	if !decide.JudgesContent(run) {
		base = base.WithoutHabits()
	}
	if run.Kind != tracking.KindRollback {
		return base
	}

	// The target of a rollback may lack routes that a later version has added, and must restore those that are down.
	j := a.c.Started.Journal.Now()
	if target := j.Observer(run.Archive.Version); target != nil {
		base = base.MarkAdded(target.Routes)
	}
	return base.WithLongOutages()
}

// Routes returns the result of [rule.Baseline.RouteKeys] for this process.
func (a *Analyzer) Routes() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.history.Baseline().RouteKeys()
}

// HasTraffic reports whether this member has enough client traffic to serve as the baseline for its next binary. A
// cluster's leader never has, because it restarts as a follower, whose traffic differs.
func (a *Analyzer) HasTraffic() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.primary() && a.history.Baseline().HasTraffic()
}

// RolePaths returns the keys of the health paths that this member does not answer with 2xx, separated by spaces.
func (a *Analyzer) RolePaths() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return strings.Join(a.history.Baseline().FailingHealthPaths(), " ")
}

// Failing reports whether requests have begun to fail since the last call of Baseline. The caller then saves a new
// baseline, so that the next binary is not blamed for those failures.
func (a *Analyzer) Failing() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.history.Baseline().FailsSince(a.saved)
}
