package main

import (
	"flag"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

var seed = flag.Uint64("raftserver.seed", 0, "choose the sample of TestProof and TestFaultyReleases for the ci tier")

// few are the scenarios of the quick tier: one or two of each kind.
var few = []string{
	"TestProof/Killed3/handing/turn3",
	"TestProof/Back3/next",
	"TestFaultyReleases/Exec/ends-at-once",
}

// pinned are the scenarios of TestProof and TestFaultyReleases that are in the sample of every seed.
var pinned = []string{
	"TestProof/KilledLate3/swapped/turn2",
	"TestProof/Killed1/restarting/turn1",
	"TestProof/Cancelled3/prepared/turn2",
	"TestProof/Frozen3/permitted",
	"TestProof/Away3/Joins",
	"TestFaultyReleases/Exit/start",
	"TestFaultyReleases/Watched/ends-at-once",
	"TestFaultyReleases/Exec/never-ready",
}

// The listed names refer to existing scenarios.
func TestFew(t *testing.T) {
	there := map[string]bool{}
	for test, groups := range matrices() {
		usual, rare := scenariosOf(test, groups)
		for _, name := range slices.Concat(usual, rare) {
			there[name] = true
		}
	}
	t.Logf("%d scenarios", len(there))
	for _, name := range slices.Concat(few, pinned) {
		if !there[name] {
			t.Errorf("there is no %s", name)
		}
	}
}

// Each seed selects the pinned scenarios and a share of the others, and consecutive seeds cover all.
func TestSample(t *testing.T) {
	for test, groups := range matrices() {
		usual, rare := scenariosOf(test, groups)
		seen := map[string]bool{}
		for n := uint64(1); n <= rareStride; n++ {
			got := sample(usual, rare, 1000+n)
			others := 0
			for _, name := range got {
				if seen[name] = true; !slices.Contains(pinned, name) {
					others++
				}
			}
			if most := len(usual)/usualStride + len(rare)/rareStride + 2; others > most {
				t.Errorf("%s: seed %d has %d scenarios besides the pinned ones, want at most %d", test, 1000+n, others, most)
			}
			for _, name := range slices.Concat(usual, rare) {
				if slices.Contains(pinned, name) && !slices.Contains(got, name) {
					t.Errorf("seed %d lacks %s", 1000+n, name)
				}
				if !seen[name] && (n == rareStride || n == usualStride && slices.Contains(usual, name)) {
					t.Errorf("%d seeds in a row lack %s", n, name)
				}
			}
		}
	}
}

func matrices() map[string][]*group {
	return map[string][]*group{"TestProof": proofs(), "TestFaultyReleases": faultyReleaseGroups()}
}

// chosen reports whether the variant name of a demo test runs in the selected tier. The demo
// tests belong to the ci tier.
func chosen(t *testing.T, name string) bool {
	switch t.Name() + "/" + name {
	case "TestDemo/3", "TestDemo/errors", "TestDemo/leading", "TestDemo/apply", "TestDemoJSON/3",
		"TestDemoInterrupted/while it hands over":
		return true
	}
	return tiertest.Runs(t, tiertest.Proof)
}

// chosenOf returns the full names of the scenarios of TestProof or TestFaultyReleases that are tried.
func chosenOf(t *testing.T, groups []*group) []string {
	usual, rare := scenariosOf(t.Name(), groups)
	switch {
	case tiertest.Runs(t, tiertest.Proof):
		return slices.Concat(usual, rare)
	case !tiertest.Runs(t, tiertest.CI):
		return few
	}
	names := sample(usual, rare, *seed)
	t.Logf("%d of %d scenarios, by -raftserver.seed=%d", len(names), len(usual)+len(rare), *seed)
	return names
}

// scenariosOf returns the full names of all scenarios of a test, sorted.
func scenariosOf(test string, groups []*group) (usual, rare []string) {
	for _, g := range groups {
		for _, name := range g.scenarios() {
			if path := test + "/" + g.name + "/" + name; g.usual(name) {
				usual = append(usual, path)
			} else {
				rare = append(rare, path)
			}
		}
	}
	slices.Sort(usual)
	slices.Sort(rare)
	return usual, rare
}

// The numbers of consecutive seeds that cover all usual and all rare scenarios.
const usualStride, rareStride = 8, 256

// sample returns the pinned scenarios and every nth of the others, at an offset given by seed. All samples therefore
// have nearly the same size.
func sample(usual, rare []string, seed uint64) []string {
	everyNth := func(n uint64, all []string) (taken []string) {
		for i, name := range all {
			if (uint64(i)+seed)%n == 0 || slices.Contains(pinned, name) {
				taken = append(taken, name)
			}
		}
		return taken
	}
	return slices.Concat(everyNth(usualStride, usual), everyNth(rareStride, rare))
}
