package simtest

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

var waveSeeds = flag.String("simtest.waves", "", "simulate the waves of these seeds: one, or a range such as 100-200")

// A waveCase is a fleet or a cluster that upgrades in waves. The seed chooses additional faults.
type waveCase struct {
	name    string
	members int
	voters  int              // the number of voters in a cluster; 0 in a fleet
	serving int              // MinAvailable; with it the voters of a cluster hold no quorum
	rollout tracking.Rollout // absolute numbers only

	pauseAfter     int    // in a fleet
	faultyRestarts []int  // the restarts, from 1, after which the new binary never becomes ready
	strikes        string // the fault at the first grant of several turns: promotion, outage or move
}

const (
	promotion = "their members get a vote"
	outage    = "another member falls silent before they ask for their restarts"
	move      = "the last of them crashes, and comes back in another zone"
)

// waveCases are selected by the seed in rotation. Each tests some of the limits.
var waveCases = []waveCase{
	{name: "max-down", members: 6, serving: 1, rollout: tracking.Rollout{Waves: "1,9", MaxDown: "3"}, faultyRestarts: []int{2, 3}, strikes: outage},
	{name: "non-voters", members: 6, voters: 3, rollout: tracking.Rollout{Waves: "1,9", MaxFailures: 1}, faultyRestarts: []int{2}},
	{name: "budget", members: 7, serving: 1, rollout: tracking.Rollout{Waves: "1,2,3", MaxFailures: 1}, faultyRestarts: []int{2, 4}},
	{name: "zones", members: 6, serving: 1, rollout: tracking.Rollout{Waves: "1,4", ByZone: true, MaxFailures: 1},
		faultyRestarts: []int{1}, strikes: move},
	{name: "MinAvailable", members: 6, serving: 3, rollout: tracking.Rollout{Waves: "9"}, strikes: outage},
	{name: "promotion", members: 5, voters: 3, rollout: tracking.Rollout{Waves: "2"}, strikes: promotion},
	{name: "pause-after", members: 4, serving: 1, rollout: tracking.Rollout{Waves: "3"}, pauseAfter: 2},
	{name: "no quorum", members: 4, voters: 4, serving: 2, rollout: tracking.Rollout{Waves: "3"}},
}

// The test runs each case once, or the requested seeds. The proof tier runs each twice, with new seeds, and is the only
// one to simulate fleets, whose events do not repeat for a seed. waves_check_test.go has the invariants.
func TestWaveSimulation(t *testing.T) {
	tiertest.Slow(t)
	first, last, fleets := uint64(0), uint64(len(waveCases)-1), true
	switch {
	case *waveSeeds != "":
		first, last = seedRange(t, *waveSeeds)
	case testing.Short(), tiertest.Race, !tiertest.Runs(t, tiertest.CI):
		last, fleets = 1, false
	case tiertest.Runs(t, tiertest.Proof):
		first = tiertest.Seed(t)
		last = first + 2*last + 1
	default:
		fleets = false
	}
	seen := map[string]int{}
	for seed := first; seed <= last; seed++ {
		c := waveCases[seed%uint64(len(waveCases))]
		if c.voters == 0 && !fleets {
			continue
		}
		t.Run(fmt.Sprintf("%s/seed=%d", c.name, seed), func(t *testing.T) {
			simulate := (*waveJudge).inFleet
			if c.voters > 0 {
				simulate = (*waveJudge).inCluster
			}
			if out := simulate(&waveJudge{waveCase: c, seen: seen}, t, seed); out.err != nil {
				t.Errorf("%v\n%s\nagain: "+
					"go test ./upgrade/internal/enginetest/simtest -run TestWaveSimulation -simtest.waves=%d", out.err, out.log, seed)
			}
		})
	}
	logCounts(t, seen)
	if *waveSeeds == "" && seen["several turns"] == 0 {
		t.Error("no seed has several turns in flight")
	}
}

