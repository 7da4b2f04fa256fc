package decide

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

// timed is a cluster that m1 leads, in which m2 has the turn.
func timed(turn tracking.Turn, report tracking.Report) View {
	turn.Member = "m2"
	turn.Attempt = 1
	turn.Budget = time.Hour
	turn.Digest = "new"
	turn.OldBoot = "b2"
	turn.NewBoot = "b3"
	return View{
		Self:    "m1",
		Members: []cluster.Member{{ID: "m1", Leader: true, Healthy: true}, {ID: "m2", Healthy: true}},
		Run:     tracking.Run{ID: "R", Status: tracking.Working, Turns: []tracking.Turn{turn}},
		Reports: map[string]tracking.Report{"m2": report},
	}
}

func second(n int) time.Time { return time.Unix(int64(1000+n), 0) }

// A member that restarts with the wrong binary gets a moment to report why, counted from the first report of its
// process.
func TestRestartedWithWrongBinary(t *testing.T) {
	for name, c := range map[string]struct {
		state tracking.State
		r     tracking.Report
		want  bool
	}{
		"the old binary, another process": {tracking.Restarting, tracking.Report{Boot: "b9", Program: "old"}, true},
		"after it had rejoined":           {tracking.Rejoining, tracking.Report{Boot: "b9", Program: "old"}, true},
		"after its failure":               {tracking.TurnFailed, tracking.Report{Boot: "b9", Program: "old"}, true},
		"not restarted yet":               {tracking.Restarting, tracking.Report{Boot: "b2", Program: "old"}, false},
		"it has not even asked":           {tracking.Prepared, tracking.Report{Boot: "b9", Program: "old"}, false},
		"the new binary":                  {tracking.Restarting, tracking.Report{Boot: "b9", Program: "new"}, false},
		"the process that rejoined":       {tracking.Rejoining, tracking.Report{Boot: "b3", Program: "old"}, false},
		"no report":                       {tracking.Restarting, tracking.Report{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			var timers Timers
			v := timed(tracking.Turn{State: c.state}, c.r)
			timers.Observe(second(0), &v)
			timers.Observe(second(1), &v)
			if d, got := v.Local.WrongBinaryFor["m2"]; got != c.want || got && d != time.Second {
				t.Errorf("back for %v, %v; want %v", d, got, c.want)
			}
			v.Run.Turns = nil
			if timers.Observe(second(2), &v); len(v.Local.WrongBinaryFor)+len(v.Local.Spent)+len(v.Local.InStateFor) > 0 {
				t.Errorf("timers outlive the turn: %+v", v.Local)
			}
		})
	}
}

// An outage of the record uses up no limit, and counts for no member as healthy time.
func TestTimersSkipAnOutage(t *testing.T) {
	var timers Timers
	v := timed(tracking.Turn{State: tracking.Rejoining},
		tracking.Report{Boot: "b3", Rejoin: &tracking.Rejoin{Run: "R", Attempt: 1, Boot: "b3"}})
	v.Run.Waiting = &tracking.Waiting{Gate: "C"}
	wants := func(at int, spent, steady time.Duration) {
		t.Helper()
		timers.Observe(second(at), &v)
		if l := v.Local; l.Spent["m2"] != spent || l.WaitedFor[""] != spent || l.HealthyFor["m2"] != steady {
			t.Errorf("at %d s: spent %v, waited %v, healthy for %v; want %v, %[5]v, %v",
				at, l.Spent["m2"], l.WaitedFor[""], l.HealthyFor["m2"], spent, steady)
		}
	}
	wants(0, 0, 0)
	wants(4, 4*time.Second, 4*time.Second)
	timers.Interrupt()
	wants(100, 4*time.Second, 0)
	wants(101, 5*time.Second, time.Second)
}

// The time at a gate counts only for the leader of a run that is not paused.
func TestTimersRestartAtGates(t *testing.T) {
	for name, stop := range map[string]func(v *View){
		"paused":         func(v *View) { v.Run.Wish = tracking.Pause },
		"another leads":  func(v *View) { v.Self = "m2" },
		"the gate opens": func(v *View) { v.Run.Waiting = nil },
	} {
		var timers Timers
		v := timed(tracking.Turn{State: tracking.Granted}, tracking.Report{})
		v.Run.Waiting = &tracking.Waiting{Gate: "A"}
		timers.Observe(second(0), &v)
		between := v
		stop(&between)
		timers.Observe(second(10), &between)
		timers.Observe(second(20), &v)
		if timers.Observe(second(23), &v); v.Local.WaitedFor[""] != 3*time.Second {
			t.Errorf("%s: waited %v, want 3s", name, v.Local.WaitedFor[""])
		}
	}
}
