package simtest

import (
	"flag"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

var (
	seedFlag = flag.Uint64("simtest.seed", 0, "run the simulation of this seed alone")
	soakFlag = flag.Duration("simtest.soak", 0, "run simulations of fresh seeds for so long")
	fromFlag = flag.Uint64("simtest.from", 0, "the first of the fresh seeds; the clock chooses if 0")
)

// rare lists events that few seeds produce. Each must occur in at least one seed of the proof tier.
var rare = []string{
	"program is put back", "gone back", "gone back now", "committed",
	"program is put back without a turn", "a trial is passed without a turn", "a run waits for a trial",
}

// The test runs the first seeds, or the requested one. The proof tier continues until all rare events have occurred,
// and adds new seeds.
func TestSimulation(t *testing.T) {
	seen := map[string]int{}
	if *seedFlag != 0 {
		simulate(t, Sim{Seed: *seedFlag}, seen)
		logCounts(t, seen)
		return
	}
	least, most := uint64(8), uint64(8)
	switch {
	case testing.Short(), tiertest.Race, !tiertest.Runs(t, tiertest.CI):
		least, most = 1, 1
	case tiertest.Runs(t, tiertest.Proof):
		most = 400
		for first, i := tiertest.Seed(t), uint64(0); i < 32; i++ {
			simulate(t, Sim{Seed: first + i}, seen)
		}
	}
	missing := func(what string) bool { return seen[what] == 0 }
	for seed := uint64(1); seed <= least || seed <= most && slices.ContainsFunc(rare, missing); seed++ {
		simulate(t, Sim{Seed: seed}, seen)
	}
	logCounts(t, seen)
	if most > least && slices.ContainsFunc(rare, missing) {
		t.Errorf("not one of %d seeds shows all of %q", most, rare)
	}
}

func TestSoak(t *testing.T) {
	if *soakFlag == 0 {
		t.Skip("runs for as long as -simtest.soak says")
	}
	seed := *fromFlag
	if seed == 0 {
		seed = uint64(time.Now().UnixNano())
	}
	seen := map[string]int{}
	first := seed
	for begin := time.Now(); time.Since(begin) < *soakFlag; seed++ {
		simulate(t, Sim{Seed: seed}, seen)
		simulateDefect(t, seed, seen)
		simulateMaintenance(t, seed, seen)
	}
	t.Logf("%d seeds from %d", seed-first, first)
	logCounts(t, seen)
}

// simulate runs a simulation, and counts what has happened.
func simulate(t *testing.T, s Sim, seen map[string]int) {
	t.Helper()
	out := s.run(t)
	if out.err != nil {
		t.Errorf("seed %d: %v\n%s\nagain: "+
			"go test ./upgrade/internal/enginetest/simtest -run TestSimulation -simtest.seed=%[1]d", s.Seed, out.err, out.log)
	}
	for what, n := range out.seen {
		seen[what] += n
	}
	seen["steps"] += out.steps
	seen["simulated seconds"] += int(out.took.Seconds())
}

func logCounts(t *testing.T, seen map[string]int) {
	for _, what := range slices.Sorted(maps.Keys(seen)) {
		t.Logf("%7d %s", seen[what], what)
	}
}