func (j *waveJudge) inFleet(t *testing.T, seed uint64) outcome {
	return simulateFleet(t, seed, func(c *upgrade.Config) { j.configure(string(c.MemberID), c) }, func(f *fleetSim) {
		f.waves, f.size, f.bad, f.pauseAfter = j, j.members, "", j.pauseAfter
		f.needed = minimum{fmt.Sprint(j.serving), func(int) int { return j.serving }}
		f.goals = []string{versions[1]}
	})
}

func (j *waveJudge) inCluster(t *testing.T, seed uint64) outcome {
	s := Sim{Seed: seed, Members: j.members, Configure: j.configure, Cluster: func(members []string) Cluster {
		c := NewFake(members[:j.voters])
		for _, m := range members[j.voters:] {
			c.Add(m, false)
		}
		lead := c.Lead
		c.Lead = func(m string) {
			if !slices.Contains(members[j.voters:], m) {
				lead(m)
			}
		}
		return c
	}}
	return s.run(t, func(w *world) {
		w.lossy, w.faultsLeft, w.abandons = 0.01, min(w.faultsLeft, 6), false
		w.onSwap = func(p *process, now runstate.Run) {
			if err := j.swapped(w.run, now, [][]cluster.Member{p.members, p.own.members}); err != nil {
				w.violate("%w", err)
			}
			for _, id := range j.faultyMembers(w.run, now) {
				w.machines[id].trial.bad = !w.calm
			}
			j.strikeCluster(w, now)
			if len(j.faultyRestarts) > 0 && now.Status == tracking.Working {
				w.idle = 0 // postpone the end of fault injection
			}
		}
	})
}

// strike reports whether to inject the fault what now. It returns true only once.
func (j *waveJudge) strike(what string, now runstate.Run) bool {
	if j.strikes != what || len(now.Turns) < 2 {
		return false
	}
	j.strikes = ""
	return true
}

// strikeFleet is called after a swap by p.
func (j *waveJudge) strikeFleet(f *fleetSim, p *fleetProcess, now runstate.Run) {
	bystanders := f.serversWhere(func(s *server) bool { return s.answers() && s != p.s && now.Turn(s.id) == nil })
	if len(bystanders) > 0 && j.strike(outage, now) {
		f.kill(bystanders[0])
	}
	if j.strike(move, now) {
		if s := f.server(now.Turns[len(now.Turns)-1].Member); s.answers() {
			j.moved = s.id
			s.proc.restartAfter(time.Millisecond)
		}
	}
}

func (j *waveJudge) strikeCluster(w *world, now runstate.Run) {
	if j.strike(promotion, now) {
		for _, t := range now.Turns {
			w.cluster.Add(t.Member, true)
			w.machines[t.Member].updateReachability()
		}
	}
}

func (j *waveJudge) configure(member string, c *upgrade.Config) {
	c.Rollout, c.Zone = j.rollout, j.zoneOf(member)
	if drain := c.Drain; j.strikes == outage {
		c.Drain = func(ctx context.Context) (func(), error) {
			_ = wait.For(ctx, 2*fleetSilence)
			return drain(ctx)
		}
	}
	if j.voters > 0 && j.serving > 0 {
		c.Cluster = withMinimum{c.Cluster, j.serving}
	}
}

// zoneOf puts neighbours into different zones.
func (j *waveJudge) zoneOf(member string) string {
	if member == j.moved {
		return "elsewhere"
	}
	return fmt.Sprint("zone-", member[len(member)-1]%2)
}

// withMinimum simulates a cluster whose voters can serve without a quorum.
type withMinimum struct {
	cluster.Membership
	serving int
}

func (m withMinimum) Members(ctx context.Context) ([]cluster.Member, error) {
	all, err := m.Membership.Members(ctx)
	for i := range all {
		all[i].MinAvailable = m.serving
	}
	return all, err
}
