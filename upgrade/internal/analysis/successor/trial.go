package successor

import (
	"cmp"
	"runtime"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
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

	failure   string // why the member steps down
	alarmOnly bool   // a failure only raises the alarm
	blamed    bool   // the journal lists the binary as failed
	result    *tracking.Analysis

	reported bool // result is reported instead of the ordinary canary result
}

// setBaseline makes the old leader's traffic b the baseline of the trial, and has meter count requests by its routes.
func (t *trial) setBaseline(b journal.LeaderBaseline, meter *traffic.Meter) {
	t.length = b.Length
	t.before = b.Before
	if base, _ := rule.Decode(b.Baseline); base.HasTraffic() {
		t.base = base.WithoutStart()
		t.judge = rule.New(t.base)
		meter.Watch(traffic.PreviousLeader, base.Watched())
	}
}

// applyRules fits the length that the old leader has asked for to the rules of the run.
func (t *trial) applyRules(rules *tracking.Rules) {
	// A leader with an older library version asks for a short trial whenever MinHealthy is set.
	if !limits.ShortensTrials(rules.MinHealthy) {
		t.length = max(t.length, t.base.Patience())
	}

	t.limit = min(limits.MaxTrial, limits.WithoutReserve(rules.MemberTimeout))
	t.length = max(min(t.length, t.limit), rules.MinHealthy)
}

// takesBaseline reports whether the old leader's traffic may still arrive.
func (t *trial) takesBaseline() bool { return t.ended.IsZero() || t.restored }

// setLeads records whether the member currently leads a quorum, and adds elapsed to its time as the leader. When it
// loses leadership, any inconclusive evidence is discarded.
func (t *trial) setLeads(leads bool, elapsed time.Duration) {
	if t.leads && !leads {
		t.lostFailing = t.lostFailing || !t.warming && max(t.ownOutage(), t.followers) > rule.Fine
	}
	switch {
	case leads && t.leads:
		t.led += elapsed
	case leads:
		t.skipSample = true
		t.applies = false
		t.term = term{began: time.Now()}
	case t.leads && t.finding.Verdict < rule.Degraded && t.judge != nil:
		// A lost election is not its fault. The time of the excused failures must not count toward a pass.
		t.judge.Skip()
		if t.finding.Verdict == rule.Doubt {
			t.led = 0
			t.seconds = 0
		}
		t.finding = rule.Finding{}
	}
	t.leads = leads
}

// ownOutage returns [rule.Judge.Outage] for the leader's own clients.
func (t *trial) ownOutage() rule.Verdict {
	if t.judge == nil {
		return rule.Fine
	}
	return t.judge.Outage()
}

// add compares one second of traffic with the old leader's, if this member leads. resources may be nil.
func (t *trial) add(s traffic.Sample, resources *rule.Resources) {
	if !t.leads || t.warming || t.judge == nil || t.failure != "" {
		return
	}
	if t.skipSample {
		t.skipSample = false
		return
	}
	t.judge.OnlyOutages = t.watch
	if resources != nil {
		if collect := t.judge.AddResources(*resources); collect {
			go runtime.GC()
		}
	}
	t.judge.Accept(t.accepted)
	var total traffic.Counts
	t.finding, total = t.judge.Add(s.In(traffic.PreviousLeader), false)
	t.after.Add(total)
	t.seconds++
}

// verdict returns the verdict on the new binary as the leader, given its traffic after the election. It stays pending
// while there is doubt or too little evidence. text explains it, and continues a sentence that begins with the version.
func (t *trial) verdict(after tracking.Traffic) (verdict, text string) {
	var was string
	if t.result != nil {
		was = t.result.Verdict
	}
	doubt := (t.finding.Verdict == rule.Doubt || t.followers > rule.Fine) && t.led < t.limit || t.finding.Verdict == rule.Failed
	waits := t.judge != nil && (t.seconds < limits.MinLeaderSeconds || t.judge.AwaitsTraffic() > 0)
	short := t.led < t.length || !t.applies || t.leads && t.warming || waits && t.led < t.limit
	// A change that an operator has accepted in advance must not shorten the trial.
	accepted := t.overruled && t.finding.Accepted && was != tracking.VerdictDegraded && (doubt || short) && t.ended.IsZero()
	switch {
	case t.failure != "":
		return tracking.VerdictFailed, t.failure
	case t.finding.Verdict == rule.Degraded && !accepted, t.finding.Verdict == rule.Failed && t.alarmOnly:
		return tracking.VerdictDegraded, t.finding.Text + ", as the leader"
	case t.outage != "":
		return tracking.VerdictDegraded, t.outage + ", as the leader"
	case was == tracking.VerdictDegraded && t.finding.Verdict == rule.Doubt: // so that an alarm does not flap
		return was, t.result.Text
	case t.watch:
		return t.watchVerdict(after)
	case (doubt || short) && t.ended.IsZero():
		return tracking.VerdictPending, "is on trial as the leader"
	case (doubt || short) && was != tracking.VerdictPassed:
		return tracking.VerdictNotJudged, "had not finished its trial as the leader when the run ended"
	case after.Requests > 0 && t.judge.Served():
		requests := humanize.Count(int(after.Requests), "request", "requests")
		return tracking.VerdictPassed, "was judged as the leader by " + requests
	}
	led := t.led.Round(time.Second).String()
	return tracking.VerdictNotJudged, "has led for " + led + ", with too little traffic to be judged"
}

// findingKeys returns the keys of the findings behind a degraded verdict.
func (t *trial) findingKeys() []string {
	switch {
	case t.finding.Verdict >= rule.Degraded:
		return strings.Fields(cmp.Or(t.finding.Keys, finding.Outage))
	case t.outage != "":
		return []string{finding.Outage}
	}
	return t.result.Findings // a doubt keeps the last verdict
}
