package canary

import (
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

// lastGoodFor returns the part of good that concerns a process of the version running.
func lastGoodFor(good journal.LastGood, running string) journal.LastGood {
	if good.Version == running {
		return journal.LastGood{} // that version is not compared with itself
	}
	if good.Result != nil && good.Result.Version != running {
		good.Result = nil // after a local rollback, the result is of another binary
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
	if a.current == nil { // during the drain, the journal already describes the next binary
		j := a.c.Started.Journal.Now()
		next := j.Judged()
		if string(next.Old) != a.facts.Binary {
			return journal.LastGood{}
		}
		return next.LastGood
	}

	good, found := a.chooseLastGood()
	if !found {
		return journal.LastGood{}
	}

	accepted := decide.AcceptedFindings(&a.facts.Run, a.c.Started.Identity.Version)
	good.Accepted = decide.Union(good.Accepted, accepted)
	return good
}

// chooseLastGood returns the last good version, with which the next binary is compared in case the running one is
// faulty. found is false if the next binary needs none. The caller holds a.mu.
func (a *Analyzer) chooseLastGood() (_ journal.LastGood, found bool) {
	if a.passesOnLastGood() {
		inherited := a.current.LastGood
		if latest := decide.MainFinding(inherited.Result); latest != "" {
			inherited.Finding = latest
		}
		inherited.Result = nil
		return inherited, true
	}
	return a.predecessorAsLastGood()
}

// passesOnLastGood reports whether the next binary gets the last good version that the running one has inherited. The
// caller holds a.mu.
func (a *Analyzer) passesOnLastGood() bool {
	c := a.current
	if c.LastGood.Version == "" {
		return false // it has inherited none
	}

	recorded := decide.LastGood(&a.facts.Run)
	if recorded == "" {
		return a.isUnderAlarm() // the record names no last good version, so only an alarm calls for one
	}

	// If the record names the predecessor of an alarmed binary, a fix has worked since the inherited version.
	superseded := a.isUnderAlarm() && recorded == c.OldVersion
	return !superseded
}

// predecessorAsLastGood returns the binary that ran before this one as the last good version, if the running binary has
// an alarm and its predecessor qualifies. The caller holds a.mu.
func (a *Analyzer) predecessorAsLastGood() (_ journal.LastGood, found bool) {
	c := a.current
	run := &a.facts.Run
	switch {
	case !a.isUnderAlarm(): // the running binary is good itself
		return journal.LastGood{}, false
	case c.restored: // a local rollback has restored the predecessor, so it is the running binary
		return journal.LastGood{}, false
	case c.rollback && decide.LastGood(run) != c.OldVersion:
		// A rollback run has replaced the predecessor, and the record does not name that version as good.
		return journal.LastGood{}, false
	}

	version := c.OldVersion
	if version == "" { // the comparison does not name the predecessor, so the run's version history has to
		version = decide.Before(run.Ran, a.c.Started.Identity.Version)
	}
	return journal.LastGood{
		Version:  version,
		Baseline: c.Baseline,
		AsLeader: a.c.Started.Journal.Now().OldLeader.Baseline,
		Before:   c.Before,
		Run:      c.Run,
		Finding:  decide.MainFinding(c.result),
	}, true
}

// isUnderAlarm reports whether the running version has an alarm, or had one when the run that replaces it began. The
// caller holds a.mu.
func (a *Analyzer) isUnderAlarm() bool {
	run := &a.facts.Run
	running := a.c.Started.Identity.Version
	replacedUnderAlarm := run.Unhealthy == running && decide.LastGood(run) != ""
	return decide.Alarmed(run, running) || replacedUnderAlarm
}

// compareWithLastGood compares s, the latest sample of traffic, with the last good version, if there is one. resources
// may be nil. The caller holds a.mu.
func (a *Analyzer) compareWithLastGood(s traffic.Sample, resources *rule.Resources, starting bool) {
	c := a.current
	good := &c.LastGood
	vsGood := &c.second // the state of this comparison; the first comparison is with the previous binary
	if good.Version == "" {
		return
	}

	// A leader and a follower have different baselines, so a change of role restarts the comparison.
	if vsGood.judge == nil || vsGood.asLeader != a.primary() {
		a.beginSecondComparison()
		return // s was not counted by the routes of the new baseline, so it is skipped
	}

	accepted := a.collectAcceptedFindings()

	// A judge with Leads set excuses a leader's extra work. That is needed only against a follower's baseline.
	vsGood.judge.Leads = a.facts.Leads && !vsGood.asLeader
	vsGood.judge.Accept(accepted)
	if !starting {
		addResources(vsGood.judge, resources)
	}
	found, total := vsGood.judge.Add(s.In(traffic.LastGood), starting)
	vsGood.after.Add(total)

	if found.Verdict >= rule.Degraded && !found.Accepted {
		a.reportWorseThanLastGood(found)
	} else {
		c.withdrawLastGoodResult(found)
	}
}

// collectAcceptedFindings returns all findings that an operator has accepted since the last good version. It stores
// them with that version, because the record forgets those of an earlier release once its alarm has ended. The caller
// holds a.mu.
func (a *Analyzer) collectAcceptedFindings() []string {
	c := a.current
	inRecord := decide.AcceptedFindings(&a.facts.Run, a.c.Started.Identity.Version)
	all := decide.Union(c.LastGood.Accepted, inRecord)
	if len(all) > len(c.LastGood.Accepted) {
		c.LastGood.Accepted = all
		c.second.unsaved = true
	}
	return all
}

// withdrawLastGoodResult ends a degraded result of the comparison with the last good version, once that is justified.
// found is the latest finding, which is milder than degraded or has been accepted.
func (c *comparison) withdrawLastGoodResult(found rule.Finding) {
	if c.LastGood.Result == nil {
		return
	}
	if found.Verdict == rule.Doubt {
		return // the fault may persist
	}

	// If an earlier process found the fault, wait until it has had time to return.
	recovered := c.second.confirmed || time.Since(c.began) >= limits.RelapseTime
	if recovered || found.Accepted {
		c.LastGood.Result = nil
		c.second.unsaved = true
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

// reportWorseThanLastGood makes found the result of the comparison with the last good version, unless a recent result
// has the same finding.
func (a *Analyzer) reportWorseThanLastGood(found rule.Finding) {
	c := a.current
	c.second.confirmed = true // c.second is the state of the comparison with the last good version

	next := &tracking.Analysis{
		Run:      c.runOfRunningBinary(),
		Member:   a.c.Self,
		Version:  a.c.Started.Identity.Version,
		LastGood: c.LastGood.Version,
		Verdict:  tracking.VerdictDegraded,
		Text:     found.Text + ", compared with " + c.LastGood.Version,
		Findings: strings.Fields(found.Keys),
		At:       time.Now().UTC(),
		Before:   c.LastGood.Before,
		After:    c.second.after.Summary(PointsAfter, found.Hangs),
	}

	previous := c.LastGood.Result // may be nil, and then has no finding
	sameFinding := decide.MainFinding(previous) == decide.MainFinding(next)
	if sameFinding && time.Since(previous.At) < refreshDegraded {
		return
	}
	c.LastGood.Result = next
	c.second.unsaved = true
}

// runOfRunningBinary returns the run that installed the running binary. After a local rollback that is not c.Run, which
// installed the binary that has failed.
func (c *comparison) runOfRunningBinary() string {
	if c.restored {
		return c.LastGood.Run
	}
	return c.Run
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
