package main

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"
)

// TestProof upgrades real clusters while it injects the failures that an upgrade must survive. In every scenario,
// proof_check and proof_monitor verify from outside that:
//   - the upgrade takes at most one member down, never the leader, and leaves a quorum;
//   - each installed binary is the complete old or new one;
//   - a run finishes only when all processes run the target, and nothing restarts afterwards;
//   - the record is the same everywhere, and names the running versions;
//   - nothing is left behind, and no acknowledged write is lost.
func TestProof(t *testing.T) { runGroups(t, proofs()) }

func proofs() []*group {
	early, late := turnStates[:6], turnStates[6:]
	before := []string{"staged", "pending"}
	var all []*group
	for _, row := range []struct {
		name   string
		play   func(g *group, states []string)
		states []string
	}{
		{"Killed", killed, early},
		{"KilledLate", killed, late},
		{"Cancelled", cancelled, append(before, early...)},
		{"CancelledLate", cancelled, late},
		{"Frozen", frozen, turnStates},
		{"Away", away, nil},
		{"CancelledAbsent", cancelledAbsent, append(before, turnStates...)},
		{"Back", rollbackScenarios, nil},
		{"KilledMember", killedMembers, turnStates},
	} {
		for _, size := range []int{3, 5, 1} {
			if size == 1 && slices.Contains([]string{"Frozen", "Away", "CancelledAbsent", "Back"}, row.name) {
				continue // these need other members
			}
			all = append(all, &group{
				name: fmt.Sprint(row.name, size), play: func(g *group) { row.play(g, row.states) }, size: size,
			})
		}
	}
	return all
}

// A group runs its scenarios one after the other on the same cluster, and on a new
// one after a failure.
type group struct {
	name string
	play func(g *group)

	size, later         int // numbers of initial members, and of members that may join later
	args                []string
	supervised, watched bool // as in fleet

	t      *testing.T
	f      *fleet
	chosen []string  // full names of the scenarios to run
	listed *[]string // if set, collects the scenario names instead of running them
}

// runGroups runs the selected scenarios of the groups, each group in a parallel subtest.
func runGroups(t *testing.T, groups []*group) {
	if testing.Short() {
		t.Skip("real processes take minutes")
	}
	if os.Getenv("LEADERLAST_NOSKIP") == "" {
		if _, err := flocks(); err != nil {
			t.Skip("needs /proc/locks:", err)
		}
	}
	t.Parallel()
	for _, g := range groups {
		if g.chosen = g.chosenFor(t); len(g.chosen) == 0 {
			continue
		}
		t.Run(g.name, func(t *testing.T) {
			t.Parallel()
			g.t = t
			g.play(g)
		})
	}
}

// scenarios returns the full names of the group's scenarios, as subtests of test.
func (g *group) scenarios(test string) (names []string) {
	g.listed = &names
	g.play(g)
	g.listed = nil
	for i, name := range names {
		names[i] = test + "/" + g.name + "/" + name
	}
	return names
}

func (g *group) run(name string, scenario func(f *fleet)) {
	if g.listed != nil {
		*g.listed = append(*g.listed, name)
		return
	}
	g.t.Helper()
	if !slices.Contains(g.chosen, g.t.Name()+"/"+name) {
		return
	}
	if g.f == nil {
		g.f = g.start()
	}
	f := g.f
	ok := g.t.Run(name, func(t *testing.T) {
		f.begin(t)
		scenario(f)
	})
	f.t = g.t
	if !ok {
		g.f = nil
	}
}

// begin resets the fleet for a new scenario.
func (f *fleet) begin(t *testing.T) {
	f.t, f.began = t, time.Now()
	f.mu.Lock()
	f.problems, f.notes = nil, nil
	f.mu.Unlock()
	f.monitor.mu.Lock()
	f.monitor.exits, f.monitor.execs, f.monitor.sightings = nil, nil, nil
	f.monitor.mu.Unlock()
	f.logf("%s: %d members", t.Name(), len(f.boxes))
}
