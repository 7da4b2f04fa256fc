package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// clusters is how many clusters run concurrently. They mostly wait.
const clusters = 4

// TestProof upgrades real clusters while it injects the failures that an upgrade must survive. In every scenario,
// proof_check and proof_monitor verify from outside that:
//   - the upgrade takes at most one member down, never the leader, and leaves a quorum;
//   - each installed binary is the complete old or new one;
//   - a run finishes only when all processes run the target, and nothing restarts afterwards;
//   - the record is the same everywhere, and names the running versions;
//   - nothing is left behind, and no acknowledged write is lost.
func TestProof(t *testing.T) { runGroups(t, clusters, proofs()) }

func proofs() []*group {
	early, late := turnStates[:6], turnStates[6:]
	before := []string{"staged", "pending"}
	var all []*group
	for _, row := range []struct {
		name   string
		play   func(g *group, states []string)
		states []string
		usual  map[int][]string // by cluster size, the states that are tried in one turn each
	}{
		{"Killed", killed, early, map[int][]string{1: {"claimed", "restarting"}, 3: early, 5: {"prepared", "restarting"}}},
		{"KilledLate", killed, late, map[int][]string{1: {"swapped", "accepted"}, 3: late, 5: {"done"}}},
		{"Cancelled", cancelled, append(before, early...), map[int][]string{3: append(before, early...)}},
		{"CancelledLate", cancelled, late, map[int][]string{3: late}},
		{"Frozen", frozen, turnStates, map[int][]string{3: nil}},
		{"Away", away, nil, map[int][]string{3: nil}},
		{"CancelledAbsent", cancelledAbsent, append(before, turnStates...),
			map[int][]string{3: {"staged", "prepared", "restarting"}}},
		{"Back", rollbackScenarios, nil, map[int][]string{3: nil}},
		{"KilledMember", killedMembers, turnStates, map[int][]string{3: {"claimed", "swapped"}}},
	} {
		for _, size := range []int{3, 5, 1} {
			if size == 1 && slices.Contains([]string{"Frozen", "Away", "CancelledAbsent", "Back"}, row.name) {
				continue // these need other members
			}
			states, any := row.usual[size]
			usual := map[string]bool{}
			for i, state := range states {
				turn := i % size
				if state == "handing" {
					turn = size - 1
				}
				usual[turnName(state, turn)] = true
			}
			all = append(all, &group{
				name: fmt.Sprint(row.name, size), play: func(g *group) { row.play(g, row.states) }, size: size,
				usual: func(scenario string) bool { return usual[scenario] || any && !strings.Contains(scenario, "/") },
			})
		}
	}
	return all
}

// A group runs its scenarios one after the other on the same cluster, and on a new
// one after a failure.
type group struct {
	name  string
	play  func(g *group)
	usual func(scenario string) bool

	binary              []byte // the unpatched build
	size, later         int    // numbers of initial members, and of members that may join later
	args                []string
	supervised, watched bool // as in fleet

	t      *testing.T
	f      *fleet
	chosen []string  // full names of the scenarios to run
	listed *[]string // if set, collects the scenario names instead of running them
}

// runGroups runs the selected scenarios of the groups. most limits how many groups run concurrently.
func runGroups(t *testing.T, most int, groups []*group) {
	if testing.Short() {
		t.Skip("real processes take minutes")
	}
	if os.Getenv("LEADERLAST_NOSKIP") == "" {
		if _, err := flocks(); err != nil {
			t.Skip("needs /proc/locks:", err)
		}
	}
	binary := built(t)
	if !tiertest.Runs(t, tiertest.CI) {
		t.Parallel()
		most = 2 // besides those of another test
	}
	slots := make(chan struct{}, most)
	var done sync.WaitGroup
	defer done.Wait()
	names := chosenOf(t, groups)
	for _, g := range groups {
		if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, t.Name()+"/"+g.name+"/") }) {
			continue
		}
		slots <- struct{}{}
		done.Go(func() {
			defer func() { <-slots }()
			t.Run(g.name, func(t *testing.T) {
				g.t, g.binary, g.chosen = t, binary, names
				g.play(g)
			})
		})
	}
}

func (g *group) scenarios() (names []string) {
	g.listed = &names
	g.play(g)
	g.listed = nil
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
