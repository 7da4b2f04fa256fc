package decide

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// timed is a cluster that m1 leads, in which m2 has the turn.
func timed(turn tracking.Turn, report runstate.Report) View {
	turn.Member = "m2"
	turn.Attempt = 1
	turn.Budget = time.Hour
	turn.Digest = "new"
	turn.OldBoot = "b2"
	turn.NewBoot = "b3"

	return View{
		Self:    "m1",
		Members: []cluster.Member{{ID: "m1", Leader: true, Healthy: true}, {ID: "m2", Healthy: true}},
		Run:     runstate.Run{ID: "R", Status: tracking.Working, Turns: []tracking.Turn{turn}},
		Reports: map[string]runstate.Report{"m2": report},
	}
}

func second(n int) time.Time { return time.Unix(int64(1000+n), 0) }

// A member that restarts with the wrong binary gets a moment to report why, counted from the first report of its
// process.
func TestRestartedWithWrongBinary(t *testing.T) {
	// The turn was claimed by the process b2, and b3 is the one that has rejoined.
	for name, c := range map[string]struct {
		state     tracking.State
		report    runstate.Report
		wantTimer bool
	}{
		"the old binary, another process": {
			state:     tracking.Restarting,
			report:    runstate.Report{Boot: "b9", Program: "old"},
			wantTimer: true,
		},
		"after it had rejoined": {
			state:     tracking.Rejoining,
			report:    runstate.Report{Boot: "b9", Program: "old"},
			wantTimer: true,
		},
		"after its failure": {
			state:     tracking.TurnFailed,
			report:    runstate.Report{Boot: "b9", Program: "old"},
			wantTimer: true,
		},
		"not restarted yet": {
			state:     tracking.Restarting,
			report:    runstate.Report{Boot: "b2", Program: "old"},
			wantTimer: false,
		},
		"it has not even asked": {
			state:     tracking.Prepared,
			report:    runstate.Report{Boot: "b9", Program: "old"},
			wantTimer: false,
		},
		"the new binary": {
			state:     tracking.Restarting,
			report:    runstate.Report{Boot: "b9", Program: "new"},
			wantTimer: false,
		},
		"the process that rejoined": {
			state:     tracking.Rejoining,
			report:    runstate.Report{Boot: "b3", Program: "old"},
			wantTimer: false,
		},
		"no report": {
			state:     tracking.Restarting,
			report:    runstate.Report{},
			wantTimer: false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var timers Timers
			v := timed(tracking.Turn{State: c.state}, c.report)

			timers.Observe(second(0), &v)
			timers.Observe(second(1), &v)

			elapsed, hasTimer := v.Local.WrongBinaryFor["m2"]
			if hasTimer != c.wantTimer {
				t.Errorf("timer runs = %t, want %t", hasTimer, c.wantTimer)
			}
			if hasTimer && elapsed != time.Second {
				t.Errorf("timer is at %v, want 1s", elapsed)
			}

			// No timer outlives the turn.
			v.Run.Turns = nil
			timers.Observe(second(2), &v)
			if len(v.Local.WrongBinaryFor)+len(v.Local.Spent)+len(v.Local.InStateFor) > 0 {
				t.Errorf("timers after the turn: %+v, want none", v.Local.LocalTimers)
			}
		})
	}
}

// An outage of the record uses up no limit, and counts for no member as healthy time.
func TestTimersSkipAnOutage(t *testing.T) {
	var timers Timers
	v := timed(tracking.Turn{State: tracking.Rejoining},
		runstate.Report{Boot: "b3", Rejoin: &runstate.Rejoin{Run: "R", Attempt: 1, Boot: "b3"}})
	v.Run.Waiting = &tracking.Waiting{Gate: "C"}

	type reading struct{ spent, waited, healthy time.Duration }
	observeAt := func(seconds int, want reading) {
		t.Helper()
		timers.Observe(second(seconds), &v)
		got := reading{spent: v.Local.Spent["m2"], waited: v.Local.WaitedFor[""], healthy: v.Local.HealthyFor["m2"]}
		if got != want {
			t.Errorf("at %d s: timers %+v, want %+v", seconds, got, want)
		}
	}

	observeAt(0, reading{})
	observeAt(4, reading{spent: 4 * time.Second, waited: 4 * time.Second, healthy: 4 * time.Second})

	timers.Interrupt()
	observeAt(100, reading{spent: 4 * time.Second, waited: 4 * time.Second, healthy: 0})
	observeAt(101, reading{spent: 5 * time.Second, waited: 5 * time.Second, healthy: time.Second})
}

// The time at a gate counts only for the leader of a run that is not paused.
func TestTimersRestartAtGates(t *testing.T) {
	for name, stop := range map[string]func(v *View){
		"paused":         func(v *View) { v.Run.Wish = tracking.Pause },
		"another leads":  func(v *View) { v.Self = "m2" },
		"the gate opens": func(v *View) { v.Run.Waiting = nil },
	} {
		var timers Timers
		v := timed(tracking.Turn{State: tracking.Granted}, runstate.Report{})
		v.Run.Waiting = &tracking.Waiting{Gate: "A"}
		interrupted := v
		stop(&interrupted)

		timers.Observe(second(0), &v)
		timers.Observe(second(10), &interrupted)
		timers.Observe(second(20), &v) // the wait begins anew
		timers.Observe(second(23), &v)

		if got := v.Local.WaitedFor[""]; got != 3*time.Second {
			t.Errorf("%s: waited %v, want 3s", name, got)
		}
	}
}
