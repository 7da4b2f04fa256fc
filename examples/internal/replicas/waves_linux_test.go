package main

import (
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

var builds = &servertest.Builds{Product: "replicas", Package: "."}

func TestMain(m *testing.M) { servertest.Main(m, runtime.GOMAXPROCS(0), builds) }

func TestWavesBesideReleased(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	var p binaries
	var err error
	p.released, err = os.ReadFile(committest.BuildWith(t, t.TempDir(), committest.Oldest, "main.go"))
	if err != nil {
		t.Fatal(err)
	}
	matrix := tiertest.NewMatrix(t, "it inherits a wave with two who are promoted")
	for name, test := range map[string]func(*testing.T, binaries){
		"it runs, or is the target":                    releasedTakesPart,
		"it inherits a wave with two who are promoted": releasedInherits,
	} {
		matrix.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, p)
		})
	}
}

func (s *cluster) expect(what, got, pattern string) {
	s.Helper()
	if !regexp.MustCompile(pattern).MatchString(strings.Join(strings.Fields(got), " ")) {
		s.Errorf("%s: got %s\nwant %s", what, got, pattern)
	}
}

// oneAtATime matches a list of grants in which no turns overlap.
const oneAtATime = `(, \w+)+$`

func releasedTakesPart(t *testing.T, p binaries) {
	s := newCluster(t, p, "v1=1.0.0", "n1=released", "n2=released", "n3=released")
	s.stage("1.1.0", "1.1.0")
	s.order("start --waves 1,2 --allow-outage")
	s.expect("the upgrade", s.ends(tracking.Finished), "^n1, n2 n3, v1$")
	s.allRun("1.1.0")

	s.order("rollback --yes --watch=false --waves 1,2 --allow-outage")
	s.expect("the rollback", s.ends(tracking.Finished), "^n1, n2 n3, v1$")
	s.allRun("1.0.0")

	s = newCluster(t, p, "v1=0.9.0", "n1=0.9.0", "n2=0.9.0", "n3=0.9.0")
	s.stage(released, "1.0.0")
	s.order("start --waves 1,2 --allow-outage")
	s.expect("the upgrade to it", s.ends(tracking.Finished), "^n1, n2 n3, v1$")
}

// inWave returns a cluster of three voters whose second wave, of n2, n3 and n4, is held before the drain.
func inWave(t *testing.T, p binaries, flags string, others ...string) *cluster {
	members := []string{"v1=1.0.0", "v2=1.0.0", "v3=1.0.0", "n1=1.0.0", "n2=1.0.0", "n3=1.0.0", "n4=1.0.0"}
	s := newCluster(t, p, append(members, others...)...)
	s.put("hold", "yes", "n2", "n3", "n4")
	s.stage("1.1.0", "1.1.0")
	s.order("start --waves 1,3 " + flags)
	s.prepared("n2", "n3", "n4")
	return s
}

// leads adds a member with the oldest library version, and makes it take over the run as the leader.
func (s *cluster) leads(id string) {
	s.join(id, released)
	s.make(id, "leader")
	s.await(id+" coordinates", func() bool { return s.run().Leader == id })
}

func releasedInherits(t *testing.T, p binaries) {
	s := inWave(t, p, "--max-down 3")
	s.make("n2", "voter")
	s.make("n3", "voter")
	s.leads("v4")
	s.put("hold", "", "n2", "n3", "n4")
	s.expect("grants", s.ends(tracking.Finished), "^n1, n2 n3 n4"+oneAtATime)
	s.allRun("1.1.0")
	for _, r := range s.swaps() {
		if a, b := r.Turn("n2"), r.Turn("n3"); a != nil && b != nil && a.State == tracking.Rejoining && b.State == tracking.Rejoining {
			t.Fatalf("two voters are on trial together in revision %d", r.Rev)
		}
	}
}
