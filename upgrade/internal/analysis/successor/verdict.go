package successor

import (
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// whyFailed returns why the binary has failed as the leader, or "". hangs reports that it does not apply the log.
func (t *trial) whyFailed(hangs bool) string {
	switch {
	case t.failure != "":
		return t.failure
	case t.alarmOnly() || t.warming:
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

	if why, degraded := t.whyDegraded(); degraded {
		return tracking.VerdictDegraded, why
	}
	if t.watch {
		return t.watchVerdict(after)
	}

	if t.undecided() {
		if t.inRun() {
			return tracking.VerdictPending, "is on trial as the leader"
		}
		if !t.lastVerdictWas(tracking.VerdictPassed) { // a pass from the run is not withdrawn afterwards
			return tracking.VerdictNotJudged, "had not finished its trial as the leader when the run ended"
		}
	}

	if after.Requests > 0 && t.judge.Served() {
		return tracking.VerdictPassed, describePass(after)
	}
	led := t.led.Round(time.Second).String()
	return tracking.VerdictNotJudged, "has led for " + led + ", with too little traffic to be judged"
}

// whyDegraded reports whether the trial raises the alarm, and if so returns the text of that verdict.
func (t *trial) whyDegraded() (text string, degraded bool) {
	if t.findingRaisesAlarm() {
		return t.finding.Text + ", as the leader", true
	}
	if t.outage != "" {
		return t.outage + ", as the leader", true
	}

	// A doubt keeps the last verdict, so that an alarm does not flap.
	if t.finding.Verdict == rule.Doubt && t.lastVerdictWas(tracking.VerdictDegraded) {
		return t.result.Text, true
	}
	return "", false
}

// findingRaisesAlarm reports whether the finding about the leader's own traffic makes the verdict degraded.
func (t *trial) findingRaisesAlarm() bool {
	if t.finding.Verdict == rule.Failed {
		return t.alarmOnly() // otherwise the binary fails its trial instead
	}
	if t.finding.Verdict != rule.Degraded {
		return false
	}

	// A change that an operator has accepted in advance must not shorten the trial, so its alarm waits for the end.
	acceptedInAdvance := t.overruled && t.finding.Accepted && !t.lastVerdictWas(tracking.VerdictDegraded)
	if acceptedInAdvance && t.undecided() && t.inRun() {
		return false
	}
	return true
}

// lastVerdictWas reports whether the trial has published a result, and the latest one has that verdict.
func (t *trial) lastVerdictWas(verdict string) bool {
	return t.result != nil && t.result.Verdict == verdict
}

// undecided reports whether the trial needs more time before it can pass.
func (t *trial) undecided() bool { return t.inDoubt() || t.lacksEvidence() }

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

// outranksAnalysis reports whether the result of the leader's trial is reported in place of v.Local.Analysis, the
// result of ordinary canary analysis.
func (t *trial) outranksAnalysis(v *decide.View) bool {
	asLeader := t.result
	asMember := v.Local.Analysis

	if t.restored && asMember != nil && neitherAlarms(asLeader, asMember) {
		// Commands wait for a pending verdict on a restored binary, so it must not be hidden.
		if asMember.Verdict == tracking.VerdictPending {
			return false
		}
		if asLeader.Verdict == tracking.VerdictPending {
			return true
		}
	}

	leaderRank := decide.Significance(&v.Run, asLeader)
	memberRank := decide.Significance(&v.Run, asMember)
	if leaderRank != memberRank {
		return leaderRank > memberRank
	}

	return t.winsTie(v)
}

// neitherAlarms reports whether both results have a verdict other than degraded.
func neitherAlarms(a, b *tracking.Analysis) bool {
	return a.Verdict != tracking.VerdictDegraded && b.Verdict != tracking.VerdictDegraded
}

// winsTie reports whether the leader's trial is reported in place of an equally significant result. It is during an
// alarm, because only a pass as the leader ends the alarm of a leader, and after an operator has overruled the alarm.
func (t *trial) winsTie(v *decide.View) bool {
	return decide.Alarmed(&v.Run, v.Local.Version) || t.overruled
}
