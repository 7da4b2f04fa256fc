package simtest

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

var adviceSeeds = flag.String("simtest.advice", "", "follow the advice in these seeds: one, or a range such as 100-200")

// A follower takes over standalone servers and clusters, with and without restarts and drains.
func TestSuggestionsWork(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	first, last := uint64(1), uint64(10)
	if tiertest.Runs(t, tiertest.Proof) {
		first = tiertest.Seed(t)
		last = first + 299
	}

	followSeeds(t, first, last, replayAdvice)
}

func replayAdvice(t *testing.T, seed uint64) outcome {
	return Sim{Seed: seed, Maintenance: seed%3 == 0}.run(t, (*world).addFollower)
}

// A fleet's seed does not repeat its events, so this test belongs to the proof tier.
func TestFleetSuggestionsWork(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	first := tiertest.Seed(t)

	followSeeds(t, first, first+199, func(t *testing.T, seed uint64) (out outcome) {
		adjust := []func(*fleetSim){(*fleetSim).addFollower}
		if seed%4 == 0 {
			adjust = append(adjust, withMaintenance)
		}
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { out = simulateFleet(t, seed, nil, adjust...) })
		return out
	})
}

// followSeeds simulates the seeds from first to last, or the requested ones.
func followSeeds(t *testing.T, first, last uint64, simulate func(*testing.T, uint64) outcome) {
	if *adviceSeeds != "" {
		first, last = seedRange(t, *adviceSeeds)
	}

	seen := map[string]int{}
	for seed := first; seed <= last; seed++ {
		out := simulate(t, seed)
		if out.err != nil {
			t.Errorf("seed %d: %v\n%s\nagain: go test ./upgrade/internal/enginetest/simtest -run %s -simtest.advice=%[1]d",
				seed, out.err, out.log, t.Name())
		}
		for what, n := range out.seen {
			seen[what] += n
		}
	}

	logCounts(t, seen)

	// Only many seeds are sure to reach the rarer steps.
	verbs := []string{"rollback"}
	if tiertest.Runs(t, tiertest.Proof) {
		verbs = append(verbs, situation.File, "start", "retry", "unstage")
	}
	for _, verb := range verbs {
		if seen["followed: "+verb] == 0 && *adviceSeeds == "" {
			t.Errorf("no seed follows the step %s", verb)
		}
	}
}

// repairTime is how long the members get to notice a manual step.
const repairTime = 30 * time.Second

// packFixedRelease returns the archive of fixedRelease, which is signed by key or unsigned.
func packFixedRelease(t *testing.T, key archive.PrivateKey, unsigned bool) archivetest.Packed {
	return archivetest.Pack(t, archivetest.Spec{
		Product: "kvd", Program: "kvd", Version: fixedRelease, Counter: 9, Key: key, Unsigned: unsigned,
		Files: releaseFiles(fixedRelease),
	})
}

// takeOverAt returns a function to call at each write of the run. Some time after a random one, it calls takeOver. It
// prefers the states in which an operator needs advice.
func takeOverAt(rng *rand.Rand, later func(time.Duration, func()), takeOver func()) func(*runstate.Run) {
	delay := []time.Duration{0, time.Second, 20 * time.Second, 2 * time.Minute}[rng.IntN(4)]
	chosen := false

	return func(run *runstate.Run) {
		blocked := run.Waiting != nil && situation.ReasonOf(run.Waiting.Reason).Wait == situation.Manual
		oneIn := 150
		switch {
		case run.Status == tracking.Failed, run.Status == tracking.Finished:
			oneIn = 2
		case blocked, run.Wish != tracking.Go, run.Restart != nil:
			oneIn = 6
		}

		if !chosen && rng.IntN(oneIn) == 0 {
			chosen = true
			later(delay, takeOver)
		}
	}
}

