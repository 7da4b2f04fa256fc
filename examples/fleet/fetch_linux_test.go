package main

import (
	"os"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// machineWith makes a member with a binary of v0 installed, and does not start it.
func (f *fleet) machineWith(binary string) *member {
	f.t.Helper()
	m := f.machine(v0)
	check(f.t, os.Remove(m.binary()))
	servertest.CopyFile(f.t, m.binary(), binary)
	return m
}

func TestFetchByWave(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	f := startFleet(t, 3, quick)
	first := f.members[0]
	out := first.do(builds.Archive(t, v1), "--waves", "1,2", "--fetch-by-wave")
	wantContains(t, servertest.OneLine(out), "members fetch it by wave")
	f.settled(v1, f.members...)

	first.do("stage", builds.Archive(t, v2), "--fetch-by-wave")
	wantContains(t, servertest.OneLine(f.members[1].do("plan")), "in the order of their waves", "NoWayBack")
	f.members[2].do("start", "--watch")
	f.settled(v2, f.members...)
}

// The oldest library version joins a fleet that has staged a release by wave, and comes to lead it.
func TestEarlierLeadsAFetchByWave(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	f := newFleet(t, sharedPostgres(t).URL(), quick).grow(3)
	current := f.except()
	current[0].do("stage", builds.Archive(t, v1), "--fetch-by-wave")
	released := f.releasedMachine(committest.Oldest, v0)
	released.Heartbeat = leaderHeartbeat
	released.boot()
	f.settled(v0, f.members...)
	plan := current[0].do("plan", builds.Archive(t, v1), "--fetch-by-wave")
	wantContains(t, servertest.OneLine(plan), "in the order of their waves")
	for _, m := range current {
		m.terminate()
	}
	released.awaitSoleMember()
	for _, m := range current {
		m.boot()
	}
	f.settled(v0, f.members...)
	current[0].do("start", "--waves", "1,2", "--pause-after", "1")
	released.awaitStatus("the run pauses while it leads", func(s upgrade.Status) bool {
		return s.Paused != nil && s.Leader.Member == released.ID
	})
	current[0].do("resume")
	if s := current[0].ends("finished"); strings.Contains(*s.FinalState, "skipped") {
		t.Error(*s.FinalState)
	}
	f.settled(v1, f.members...)
}
