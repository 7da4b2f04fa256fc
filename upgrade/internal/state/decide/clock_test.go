package decide

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/tracking"
)

// What a member decides does not depend on the time that its clock shows. The times in
// the record are by the clocks of others, or by its own before that was set.
func TestClocksDecideNothing(t *testing.T) {
	clocks := []time.Duration{-24 * time.Hour, -time.Hour, time.Hour, 24 * time.Hour}
	things := []struct {
		name string
		so   func(*View)
	}{
		{"m2 does not answer", func(v *View) { v.Members[1].Healthy = false }},
		{"m3 does not answer", func(v *View) { v.Members[2].Healthy = false }},
		{"m3 has not said whether it is ready", func(v *View) { v.report("m3", func(r *tracking.Report) { r.Checked = nil }) }},
		{"the others are done", func(v *View) { v.done("m2"); v.done("m3") }},
		{"the time of m2 is up", func(v *View) { v.Local.Spent = map[string]time.Duration{"m2": time.Hour} }},
		{"it waits", func(v *View) {
			v.Run.Waiting = &tracking.Waiting{Gate: "A", Reason: "MemberUnhealthy", Member: "m2", Since: v.Now}
		}},
		{"m2 looks at it", func(v *View) { v.Self, v.Boot, v.Local.Addr = "m2", "b2", "http://m2" }},
	}
	states := []tracking.State{"", tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting, tracking.Rejoining, tracking.Accepted, tracking.TurnFailed}
	for _, state := range states {
		for set := range 1 << len(things) {
			v, name := three(), fmt.Sprintf("the turn of m2 is %q", state)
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
			want, wait := outcomeOf(v), Next(v).Wait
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