// addFollower has a follower replace the simulated operator at a random moment.
func (w *world) addFollower() {
	locked := func(do func()) {
		w.mu.Lock()
		defer w.mu.Unlock()
		do()
	}
	fix := packFixedRelease(w.t, archive.PrivateKey{}, true)
	w.exam.taken = true // an exam expects that nobody else gives commands

	f := &follower{rng: rand.New(rand.NewPCG(w.sim.Seed, 2)), archive: fix.Bytes}
	f.note = func(event, detail string) {
		locked(func() {
			w.seen[event]++
			w.log.add("follower", "%s: %s", event, detail)
		})
	}
	f.disturb = func() { locked(w.troubleFollower) }
	f.repair = func() {
		locked(func() {
			w.endFaults()
			w.unstick()
		})
		time.Sleep(repairTime)
	}
	f.onAnyMember = func(request func(context.Context, *upgrade.Orchestrator) error) error {
		result := make(chan error, 1)
		locked(func() {
			m, ok := w.anyAlive()
			if !ok || !m.proc.serves || m.removed {
				result <- errGone
				return
			}
			p := m.proc
			send := func(ctx context.Context) error { return request(ctx, p.Orchestrator) }
			w.request(p, "follow", send, func(err error) { result <- err })
		})
		return <-result
	}

	later := func(delay time.Duration, do func()) { w.later(delay, "follower", do) }
	onWrite := takeOverAt(f.rng, later, func() {
		w.calm = true
		w.mayNameTarget = true
		w.deadline = time.Now().Add(24 * time.Hour)
		w.wiped = time.Time{}
		w.operatorCommand = func(runstate.Run) string { return "" }
		w.calls.Go(func() {
			err := f.follow()
			locked(func() {
				if err != nil {
					w.violate("%w", err)
				}
				w.over = true
			})
		})
	})
	w.onSwap = func(_ *process, run runstate.Run) { onWrite(&run) }
}

// troubleFollower gives a follower something to do.
func (w *world) troubleFollower() {
	switch choice := w.rng.IntN(10); {
	case choice < 3 && w.run.Status != tracking.Working:
		w.target = 1 + w.rng.IntN(len(versions)-1)
		w.operate("stage")
		w.later(5*time.Second, "start", func() { w.operate("start") })
	case choice < 5:
		if m, ok := w.anyAlive(); ok {
			m.proc.die("is killed, and stays down")
			w.later(0, "is missed", m.updateReachability)
			w.electSoon()
		}
	case choice < 6 && w.sim.Maintenance:
		m, _ := w.anyMachine()
		w.drainAndStop(m)
	default:
		fault := pick(w, faults)
		w.log.add("", "fault: %s", fault.name)
		fault.do(w)
	}
}

// troubleFollower gives a follower something to do.
func (sim *fleetSim) troubleFollower() {
	up := sim.serversWhere((*server).answers)
	if sim.over || len(up) == 0 {
		return
	}

	if sim.rng.IntN(2) == 0 {
		for sim.faultsLeft = 1; sim.faultsLeft > 0 && len(sim.goals) > 0; {
			sim.injectFault()
		}
		return
	}

	p := draw(sim, up...).proc
	release := sim.archives[draw(sim, versions[1:]...)]
	verbs := draw(sim, []string{"stage", "start"}, []string{"stage", "start"}, []string{"rollback"}, []string{"unstage"})
	sim.all.Go(func() {
		ctx, cancel := context.WithTimeout(p.ctx, 2*time.Minute)
		defer cancel()
		for _, verb := range verbs {
			err := p.request(ctx, verb, release)
			sim.locked(func() { sim.log.add(p.s.id, "is asked to %s: %v", verb, err) })
		}
	})
}

// addFollower has a follower replace the simulated operator at a random moment.
func (sim *fleetSim) addFollower() {
	f := &follower{rng: rand.New(rand.NewPCG(sim.seed, 2)), archive: packFixedRelease(sim.t, sim.key, false).Bytes}
	f.note = func(event, detail string) {
		sim.locked(func() {
			sim.seen[event]++
			sim.log.add("follower", "%s: %s", event, detail)
		})
	}
	f.disturb = func() { sim.locked(sim.troubleFollower) }
	f.repair = func() {
		sim.locked(sim.add)
		time.Sleep(2*fleetEvict + repairTime) // no fault lasts longer
	}
	f.onAnyMember = func(request func(context.Context, *upgrade.Orchestrator) error) error {
		var p *fleetProcess
		sim.locked(func() {
			if up := sim.serversWhere((*server).answers); len(up) > 0 && !sim.over {
				p = draw(sim, up...).proc
			}
		})
		if p == nil {
			return errGone
		}

		ctx, cancel := context.WithTimeout(p.ctx, 2*time.Minute)
		defer cancel()
		return request(ctx, p.Orchestrator)
	}

	onWrite := takeOverAt(f.rng, sim.after, func() {
		sim.faultsLeft = 0
		sim.replaced = true
		sim.all.Go(func() {
			err := f.follow()
			sim.locked(func() {
				if err != nil {
					sim.violate("%w", err)
				}
				sim.over = true
			})
		})
	})
	sim.onSwap = func() { onWrite(&sim.run) }
}
