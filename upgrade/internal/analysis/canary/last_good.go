package canary

import (
	"cmp"
	"runtime"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A release that replaces one under its alarm is no worse than its predecessor if it has the same fault. It is therefore
// also compared with the last good version. That second comparison prolongs no trial, and rolls nothing back.

// A secondComparison is the state of that comparison in one process.
type secondComparison struct {
	judge     *rule.Judge
	asLeader  bool // the role whose baseline judge has
	after     Timeline
	confirmed bool // this process has found the binary degraded
	unsaved   bool
}

// lastGoodFor returns the part of good that concerns a process of the version running. After a local rollback, the result
// is of another binary.
func lastGoodFor(good journal.LastGood, running string) journal.LastGood {
	if good.Version == running {
		return journal.LastGood{}
	}
	if good.Result != nil && good.Result.Version != running {
		good.Result = nil
	}
	return good
}

// dropLastGood forgets the last good version after the analysis has ended, unless the next binary will need it. The
// caller holds a.mu.
func (a *Analyzer) dropLastGood() {
	c := a.current
	run := &a.facts.Run
	needed := decide.LastGood(run) != "" || decide.Alarmed(run, a.c.Started.Identity.Version)
	if c.LastGood.Version == "" || needed {
		return
	}

	c.LastGood = journal.LastGood{}
	c.second.unsaved = true
}

// inheritLastGood returns the baseline of the last good version for the next binary. It is zero if the running binary
// is that version. The caller holds a.mu.
func (a *Analyzer) inheritLastGood() journal.LastGood {
	c := a.current
	if c == nil { // during the drain, the journal already describes the next binary
		j := a.c.Started.Journal.Now()
		if next := j.Judged(); string(next.Old) == a.facts.Binary {
			return next.LastGood
		}
		return journal.LastGood{}
	}

	run := &a.facts.Run
	running := a.c.Started.Identity.Version
	kept := decide.LastGood(run)
	replacedUnderAlarm := run.Unhealthy == running && kept != ""
	alarmed := decide.Alarmed(run, running) || replacedUnderAlarm

	good := c.LastGood
	superseded := kept != "" && kept == c.OldVersion && alarmed // a fix has worked, and its successor is bad again
	switch {
	case good.Version != "" && !superseded && (alarmed || kept != ""):
		good.Finding = cmp.Or(decide.MainFinding(good.Result), good.Finding)
		good.Result = nil
	case alarmed && !c.restored && (!c.rollback || kept == c.OldVersion):
		good = journal.LastGood{
			Version:  cmp.Or(c.OldVersion, decide.Before(run.Ran, running)),
			Baseline: c.Baseline,
			AsLeader: a.c.Started.Journal.Now().OldLeader.Baseline,
			Before:   c.Before,
			Run:      c.Run,
			Finding:  decide.MainFinding(c.result),
		}
	default:
		return journal.LastGood{}
	}

	good.Accepted = decide.Union(good.Accepted, decide.AcceptedFindings(run, running))
	return good
}

// compareWithLastGood compares one second with the last good version, if there is one. resources may be nil. The caller
// holds a.mu.
func (a *Analyzer) compareWithLastGood(s traffic.Sample, resources *rule.Resources, starting bool) {
	c := a.current
	good := &c.LastGood
	second := &c.second
	if good.Version == "" {
		return
	}
	if second.judge == nil || second.asLeader != a.primary() {
		a.beginSecondComparison() // s is not counted by its routes yet
		return
	}

	// The record forgets what was accepted about an earlier release once its alarm has ended.
	accepted := decide.Union(good.Accepted, decide.AcceptedFindings(&a.facts.Run, a.c.Started.Identity.Version))
	if len(accepted) > len(good.Accepted) {
		good.Accepted = accepted
		second.unsaved = true
	}

	second.judge.Leads = a.facts.Leads && !second.asLeader
	second.judge.Accept(accepted)
	if resources != nil && !starting {
		if collect := second.judge.AddResources(*resources); collect {
			go runtime.GC()
		}
	}
	found, total := second.judge.Add(s.In(traffic.LastGood), starting)
	second.after.Add(total)

	switch {
	case found.Verdict >= rule.Degraded && !found.Accepted:
		a.reportWorseThanLastGood(found)
	case good.Result == nil, found.Verdict == rule.Doubt:
	case found.Accepted, second.confirmed, time.Since(c.began) >= limits.RelapseTime: // a restart alone clears nothing
		good.Result = nil
		second.unsaved = true
	}
}

// beginSecondComparison starts the comparison with the baseline for the member's present role.
func (a *Analyzer) beginSecondComparison() {
	c := a.current
	stored := c.LastGood.Baseline
	if a.primary() {
		stored = c.LastGood.AsLeader
	}
	base, _ := rule.Decode(stored) // an empty baseline finds nothing
	if !decide.JudgesContent(&a.facts.Run) {
		base = base.WithoutHabits()
	}

	c.second = secondComparison{judge: rule.New(base), asLeader: a.primary()}
	c.second.judge.Suspect(c.LastGood.Finding)
	a.c.Meter.Watch(traffic.LastGood, base.Watched())
}

// reportWorseThanLastGood makes found the result of the second comparison, unless the present result says the same.
func (a *Analyzer) reportWorseThanLastGood(found rule.Finding) {
	c := a.current
	c.second.confirmed = true

	run := c.Run
	if c.restored { // that run has installed another binary, and must not get this one's alarm
		run = c.LastGood.Run
	}

	was := c.LastGood.Result
	next := &tracking.Analysis{
		Run: run, Member: a.c.Self, Version: a.c.Started.Identity.Version,
		Verdict: tracking.VerdictDegraded, At: time.Now().UTC(),
		Text:     found.Text + ", compared with " + c.LastGood.Version,
		Findings: strings.Fields(found.Keys), LastGood: c.LastGood.Version,
		Before: c.LastGood.Before, After: c.second.after.Summary(PointsAfter, found.Hangs),
	}
	if decide.MainFinding(was) != decide.MainFinding(next) || time.Since(was.At) >= refreshDegraded {
		c.LastGood.Result = next
		c.second.unsaved = true
	}
}

// saveLastGood stores any change of the second comparison in the journal, and has it reported.
func (a *Analyzer) saveLastGood() {
	a.mu.Lock()
	c := a.current
	if c == nil || !c.second.unsaved {
		a.mu.Unlock()
		return
	}
	c.second.unsaved = false
	good := c.LastGood
	a.mu.Unlock()

	a.store(c, func(j *journal.Journal) { j.Judged().LastGood = good })
	a.c.Wake()
}
