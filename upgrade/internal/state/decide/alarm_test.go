package decide

import (
	"fmt"
	"testing"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

// alarmed returns a finished run of a fleet whose members have all passed. Its alarm lists gone other members, which
// have left.
func alarmed(members, gone int) View {
	v := View{Self: "m0000", Fleet: true, Reports: map[string]tracking.Report{}}
	v.Local.Version = "1.1.0"
	v.Run = tracking.Run{ID: "r1", Status: tracking.Finished}
	v.Run.Analysis = tracking.RunAnalysis{Of: "r1", Alarm: "degraded", Evidence: &tracking.Analysis{Version: "1.1.0"}}
	for i := range members {
		id := fmt.Sprintf("m%04d", i)
		v.Members = append(v.Members, cluster.Member{ID: cluster.MemberID(id), Healthy: true})
		v.Reports[id] = tracking.Report{Analysis: &tracking.Analysis{Run: "r1", Member: id, Verdict: tracking.VerdictPassed}}
	}
	for i := range gone {
		v.Run.Analysis.Degraded = append(v.Run.Analysis.Degraded, fmt.Sprint("gone", i))
	}
	return v
}

func TestMembersThatAreGoneKeepTheAlarm(t *testing.T) {
	for _, c := range []struct {
		members, gone int
		ends          bool
	}{{3, 1, false}, {4, 1, true}, {1400, maxListed - 1, true}, {1400, maxListed, false}} {
		v := alarmed(c.members, c.gone)
		if why := v.whyAlarmEnds(v.Run.Analysis, v.countVerdicts(v.analysisOf), v.analysisOf, false, true); (why != "") != c.ends {
			t.Errorf("%+v: %q", c, why)
		}
	}
}

func TestRetryInheritsTheAlarm(t *testing.T) {
	v := alarmed(1, 1)
	retry := tracking.Run{ID: "r2", RetryOf: "r1"}
	other := tracking.Run{ID: "r3"}
	v.Run.Analysis.Held = true
	v.CarryAlarm(&retry)
	v.CarryAlarm(&other)
	if a := retry.Analyzed(); a.Alarm == "" || a.Held || len(a.Degraded) != 1 || len(retry.Log) > 0 {
		t.Errorf("the retry: %+v", retry)
	}
	if other.Analyzed().Alarm != "" || len(other.Alarms) != 1 || !other.Alarms[0].Held {
		t.Errorf("another run: %+v", other)
	}
}
