package decide

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

// A report that its member no longer updates does not hold the run for ever.
func TestStaleBusyReport(t *testing.T) {
	for name, edit := range map[string]func(*View, *tracking.Report){
		"":                func(*View, *tracking.Report) {},
		"another process": func(_ *View, r *tracking.Report) { r.Boot = "next" },
		"another run":     func(v *View, _ *tracking.Report) { v.Run.ID = "next" },
		"unreachable":     func(v *View, _ *tracking.Report) { v.Members[0].Healthy = false },
		"hangs":           func(v *View, _ *tracking.Report) { v.Local.WaitedFor[""] = 2 * time.Hour },
	} {
		v := View{Self: "b", Run: tracking.Run{ID: "r", Status: tracking.Working},
			Members: []cluster.Member{{ID: "a", Healthy: true}},
			Local:   Local{LocalTimers: LocalTimers{WaitedFor: map[string]time.Duration{"": time.Hour}}}}
		v.Plan.Rules.MemberTimeout = time.Hour
		r := tracking.Report{Boot: "boot",
			Busy: tracking.Busy{Run: "r", Boot: "boot", Reason: "a job", Limit: time.Hour}}
		edit(&v, &r)
		v.Reports = map[string]tracking.Report{"a": r}
		if _, w := v.withoutBusy([]string{"a"}); (w != nil) != (name == "") {
			t.Errorf("%s: %+v", name, w)
		}
	}
}
