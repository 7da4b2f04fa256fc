package simtest

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Rolling restarts and drains in a simulated fleet add these invariants. They are judged until commits are lost.
//
//	F12 a drain's yes, or the permission of a rolling restart, leaves MinAvailable members that serve, and no other
//	    member may stop then; until its machine has rebooted, the drained member does not count as serving
//	F13 only that reboot or an operator ends a reservation

var fleetDrainSeeds = flag.String("simtest.fleetdrains", "",
	"simulate the fleets of these seeds with restarts and drains: one, or a range such as 100-200")

// The test runs the requested seeds, or new ones. Like TestFleetSimulation, it belongs to the proof tier.
func TestFleetMaintenanceSimulation(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	first := tiertest.Seed(t)
	last := first + 19
	if *fleetDrainSeeds != "" {
		first, last = seedRange(t, *fleetDrainSeeds)
	}

	seen := map[string]int{}
	for seed := first; seed <= last; seed++ {
		out := replayFleetMaintenance(t, seed)
		if out.err != nil {
			t.Errorf("seed %d: %v\n%s\nsame setup, other events: go test ./upgrade/internal/enginetest/simtest "+
				"-run TestFleetMaintenance -simtest.fleetdrains=%[1]d", seed, out.err, out.log)
		}
		for what, n := range out.seen {
			seen[what] += n
		}
	}

	logCounts(t, seen)
	if *fleetDrainSeeds == "" && seen[toldYes] == 0 {
		t.Errorf("no seed shows %q", toldYes)
	}
}

func replayFleetMaintenance(t *testing.T, seed uint64) (out outcome) {
	t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { out = simulateFleet(t, seed, nil, withMaintenance) })
	return out
}

// withMaintenance schedules a few rolling restarts and drains. Each counts as a fault until it has begun.
func withMaintenance(f *fleetSim) {
	for range 2 + f.rng.IntN(5) {
		f.until(f.between(10*time.Second, 4*time.Minute), func() {
			up := f.serversWhere((*server).answers)
			switch {
			case len(up) == 0:
			case f.rng.IntN(4) == 0:
				f.requestRestart(draw(f, up...).proc)
			default:
				f.drainAndReboot(draw(f, up...))
			}
		})
	}
}

// requestRestart asks p for a rolling restart of the fleet.
func (f *fleetSim) requestRestart(p *fleetProcess) {
	options := api.RestartOptions{By: "jim", Follows: restartID(f.run)}
	f.all.Go(func() {
		ctx, cancel := context.WithTimeout(p.ctx, time.Minute)
		defer cancel()
		_, err := p.Restart(ctx, options)
		f.locked(func() { f.log.add(p.s.id, "is asked to restart: %v", err) })
	})
}

// drainAndReboot runs "drain && reboot" on the machine of s, unless that is under way.
func (f *fleetSim) drainAndReboot(s *server) {
	if s.calling {
		return
	}
	s.calling = true
	f.activeFaults++

	p := s.proc
	options := api.DrainOptions{By: "cron", Follows: restartID(f.run)}
	f.all.Go(func() {
		ctx, cancel := context.WithTimeout(p.ctx, 3*time.Minute)
		defer cancel()
		err := p.Drain(ctx, options)
		for err != nil && !isFinalRefusal(err) && ctx.Err() == nil {
			time.Sleep(time.Second)
			err = p.Drain(ctx, options)
		}

		f.locked(func() {
			f.log.add(s.id, "is asked to drain: %v", err)
			f.activeFaults--
			s.calling = err == nil
			if err == nil {
				f.useYes(s)
			}
		})
	})
}

// useYes reboots the machine of s some time after its yes. The server may crash before that.
func (f *fleetSim) useYes(s *server) {
	f.note(s.id, toldYes)
	wait := f.between(time.Second, time.Minute)

	if f.rng.IntN(3) == 0 {
		f.after(f.between(0, wait), func() {
			if s.mayStop && s.proc != nil {
				f.note(s.id, "crashes while it is drained")
				s.proc.restartAfter(time.Second)
			}
		})
	}
	f.until(wait, func() {
		s.calling = false
		f.reboot(s)
	})
}

// reboot resets the machine of s, if its absence is still reserved.
func (f *fleetSim) reboot(s *server) {
	if !s.mayStop || s.gone {
		return
	}

	f.note(s.id, "reboots")
	s.mayStop = false
	s.reboots++
	if s.proc != nil {
		s.proc.restartAfter(f.lasts())
	}
}

// helpDrain returns the operator's verb for a reservation that cannot end by itself, or "".
func (f *fleetSim) helpDrain() string {
	holder := situation.Holder(f.run.Restart)
	if holder == "" || f.run.Status == tracking.Working {
		return ""
	}

	// Its machine is lost, its caller has missed the yes, or the record has lost the reboot.
	s := f.server(holder)
	if s.gone || !s.calling && situation.DrainOverdue(f.run.Restart, time.Now()) {
		return "unstage"
	}
	return ""
}

// checkMaintenance checks F12 and F13 for p's change of the run from old to now.
func (f *fleetSim) checkMaintenance(p *fleetProcess, old, now runstate.Run) {
	was := old.Restart
	is := now.Restart

	if holder := situation.Holder(was); holder != "" && holder != situation.Holder(is) {
		cancelled := is != nil && is.Reason == reasons.Cancelled
		if f.server(holder).mayStop && !cancelled && f.losses == 0 {
			f.violate("F13: the reservation of %s ends before its reboot", holder)
		}
		f.server(holder).mayStop = false
	}

	if !was.InProgress() || !is.InProgress() || decide.Permitted(was.Turn) || !decide.Permitted(is.Turn) {
		return
	}

	s := f.server(is.Turn.Member)
	spared := slices.ContainsFunc(p.views, func(view []cluster.Member) bool { return f.spares(view, s.id) })
	others := f.serversWhere(func(other *server) bool { return other != s && other.mayStop })
	if f.losses == 0 && (!spared || len(others) > 0) {
		f.violate("F12: %s may stop, and too few others serve, or %d more may stop", s.id, len(others))
	}
	s.mayStop = is.Drain
}

// restartsInRollingRestart reports whether s has the permission of a rolling restart.
func (f *fleetSim) restartsInRollingRestart(s *server) bool {
	r := f.run.Restart
	return r != nil && !r.Drain && decide.Permitted(r.Turn) && r.Turn.Member == s.id
}
