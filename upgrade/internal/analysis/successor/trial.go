package successor

import (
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
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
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

// inRun reports whether the run of the trial has yet to end.
func (t *trial) inRun() bool { return t.ended.IsZero() }

// afterRun reports whether this is a trial that continues after its run, rather than one in its run or a watch.
func (t *trial) afterRun() bool { return !t.inRun() && !t.watch }

// obsolete reports whether the trial has outlasted its run, and has no purpose any more. run is the current run.
func (t *trial) obsolete(run *tracking.Run) bool {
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
	// A leader with an older library version asks for a short trial whenever MinHealthy is set.
	if !limits.ShortensTrials(rules.MinHealthy) {
		t.length = max(t.length, t.base.Patience())
	}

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

// whyFailed returns why the binary has failed as the leader, or "". hangs reports that it does not apply the log.
func (t *trial) whyFailed(hangs bool) string {
	switch {
	case t.failure != "":
		return t.failure
	case t.alarmOnly || t.warming:
		return ""
	case hangs:
		return whyHangs
	case t.finding.Verdict == rule.Failed:
		return t.finding.Text
	}
	return ""
}

// verdict returns the verdict on the new binary as the leader, given its traffic after the election. It stays pending
// while there is doubt or too little evidence. text explains it, and continues a sentence that begins with the version.
func (t *trial) verdict(after tracking.Traffic) (verdict, text string) {
	if t.failure != "" {
		return tracking.VerdictFailed, t.failure
	}

	var previous string
	if t.result != nil {
		previous = t.result.Verdict
	}
	wasDegraded := previous == tracking.VerdictDegraded
	undecided := t.inDoubt() || t.lacksEvidence()
	pending := undecided && t.inRun()

	// A change that an operator has accepted in advance must not shorten the trial.
	acceptedInAdvance := t.overruled && t.finding.Accepted && !wasDegraded
	deferred := acceptedInAdvance && pending
	degraded := t.finding.Verdict == rule.Degraded && !deferred
	failedWithoutRollback := t.finding.Verdict == rule.Failed && t.alarmOnly
	if degraded || failedWithoutRollback {
		return tracking.VerdictDegraded, t.finding.Text + ", as the leader"
	}
	if t.outage != "" {
		return tracking.VerdictDegraded, t.outage + ", as the leader"
	}

	// A doubt keeps the last verdict, so that an alarm does not flap.
	if wasDegraded && t.finding.Verdict == rule.Doubt {
		return tracking.VerdictDegraded, t.result.Text
	}

	if t.watch {
		return t.watchVerdict(after)
	}
	if pending {
		return tracking.VerdictPending, "is on trial as the leader"
	}
	if undecided && previous != tracking.VerdictPassed {
		return tracking.VerdictNotJudged, "had not finished its trial as the leader when the run ended"
	}

	if after.Requests > 0 && t.judge.Served() {
		return tracking.VerdictPassed, describePass(after)
	}
	led := t.led.Round(time.Second).String()
	return tracking.VerdictNotJudged, "has led for " + led + ", with too little traffic to be judged"
}

// inDoubt reports whether a sign of failure keeps the trial from passing.
func (t *trial) inDoubt() bool {
	if t.finding.Verdict == rule.Failed {
		return true
	}

	// A mere suspicion prolongs the trial only up to its limit.
	suspicious := t.finding.Verdict == rule.Doubt || t.followers > rule.Fine
	return suspicious && t.led < t.limit
}

// lacksEvidence reports whether the member has not yet led for long enough, or served enough traffic, for a pass.
func (t *trial) lacksEvidence() bool {
	warmsUp := t.leads && t.warming
	if t.led < t.length || !t.applies || warmsUp {
		return true
	}

	// The trial waits for requests only if the old leader had some, and only up to its limit.
	if t.judge == nil || t.led >= t.limit {
		return false
	}
	return t.seconds < limits.MinLeaderSeconds || t.judge.AwaitsTraffic() > 0
}

// describePass returns the text of a passed verdict, given the traffic after the election.
func describePass(after tracking.Traffic) string {
	return "was judged as the leader by " + humanize.Count(int(after.Requests), "request", "requests")
}

// findingKeys returns the keys of the findings behind a degraded verdict.
func (t *trial) findingKeys() []string {
	hasFinding := t.finding.Verdict >= rule.Degraded
	if hasFinding && t.finding.Keys != "" {
		return strings.Fields(t.finding.Keys)
	}
	if hasFinding || t.outage != "" {
		return []string{finding.Outage}
	}
	return t.result.Findings // a doubt keeps the last verdict
}

// outranksAnalysis reports whether the member reports the result of the trial in place of v.Local.Analysis, that of
// ordinary canary analysis.
func (t *trial) outranksAnalysis(v *decide.View) bool {
	asLeader := t.result
	asMember := v.Local.Analysis

	// Commands wait for a pending verdict on a restored binary, so only an alarm may hide one.
	if t.restored && asMember != nil {
		alarming := asLeader.Verdict == tracking.VerdictDegraded || asMember.Verdict == tracking.VerdictDegraded
		if !alarming && asMember.Verdict == tracking.VerdictPending {
			return false
		}
		if !alarming && asLeader.Verdict == tracking.VerdictPending {
			return true
		}
	}

	leaderRank := decide.Significance(&v.Run, asLeader)
	memberRank := decide.Significance(&v.Run, asMember)
	if leaderRank != memberRank {
		return leaderRank > memberRank
	}

	// During an alarm the trial wins a tie, because only a pass as the leader ends the alarm of a leader.
	return decide.Alarmed(&v.Run, v.Local.Version) || t.overruled
}
