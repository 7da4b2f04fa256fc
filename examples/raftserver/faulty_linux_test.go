package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
)

// A fault is a faulty release, with the failure that the record must report.
type fault struct {
	way faults.Kind
	why string // pattern of the message after the version
}

// soon lists the faults that are detected quickly, because the release exits or never becomes ready.
var soon = []fault{
	{faults.ExitsBeforeBoot, `exited 3 times within .* of its start`},
	{faults.ExitsAtOnce, `exited 3 times within .* of its start`},
	{faults.Start, `exited 3 times within .* of its start`},
	{faults.Hangs, `did not become ready within 20s`},
	{faults.NeverReady, `is not ready: .*it is never ready, 20s after its start`},
	{faults.NoCatchUp, `(is catching up|cannot rejoin the cluster, although m. m. answer and m. is the leader): .*, 20s after its start`},
	{faults.OtherVersion, `reports version "7\.0\....-other", not "7\.0\...."`},
	{faults.NoCapabilities, `runs without ` + granted + `, which the previous binary had`},
}

// granted are the file capabilities for the release that drops them.
const granted = "cap_net_bind_service,cap_net_raw"

// late lists the faults that appear after a healthy period, which must be shorter than MinHealthy.
var late = []fault{
	{faults.ExitsLate, `exited 3 times within .* of its start`},
	{faults.Flaps, `(is not ready: .*|did not stay healthy for 3s within 20s of its start)`},
}

// atOnce lists the faults that crash on the first start. A watchdog rolls them back without a second start.
var atOnce = append([]fault{
	{faults.ExitsBeforeBoot, `died before it (became ready|was confirmed)`},
	{faults.ExitsAtOnce, `died before it (became ready|was confirmed)`},
	{faults.Start, `died before it (became ready|was confirmed)`},
}, soon[3:]...)

var lateOnce = []fault{{faults.ExitsLate, `died before it (became ready|was confirmed)`}, late[1]}

// TestFaultyReleases upgrades real three-member clusters to various faulty releases, and also kills the processes that
// roll them back. In the end the previous binary must be installed and serving, and the record must name the member,
// the reason and the next step. The other members keep their processes. As in TestProof, no acknowledged write is lost
// and nothing is left behind.
func TestFaultyReleases(t *testing.T) { runGroups(t, faultyReleaseGroups()) }

func faultyReleaseGroups() []*group {
	// Long enough for a release to crash three times, even on a busy machine.
	soonest := []string{"--confirm-timeout", "20s", "--start-time", "30s"}
	patient := []string{"--confirm-timeout", "20s", "--start-time", "30s", "--min-healthy", "3s"}
	calm := []string{"--confirm-timeout", "30s", "--start-time", "30s"}
	brief := []string{"--confirm-timeout", "10s", "--start-time", "30s", "--member-timeout", memberTime}
	exits := func(args []string) []string { return append([]string{"--restart", "exit"}, args...) }
	guard := scenario{"guard killed", (*fleet).guardKilled}
	notExecutable := scenario{"not a binary", (*fleet).notExecutable}
	unsupervised := func(args []string) []string { return append([]string{"--supervised=false"}, args...) }
	var all []*group
	for _, row := range []struct {
		name string
		run  func(g *group)
		args []string
	}{
		{"Exec", eachWay(soon, scenario{"remembered", (*fleet).remembered}, notExecutable), soonest},
		{"Exit", eachWay(soon, notExecutable), exits(soonest)},
		{"ExecLate", eachWay(late, guard), patient},
		{"ExitLate", eachWay(late, guard), exits(patient)},
		{"Watched", eachWay(atOnce, notExecutable), unsupervised(soonest)},
		{"WatchedLate", eachWay(lateOnce, guard, scenario{"swapped", died("swapped")}, scenario{"rejoining", died("rejoining")}), unsupervised(patient)},
		{"Killed", killedAround, calm},
		{"KilledExit", killedAround, exits(calm)},
		{"Absent", absentFrom, brief},
		{"Corrupt", corrupted, brief},
	} {
		all = append(all, &group{
			name: row.name, play: row.run, size: 3, args: row.args, supervised: true, watched: strings.HasPrefix(row.name, "Watched"),
		})
	}
	return all
}

// A scenario is an additional test case of a group.
type scenario struct {
	name string
	run  func(*fleet)
}

func eachWay(ways []fault, more ...scenario) func(g *group) {
	return func(g *group) {
		for _, s := range ways {
			g.run(string(s.way), func(f *fleet) { f.faultyRelease(s) })
		}
		for _, m := range more {
			g.run(m.name, m.run)
		}
	}
}

// faultyRelease upgrades to a faulty release. The cluster must end as it began, except that it remembers the failure.
func (f *fleet) faultyRelease(s fault) {
	l, was := f.steady(), f.infos()
	f.way = s.way
	if s.way == faults.NoCapabilities {
		f.grant()
	}
	f.stage()
	id := f.begins(f.client().Run(f.t.Context(), startPlainly))
	f.checkRolledBack(l, was, f.ended(id), s.why)
}

// grant gives each installed binary file capabilities, which the next binary must keep.
func (f *fleet) grant() {
	f.t.Helper()
	for _, b := range f.boxes {
		switch out, err := exec.Command("setcap", granted+"=ep", b.binary).CombinedOutput(); {
		case err != nil && os.Getenv("LEADERLAST_NOSKIP") == "":
			f.t.Skipf("needs setcap: %v: %s", err, out)
		case err != nil:
			f.t.Fatalf("setcap: %v: %s", err, out)
		}
	}
}

// remembered checks that a member refuses a release that it has rolled back. If the operator insists, it rolls back
// again.
func (f *fleet) remembered() {
	l, was := f.steady(), f.infos()
	s := soon[0]
	f.way = s.way
	f.stage()
	end := f.ended(f.begins(f.client().Run(f.t.Context(), startPlainly)))
	bad := f.failedWith(end, "PutBack", s.why)
	for i, skip := range [][]string{nil, {"failed-before"}} {
		f.breakpoints.begin()
		id, err := f.client().Retry(f.t.Context(), retrying(skip...))
		switch {
		case i == 0 && err != nil: // the member that received the request has refused it
			f.refused("retry", err, bad)
		case i == 0:
			end = f.ended(id)
			f.failedWith(end, "PrerequisiteFailed", "is not ready: failed-before")
		default:
			end = f.ended(f.begins(id, err))
		}
	}
	f.checkRolledBack(l, was, end, s.why)
}

// notExecutable checks that a file that cannot be executed is refused before any member is changed.
func (f *fleet) notExecutable() {
	l, was := f.steady(), f.infos()
	f.way = ""
	f.truncated = true
	f.stage()
	f.truncated = false
	_, err := f.client().Run(f.t.Context(), startPlainly)
	f.refused("start", err, f.boxes[0])
	f.unstage()
	f.untouched(was, nil)
	f.clean()
	f.allow(false)
	f.settle(l, f.record.latestNow())
	f.runs()
	f.judge()
}
