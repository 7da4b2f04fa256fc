package decide

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A report that its member no longer updates does not hold the run for ever.
func TestStaleBusyReport(t *testing.T) {
	for name, c := range map[string]struct {
		edit      func(*View, *runstate.Report)
		wantWaits bool
	}{
		"up to date": {
			edit:      func(*View, *runstate.Report) {},
			wantWaits: true,
		},
		"another process": {
			edit:      func(_ *View, r *runstate.Report) { r.Boot = "next" },
			wantWaits: false,
		},
		"another run": {
			edit:      func(v *View, _ *runstate.Report) { v.Run.ID = "next" },
			wantWaits: false,
		},
		"unreachable": {
			edit:      func(v *View, _ *runstate.Report) { v.Members[0].Healthy = false },
			wantWaits: false,
		},
		"hangs": {
			edit:      func(v *View, _ *runstate.Report) { v.Local.WaitedFor[""] = 2 * time.Hour },
			wantWaits: false,
		},
	} {
		// The leader b has waited for an hour for the member a, which reports a job.
		v := View{
			Self:    "b",
			Run:     runstate.Run{ID: "r", Status: tracking.Working},
			Members: []cluster.Member{{ID: "a", Healthy: true}},
		}
		v.Local.WaitedFor = map[string]time.Duration{"": time.Hour}
		v.Plan.Rules.MemberTimeout = time.Hour
		report := runstate.Report{
			Boot: "boot",
			Busy: runstate.Busy{Run: "r", Boot: "boot", Reason: "a job", Limit: time.Hour},
		}
		c.edit(&v, &report)
		v.Reports = map[string]runstate.Report{"a": report}

		_, wait := v.withoutBusy([]string{"a"})

		if waits := wait != nil; waits != c.wantWaits {
			t.Errorf("%s: waits = %t (%+v), want %t", name, waits, wait, c.wantWaits)
		}
	}
}
