package successor

import (
	"runtime"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

const (
	lengthUnderTraffic = time.Minute
	minSeconds         = 2 // of traffic, however short MinHealthy is
)

// A trial is the leadership of this member in one run. Its time passes only while the member leads.
type trial struct {
	run, chain    string
	length, limit time.Duration
	ended         time.Time // when the run was found to be over; zero before
	overruled     bool      // an operator has resumed the run in spite of the alarm

	judge  *rule.Judge // nil if the old leader had no traffic, or has sent none
	before tracking.Traffic
	after  canary.Timeline

	fetched bool // all voters were asked for a baseline

	leads      bool
	skipSample bool // the next sample began before the leadership
	led        time.Duration
	seconds    int  // that were judged
	applies    bool // it has shown as the leader that it applies the log
	finding    rule.Finding

	failure   string // why it gives up leadership
	alarmOnly bool   // a failure only raises the alarm
	blamed    bool   // the journal has the binary as one that has failed
	result    *tracking.Analysis

	reported bool // result has replaced the result as a member
}

// setBaseline takes what the old leader has sent, and has the meter count by its routes.
func (t *trial) setBaseline(b journal.LeaderBaseline, meter *traffic.Meter) {
	t.length, t.before = b.Length, b.Before
	if base, _ := rule.Decode(b.Baseline); base.HasTraffic() {
		t.judge = rule.New(base.WithoutStart())
		meter.Watch(traffic.PreviousLeader, base.Watched())
	}
}

// setLeads notes whether the member leads a quorum now, and has done so for the time passed.
func (t *trial) setLeads(leads bool, elapsed time.Duration) {
	switch {
	case leads && t.leads:
		t.led += elapsed
	case leads:
		t.skipSample, t.applies = true, false
	case t.leads && t.finding.Verdict < rule.Degraded && t.judge != nil:
		// A lost election is not its fault. The time of the excused failures must not count toward a pass.
		t.judge.Skip()
		if t.finding.Verdict == rule.Doubt {
			t.led, t.seconds = 0, 0
		}
		t.finding = rule.Finding{}
	}
	t.leads = leads
}

// add judges the next second. resources may be nil.
func (t *trial) add(s traffic.Sample, resources *rule.Resources) {
	if !t.leads || t.judge == nil || t.failure != "" {
		return
	}
	if t.skipSample {
		t.skipSample = false
		return
	}
	if resources != nil && t.judge.AddResources(*resources) {
		go runtime.GC()
	}
	var total traffic.Counts
	t.finding, total = t.judge.Add(s.In(traffic.PreviousLeader), false)
	t.after.Add(total)
	t.seconds++
}

// verdict returns the state of the trial, and a text that continues a sentence that begins with the version.
func (t *trial) verdict(after tracking.Traffic) (verdict, text string) {
	var was string
	if t.result != nil {
		was = t.result.Verdict
	}
	doubt := t.finding.Verdict == rule.Doubt && t.led < t.limit || t.finding.Verdict == rule.Failed
	waits := t.judge != nil && (t.seconds < minSeconds || t.judge.Silent())
	short := t.led < t.length || !t.applies || waits && t.led < t.limit
	switch {
	case t.failure != "":
		return tracking.VerdictFailed, t.failure
	case t.finding.Verdict == rule.Degraded, t.finding.Verdict == rule.Failed && t.alarmOnly:
		return tracking.VerdictDegraded, t.finding.Text + ", as the leader"
	case was == tracking.VerdictDegraded && t.finding.Verdict == rule.Doubt: // so that an alarm does not flap
		return was, t.result.Text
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
