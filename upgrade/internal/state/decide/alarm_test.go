package decide

import (
	"fmt"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// alarmed returns a finished run of a fleet whose members have all passed. Its alarm lists gone other members, which
// have left.
func alarmed(members, gone int) View {
	v := View{Self: "m0000", Fleet: true, Reports: map[string]runstate.Report{}}
	v.Local.Version = "1.1.0"
	v.Run = runstate.Run{ID: "r1", Status: tracking.Finished}
	v.Run.Analysis = runstate.RunAnalysis{Of: "r1", Alarm: "degraded", Evidence: &tracking.Analysis{Version: "1.1.0"}}

	for i := range members {
		id := fmt.Sprintf("m%04d", i)
		v.Members = append(v.Members, cluster.Member{ID: cluster.MemberID(id), Healthy: true})
		v.Reports[id] = runstate.Report{Analysis: &tracking.Analysis{
			Run:     "r1",
			Member:  id,
			Verdict: tracking.VerdictPassed,
		}}
	}

	for i := range gone {
		v.Run.Analysis.Degraded = append(v.Run.Analysis.Degraded, fmt.Sprint("gone", i))
	}
	return v
}

// Degraded members that have left keep the alarm up, unless enough others have passed. If the list of degraded members
// is full, more may be missing, so the alarm stays in any case.
func TestMembersThatAreGoneKeepTheAlarm(t *testing.T) {
	for _, c := range []struct {
		passed, gone int
		wantEnds     bool
	}{
		{passed: 3, gone: 1, wantEnds: false},
		{passed: 4, gone: 1, wantEnds: true},
		{passed: 1400, gone: MaxListed - 1, wantEnds: true},
		{passed: 1400, gone: MaxListed, wantEnds: false},
	} {
		v := alarmed(c.passed, c.gone)
		const overruled, runOver = false, true

		why := v.whyAlarmEnds(v.Run.Analysis, v.CountVerdicts(v.AnalysisOf), v.AnalysisOf, overruled, runOver)

		if ends := why != ""; ends != c.wantEnds {
			t.Errorf("%d passed, %d gone: alarm ends = %t (%q), want %t", c.passed, c.gone, ends, why, c.wantEnds)
		}
	}
}

// A restarted member can write its report before the leader counts it as healthy, and the record announces only the
// report. Without a timer, the alarm would never be raised.
func TestLeaderLooksAgainAtTheVerdictOfAnUnhealthyMember(t *testing.T) {
	for verdict, wantTimer := range map[string]bool{
		tracking.VerdictDegraded: true,
		tracking.VerdictFailed:   true,
		tracking.VerdictPassed:   false,
	} {
		v := alarmed(3, 0)
		v.Fleet = false
		v.Members[0].Leader = true
		v.Members[1].Healthy = false
		v.Reports["m0001"].Analysis.Verdict = verdict
		v.Run.Started = time.Unix(1, 0)
		v.Run.Analysis = runstate.RunAnalysis{Of: "r1", Evidence: v.Reports["m0000"].Analysis}

		step := v.updateAnalysis()

		if hasTimer := step.Wait > 0; step.Do != ActNothing || hasTimer != wantTimer {
			t.Errorf("verdict %s: the step is %q with a wait of %v, want a timer: %t", verdict, step.Do, step.Wait, wantTimer)
		}
	}
}

// A retry takes over the alarm as its own, but not the hold.
func TestRetryInheritsTheAlarm(t *testing.T) {
	v := alarmed(1, 1)
	v.Run.Analysis.Held = true
	retry := runstate.Run{ID: "r2", RetryOf: "r1"}

	v.CarryAlarm(&retry)

	got := retry.Analyzed()
	if got.Alarm == "" || got.Held || len(got.Degraded) != 1 {
		t.Errorf("analysis = %+v, want an alarm with one degraded member and no hold", got)
	}
	if len(retry.Log) > 0 {
		t.Errorf("transcript = %+v, want none", retry.Log)
	}
}

// Any other run lists the alarm as an earlier one, with its hold.
func TestNextRunListsTheAlarm(t *testing.T) {
	v := alarmed(1, 1)
	v.Run.Analysis.Held = true
	next := runstate.Run{ID: "r3"}

	v.CarryAlarm(&next)

	if got := next.Analyzed().Alarm; got != "" {
		t.Errorf("own alarm = %q, want none", got)
	}
	if len(next.Alarms) != 1 || !next.Alarms[0].Held {
		t.Errorf("earlier alarms = %+v, want one that is held", next.Alarms)
	}
}
