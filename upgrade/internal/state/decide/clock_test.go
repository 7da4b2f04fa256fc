package decide

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/tracking"
)

// Decisions do not depend on the wall clock. Times in the record may come from other clocks, or from before the clock
// was set.
func TestClocksDecideNothing(t *testing.T) {
	clocks := []time.Duration{-24 * time.Hour, -time.Hour, time.Hour, 24 * time.Hour}
	things := []struct {
		name string
		so   func(*View)
	}{
		{"m2 does not answer", func(v *View) { v.Members[1].Healthy = false }},
		{"m3 does not answer", func(v *View) { v.Members[2].Healthy = false }},
		{"m3 has not reported its checks", func(v *View) { v.report("m3", func(r *tracking.Report) { r.Checked = nil }) }},
		{"the others are done", func(v *View) { v.done("m2"); v.done("m3") }},
		{"the time of m2 is up", func(v *View) { v.Local.Spent = map[string]time.Duration{"m2": time.Hour} }},
		{"it waits", func(v *View) {
			v.Run.Waiting = &tracking.Waiting{Gate: "A", Reason: "MemberUnhealthy", Member: "m2", Since: v.Now}
		}},
		{"seen by m2", func(v *View) { v.Self, v.Boot, v.Local.Addr = "m2", "b2", "http://m2" }},
	}
	states := []tracking.State{"", tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting, tracking.Rejoining, tracking.Accepted, tracking.TurnFailed}
	for _, state := range states {
		for set := range 1 << len(things) {
			v := three()
			name := fmt.Sprintf("the turn of m2 is %q", state)
			v.Run.Started = v.Now
			if state != "" {
				v.turnOf2(state, func(t *tracking.Turn) { t.Since, t.Asked, t.NewBoot = v.Now, "n", "b2" })
			}
			for i, thing := range things {
				if set>>i&1 > 0 {
					thing.so(&v)
					name += ", " + thing.name
				}
			}
			want := outcomeOf(v)
			wait := Next(v).Wait
			for _, by := range clocks {
				other := v
				other.Now = v.Now.Add(by)
				if diff := cmp.Diff(want, outcomeOf(other)); diff != "" {
					t.Errorf("%s, and the clock is set by %v: %s", name, by, diff)
				} else if got := Next(other).Wait; got != wait {
					t.Errorf("%s, and the clock is set by %v: looks again after %v, not %v", name, by, got, wait)
				}
			}
			if t.Failed() && testing.Short() {
				return
			}
		}
	}
}
