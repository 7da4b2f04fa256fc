package simtest

import (
	"context"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

var fleetSeeds = flag.String("simtest.fleet", "", "simulate the fleets of these seeds: one, or a range such as 100-200")

// rareInFleets lists rare events that at least one seed of the proof tier must produce.
var rareInFleets = []string{
	"a member is passed over", "catches up", "goes back by itself", "all slots are taken",
	"failed: PutBack", "failed: Vanished", "finished: rollback", "the fleet is halted", "done: commit", "done: migrate",
}

// The test runs the requested seeds, or new ones until all rare events have occurred. A seed does not repeat its
// events, so the test belongs to the proof tier. Write each finding as a scripted test in internal/run/fleet.
func TestFleetSimulation(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	first := tiertest.Seed(t)
	least, most := first+39, first+199
	switch {
	case *fleetSeeds != "":
		first, least = seedRange(t, *fleetSeeds)
		most = 0
	case testing.Short(), tiertest.Race, !tiertest.Runs(t, tiertest.Proof):
		least, most = first+1, 0
	}
	seen := map[string]int{}
	missing := func(what string) bool { return seen[what] == 0 }
	for seed := first; seed <= least || seed <= most && slices.ContainsFunc(rareInFleets, missing); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			out := simulateFleet(t, seed, nil)
			if out.err != nil {
				t.Errorf("%v\n%s\nsame setup, other events: go test ./upgrade/internal/enginetest/simtest -run TestFleetSimulation "+
					"-simtest.fleet=%d", out.err, out.log, seed)
			}
			for what, n := range out.seen {
				seen[what] += n
			}
		})
	}
	logCounts(t, seen)
	if most > 0 && slices.ContainsFunc(rareInFleets, missing) {
		t.Errorf("%d seeds do not show all of %q", most, rareInFleets)
	}
}

// seedRange reads the value of a flag: one seed, or a range.
func seedRange(t *testing.T, text string) (first, last uint64) {
	n, err := fmt.Sscanf(text, "%d-%d", &first, &last)
	if n == 0 {
		t.Fatalf("seeds %q: %v", text, err)
	}
	return first, max(first, last)
}

// The simulation must detect misconfigured applications within a few seeds, and name the violated invariant.
func TestBrokenFleetsAreFound(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	if testing.Short() || tiertest.Race {
		t.Skip("takes several simulations")
	}
	for _, tc := range []struct {
		name, want string
		seed       uint64 // a seed that often detects it, which is tried first
		configure  func(*upgrade.Config)
	}{
		{"nobody has to serve", "F2", 1, func(c *upgrade.Config) { c.MinAvailable = "0" }},
		{"no member is ever unhealthy", "F8", 3, func(c *upgrade.Config) { c.Ready = nil }},
		{"newcomers get no archive", "F9", 2, func(c *upgrade.Config) {
			if c.MemberID > "s05" {
				c.Fleet = withoutArchives{c.Fleet}
			}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			for seed := tc.seed; seed < tc.seed+60; seed++ {
				if out := simulateFleet(t, seed, tc.configure); out.err != nil && strings.Contains(out.err.Error(), tc.want) {
					t.Logf("seed %d: %v", seed, out.err)
					return
				}
			}
			t.Errorf("no seed breaks %s", tc.want)
		})
	}
}

type withoutArchives struct{ upgrade.Fleet }

func (f withoutArchives) Archives() archive.Store { return neverOpens{f.Fleet.Archives()} }

type neverOpens struct{ archive.Store }

func (neverOpens) Open(context.Context, archive.Digest) (io.ReadSeekCloser, int64, error) {
	return nil, 0, fs.ErrNotExist
}
