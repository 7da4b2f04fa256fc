package simtest

import (
	"flag"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

var maintenanceSeeds = flag.String("simtest.maintenance", "",
	"simulate the restarts and drains of these seeds, such as 7 or 100-200")

// rareInMaintenance lists events that at least one seed of the proof tier must produce.
var rareInMaintenance = []string{
	toldYes, staysDrained, rollsBackBeside, followsRollback, rollbackLapses,
	string(requestedStop), string(orderlyReboot), string(reset),
	"restart: finished ", "drain: finished ", "drain: failed Cancelled",
}

// A calm cluster passes every exam: see sim_maintenance_exam.go.
func TestMaintenanceExams(t *testing.T) {
	for _, subject := range subjects {
		t.Run(string(subject), func(t *testing.T) {
			if subject != restartOfAll {
				tiertest.Need(t, tiertest.CI)
			}
			t.Parallel()

			out := takeExam(t, subject)
			if out.err != nil || out.seen[subject.passed()] != 1 {
				t.Errorf("the simulation ends with %v; want no violation, and the exam passed\n%s", out.err, out.log)
			}
		})
	}
}

// takeExam upgrades a calm cluster, and gives it the exam in s. The simulation ends with that.
func takeExam(t *testing.T, s subject) outcome {
	members := 3
	if s == leftOut || s == leftOutCancel {
		members = 5
	}

	return Sim{Seed: 1, Members: members, Calm: true, Maintenance: true}.run(t, func(w *world) {
		w.exam.subject = s
		w.rolledBackMidRun = true // so that the operator does not do that at random
		w.once(func() bool { return w.seen[s.passed()] > 0 && w.run.Status != tracking.Working }, func() { w.over = true })
	})
}

// The test runs the first seeds with rolling restarts and drains, or the requested ones. The proof tier continues until
// all rare events have occurred, and adds new seeds. sim_maintenance_check.go has the invariants.
func TestMaintenanceSimulation(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	seen := map[string]int{}
	missing := func(what string) bool { return seen[what] == 0 }
	first, least, most := uint64(1), uint64(1), uint64(0)

	switch {
	case *maintenanceSeeds != "":
		first, least = seedRange(t, *maintenanceSeeds)
	case testing.Short(), tiertest.Race:
	case tiertest.Runs(t, tiertest.Proof):
		most = 400
		for from, i := tiertest.Seed(t), uint64(0); i < 24; i++ {
			simulateMaintenance(t, from+i, seen)
		}
	default:
		least = 2
	}

	for seed := first; seed <= least || seed <= most && slices.ContainsFunc(rareInMaintenance, missing); seed++ {
		simulateMaintenance(t, seed, seen)
	}
	logCounts(t, seen)
	if most > 0 && slices.ContainsFunc(rareInMaintenance, missing) {
		t.Errorf("%d seeds do not show all of %q", most, rareInMaintenance)
	}
}

// simulateMaintenance runs the simulation of seed with restarts and drains, and counts what has happened.
func simulateMaintenance(t *testing.T, seed uint64, seen map[string]int) {
	t.Helper()
	out := replayMaintenance(t, seed)
	if out.err != nil {
		t.Errorf("seed %d: %v\n%s\nagain: %s -simtest.maintenance=%[1]d", seed, out.err, out.log,
			"go test ./upgrade/internal/enginetest/simtest -run TestMaintenanceSimulation")
	}
	for what, n := range out.seen {
		seen[what] += n
	}
}

// replayMaintenance runs the simulation of seed with restarts and drains. Only five voters roll back beside a drain.
func replayMaintenance(t *testing.T, seed uint64) outcome {
	members := []int{1, 5, 3, 5, 2, 5, 3, 4}[seed%8]
	return Sim{Seed: seed, Members: members, Maintenance: true}.run(t)
}
