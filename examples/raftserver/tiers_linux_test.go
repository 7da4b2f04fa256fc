package main

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// scenarioTiers has the scenarios of TestProof and TestFaultyReleases that run before a merge, one for each mechanism.
// All others belong to the proof tier.
var scenarioTiers = map[string]tiertest.Tier{
	"TestProof/Killed3/handing/turn3":         tiertest.CI,
	"TestProof/KilledLate3/swapped/turn2":     tiertest.Quick,
	"TestProof/Cancelled3/prepared/turn2":     tiertest.CI,
	"TestProof/Frozen3/permitted":             tiertest.CI,
	"TestProof/Away3/Joins":                   tiertest.CI,
	"TestProof/Back3/next":                    tiertest.CI,
	"TestFaultyReleases/Exit/start":           tiertest.CI,
	"TestFaultyReleases/Watched/ends-at-once": tiertest.CI,
	"TestFaultyReleases/Exec/no-catch-up":     tiertest.CI,
}

func TestListedScenariosExist(t *testing.T) {
	var all []string
	for test, groups := range map[string][]*group{"TestProof": proofs(), "TestFaultyReleases": faultyReleaseGroups()} {
		for _, g := range groups {
			all = append(all, g.scenarios(test)...)
		}
	}
	t.Logf("%d scenarios", len(all))
	for name := range scenarioTiers {
		if !slices.Contains(all, name) {
			t.Errorf("there is no %s", name)
		}
	}
}

// chosenFor returns the full names of the group's scenarios that the selected tier runs.
func (g *group) chosenFor(t *testing.T) []string {
	all := g.scenarios(t.Name())
	if tiertest.Runs(t, tiertest.Proof) {
		return all
	}
	return slices.DeleteFunc(all, func(name string) bool {
		tier, listed := scenarioTiers[name]
		return !listed || !tiertest.Runs(t, tier)
	})
}
