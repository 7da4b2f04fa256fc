package successor

import (
	"runtime"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
)

// A trial is the state of this member's trial as the leader in one run. Its clock runs only while the member leads.
type trial struct {
	run, chain    string
	length, limit time.Duration
	ended         time.Time // when the run was found to be over; zero before
	finished      bool      // the run has upgraded all members
	skipped       bool      // the operator has turned this trial off
	overruled     bool      // an operator has resumed the run in spite of the alarm
	accepted      []string  // the findings that an operator has accepted

	watch    bool // only total failure counts; see updateWatch
	restored bool // a rollback has restored the binary

	base   rule.Baseline
	judge  *rule.Judge // nil if the old leader had no traffic, or has sent none
	before tracking.Traffic
	after  canary.Timeline

	fetched bool // all voters were asked for a baseline

	leads      bool
	skipSample bool // the next sample began before the leadership
	led        time.Duration
	seconds    int  // seconds of traffic that were judged
	applies    bool // the member has applied the log as the leader
	finding    rule.Finding

	term
	outage      string // why the member gives leadership back; it outlasts the term
	lostFailing bool   // the member has lost leadership while requests were failing
	stepDowns   int    // how often it has given leadership back without failing the run

	failure      string // why the member steps down
	irreversible bool   // the binary has failed when a rollback was ruled out
	blamed       bool   // the journal lists the binary as failed
	result       *tracking.Analysis

	reported bool // result is reported instead of the ordinary canary result
}

// inRun reports whether the run of the trial has yet to end.
func (t *trial) inRun() bool { return t.ended.IsZero() }

// caseOf returns found with the circumstances that the trial knows. A trial that the operator has turned off counts as
// a watch.
func (t *trial) caseOf(found consequence.Finding) consequence.Case {
	phase := consequence.Watch
	if t.inRun() && !t.skipped {
		phase = consequence.Run
	}
	return consequence.Case{Finding: found, Phase: phase, Setup: consequence.Cluster, Reversible: !t.irreversible}
}

// alarmOnly reports whether a failure as the leader would raise the alarm, rather than cause a rollback.
func (t *trial) alarmOnly() bool {
	return t.caseOf(consequence.LeaderFails).Action() != consequence.RollBack
}

// afterRun reports whether this is a trial that continues after its run, rather than one in its run or a watch.
func (t *trial) afterRun() bool { return !t.inRun() && !t.watch }

// obsolete reports whether the trial has outlasted its run, and has no purpose any more. run is the current run.
func (t *trial) obsolete(run *runstate.Run) bool {
	if !t.afterRun() {
		return false
	}
	if !run.Committed.IsZero() {
		return true
	}

	// After a finished run, it needs something to compare or to report.
	return t.finished && t.judge == nil && t.finding.Verdict != rule.Failed
}

// setBaseline makes the old leader's traffic the baseline of the trial, and has meter count requests by its routes.
func (t *trial) setBaseline(oldLeader journal.LeaderBaseline, meter *traffic.Meter) {
	t.length = oldLeader.Length
	t.before = oldLeader.Before

	base, _ := rule.Decode(oldLeader.Baseline)
	if !base.HasTraffic() {
		return
	}
	t.base = base.WithoutStart()
	t.judge = rule.New(t.base)
	meter.Watch(traffic.PreviousLeader, base.Watched())
}

// applyRules fits the length that the old leader has asked for to the rules of the run.
func (t *trial) applyRules(rules *tracking.Rules) {
	t.limit = min(limits.MaxTrial, limits.WithoutReserve(rules.MemberTimeout))
	t.length = max(min(t.length, t.limit), rules.MinHealthy)
}

// takesBaseline reports whether the old leader's traffic may still arrive.
func (t *trial) takesBaseline() bool { return t.inRun() || t.restored }

// lacksBaseline reports whether the trial has no traffic to compare with yet, and would still take it.
func (t *trial) lacksBaseline() bool { return t.judge == nil && t.takesBaseline() }

// setLeads records whether the member currently leads a quorum, and adds elapsed to its time as the leader.
func (t *trial) setLeads(leads bool, elapsed time.Duration) {
	wasLeading := t.leads
	t.leads = leads

	switch {
	case leads && wasLeading:
		t.led += elapsed
	case leads:
		t.beginTerm()
	case wasLeading:
		t.endTerm()
	}
}

// beginTerm records that the member has become the leader.
func (t *trial) beginTerm() {
	t.skipSample = true
	t.applies = false
	t.term = term{began: time.Now()}
}

// endTerm records that the member has lost leadership, and discards any inconclusive evidence.
func (t *trial) endTerm() {
	requestsFailed := t.ownOutage() > rule.Fine || t.followers > rule.Fine
	if requestsFailed && !t.warming {
		t.lostFailing = true
	}

	conclusive := t.finding.Verdict >= rule.Degraded
	if conclusive || t.judge == nil {
		return
	}

	// A lost election is not its fault. The time of the excused failures must not count toward a pass.
	t.judge.Skip()
	if t.finding.Verdict == rule.Doubt {
		t.led = 0
		t.seconds = 0
	}
	t.finding = rule.Finding{}
}

// ownOutage returns [rule.Judge.Outage] for the leader's own clients.
func (t *trial) ownOutage() rule.Verdict {
	if t.judge == nil {
		return rule.Fine
	}
	return t.judge.Outage()
}

// add compares one second of traffic with the old leader's, if this member leads. resources may be nil.
func (t *trial) add(sample traffic.Sample, resources *rule.Resources) {
	serving := t.leads && !t.warming
	if !serving || t.judge == nil || t.failure != "" {
		return
	}
	if t.skipSample { // it began before the leadership
		t.skipSample = false
		return
	}

	t.judge.OnlyOutages = t.watch
	if resources != nil {
		// The heap size comes from the last collection, so the judge may ask for a new one.
		if collect := t.judge.AddResources(*resources); collect {
			go runtime.GC()
		}
	}
	t.judge.Accept(t.accepted)

	const starting = false // samples from a warm-up do not get here
	found, total := t.judge.Add(sample.In(traffic.PreviousLeader), starting)
	t.finding = found
	t.after.Add(total)
	t.seconds++
}
