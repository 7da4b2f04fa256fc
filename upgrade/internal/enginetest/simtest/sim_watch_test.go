package simtest

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// Random kills may add up to the rollback of an accepted member just as the run finishes. The simulation allows that.
func TestKillsAfterAcceptance(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	out := Sim{Seed: 3, Members: 3, Calm: true}.run(t, func(w *world) {
		m, kills := w.machines["m3"], 0 // it does not lead in the first run
		kill := func() {
			m.proc.die("killed")
			m.boot()
			kills++
		}
		w.operatorCommand = func(r runstate.Run) string {
			if r.Status == tracking.Working && kills < startLimit { // keep the operator from cancelling the first run
				return ""
			}
			return w.nextCommand(r)
		}
		w.onStep = func() {
			switch last := w.run.Turn("m1"); {
			case last == nil, kills == startLimit:
			case last.State == tracking.Rejoining && kills < startLimit-1:
				kill()
			case last.State == tracking.Accepted:
				m.partitioned = true // it cannot report its rollback
				w.later(10*time.Second, "is back", func() {
					m.partitioned = false
					m.updateReachability()
				})
				kill()
			}
		}
	})
	if out.err != nil {
		t.Fatalf("%v\n%s", out.err, out.log)
	}
	if out.seen["a run goes on without news of a rollback"] != 1 {
		t.Errorf("no run has finished just after the rollback\n%s", out.log)
	}
}
