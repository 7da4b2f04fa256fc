package main

import (
	"flag"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"testing"
)

var (
	full = flag.Bool("raftserver.full", false, "try every scenario on real clusters: "+
		"each fault in each state of each member's turn, of 1, 3 and 5 members")
	seed = flag.Uint64("raftserver.seed", 0, "try a third of the usual scenarios, where each fault comes once, "+
		"and one in 64 of all others: those that this number gives")
)

// few are the scenarios that every go test goes through: one or two of each kind.
var few = []string{
	"TestProof/Killed3/handing/turn3",
	"TestProof/Back3/next",
	"TestNoGood/Exec/ends-at-once",
	"TestDemo/3",
	"TestOperating/It dies",
}

// long take too much of a minute for that. Whatever the seed, .ci/run tries them.
var long = []string{
	"TestProof/KilledLate3/swapped/turn2",
	"TestProof/Killed1/restarting/turn1",
	"TestProof/Cancelled3/prepared/turn2",
	"TestProof/Frozen3/permitted",
	"TestProof/Away3/Joins",
	"TestNoGood/Exit/start",
	"TestNoGood/Watched/ends-at-once",
	"TestOperating/It hangs",
	"TestOperating/A certificate has expired",
	"TestOperating/The way back is gone",
	"TestOperating/A member is dead",
	"TestOperating/The record cannot be read",
	"TestPage",
	"TestDemoKept",
	"TestNoGood/Exec/never-ready",
	"TestDemoBroken/LEADER",
	"TestDemoInterrupted/while it hands over",
}

// Their names are those of scenarios that there are.
func TestFew(t *testing.T) {
	there := map[string]bool{"TestPage": true}
	for _, way := range ways {
		there["TestOperating/"+way.name] = true
	}
	for test, groups := range map[string][]*group{"TestProof": proofs(), "TestNoGood": noGoods()} {
		for _, g := range groups {
			for _, name := range g.scenarios() {
				there[test+"/"+g.name+"/"+name] = true
			}
		}
	}
	t.Logf("%d scenarios", len(there))
	for _, name := range slices.Concat(few, long) {
		if !strings.HasPrefix(name, "TestDemo") && !there[name] {
			t.Errorf("there is no %s", name)
		}
	}
}

// beside lets a test run beside others where it has few scenarios: they wait for most
// of it.
func beside(t *testing.T) {
	if isPlain() {
		t.Parallel()
	}
}

func isPlain() bool { return !*full && *seed == 0 }

// chosen reports whether a scenario is tried. Usual ones are with one seed in three.
func chosen(name string, usual bool) bool {
	if isPlain() {
		return slices.Contains(few, name)
	}
	h := fnv.New64a()
	fmt.Fprint(h, *seed, name)
	odds := uint64(64)
	if usual {
		odds = 3
	}
	return *full || slices.Contains(long, name) || h.Sum64()%odds == 0
}
