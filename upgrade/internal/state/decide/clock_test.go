package decide

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/tracking"
)

// everyTurnState lists the states of a turn in the run, and "" for a member without a turn.
var everyTurnState = []tracking.State{
	"", tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting, tracking.Rejoining,
	tracking.Accepted, tracking.TurnFailed,
}

// Decisions do not depend on the wall clock. Times in the record may come from other clocks, or from before the clock
// was set.
func TestClocksDecideNothing(t *testing.T) {
	facts := []struct {
		name  string
		apply func(*View)
	}{
		{
			name:  "m2 does not answer",
			apply: func(v *View) { v.Members[1].Healthy = false },
		},
		{
			name:  "m3 does not answer",
			apply: func(v *View) { v.Members[2].Healthy = false },
		},
		{
			name:  "m3 has not reported its checks",
			apply: func(v *View) { v.report("m3", withoutChecks) },
		},
		{
			name: "the others are done",
			apply: func(v *View) {
				v.done("m2")
				v.done("m3")
			},
		},
		{
			name:  "the time of m2 is up",
			apply: func(v *View) { v.Local.Spent = map[string]time.Duration{"m2": time.Hour} },
		},
		{
			name: "it waits",
			apply: func(v *View) {
				v.Run.Waiting = &tracking.Waiting{Gate: "A", Reason: "MemberUnhealthy", Member: "m2", Since: v.Now}
			},
		},
		{
			name:  "seen by m2",
			apply: (*View).seenByM2,
		},
	}

	// Try every subset of the facts in every state of a turn.
	for _, state := range everyTurnState {
		for subset := range 1 << len(facts) {
			v := three()
			v.Run.Started = v.Now
			if state != "" {
				v.turnOf2(state, func(t *tracking.Turn) {
					t.Since = v.Now
					t.Asked = "n"
					t.NewBoot = "b2"
				})
			}

			name := fmt.Sprintf("the turn of m2 is %q", state)
			for i, fact := range facts {
				if subset&(1<<i) != 0 {
					fact.apply(&v)
					name += ", " + fact.name
				}
			}

			checkSameStepOnOtherClocks(t, name, v)
			if t.Failed() && testing.Short() {
				return
			}
		}
	}
}

// checkSameStepOnOtherClocks checks that the step for v stays the same if the clock is set back or forward.
func checkSameStepOnOtherClocks(t *testing.T, name string, v View) {
	t.Helper()
	want := outcomeOf(v)
	wantWait := Next(v).Wait

	for _, skew := range []time.Duration{-24 * time.Hour, -time.Hour, time.Hour, 24 * time.Hour} {
		skewed := v
		skewed.Now = v.Now.Add(skew)

		if diff := cmp.Diff(want, outcomeOf(skewed)); diff != "" {
			t.Errorf("%s, and the clock is off by %v (-want +got):\n%s", name, skew, diff)
			continue
		}
		if got := Next(skewed).Wait; got != wantWait {
			t.Errorf("%s, and the clock is off by %v: waits %v, want %v", name, skew, got, wantWait)
		}
	}
}
