package main

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
)

// releasedMachine returns a machine whose image has the given version, built with a released commit.
func (f *fleet) releasedMachine(commit, version string) *member {
	return f.machineWith(committest.Build(f.t, builds.Dir(f.t), commit, "examples/fleet", "main.version="+version))
}

// The oldest library version creates the fleet's tables, and coordinates an upgrade in waves to this version. A late
// member catches up. All members roll back, and upgrade again. Its commands do all that, and no order is lost.
func TestEarlier(t *testing.T) {
	t.Parallel()
	f := newFleet(t, sharedPostgres(t).URL(), quick)
	join := func() *member { return f.releasedMachine(committest.Oldest, v0).boot() }
	f.settled(v0, join(), join(), join())

	canary, pending := f.pause(v1, "--waves", "1,2")
	canary.serves(v1)
	pending[0].serves(v0)
	pending[0].do("resume")
	canary.ends("finished")
	join()
	f.settled(v1, f.members...)

	canary.do("rollback", "--watch")
	canary.ends("finished")
	f.settled(v0, f.members...)

	canary.roll(v1)
	f.settled(v1, f.members...)
}

// The oldest library version coordinates a rollback in which the others install the archive.
func TestEarlierLeadsARollback(t *testing.T) {
	t.Parallel()
	f := newFleet(t, sharedPostgres(t).URL(), quick).grow(1)
	first := f.members[0]
	first.roll(v1)
	first.roll(v2)
	leader := f.releasedMachine(committest.Oldest, v2)
	leader.Heartbeat = leaderHeartbeat
	f.settled(v2, first, leader.boot())
	first.terminate()
	leader.awaitSoleMember()
	late := f.machine(v0).boot()
	f.settled(v2, late, leader)
	wantContains(t, servertest.OneLine(late.do("status", "-o", "json")), `"0.7.0"`)

	late.do("rollback", "--watch")

	f.settled(v1, late, leader)
	// The status may name another leader by now, because this one has restarted.
	if leader.logged("member.granted") == 0 {
		t.Errorf("%s has not led", leader.ID)
	}
	f.settled(v1, f.machine(v2).boot())
}

// The tables of every release open. A member whose library is too old prevents drains, and an upgrade skips it. It then
// catches up with its own code, as does a new machine with its image.
func TestOldImage(t *testing.T) {
	t.Parallel()
	committest.Since(t, committest.FirstFleet, func(t *testing.T, commit string) {
		f := newFleet(t, sharedPostgres(t).URL(), quick)
		old := f.releasedMachine(commit, v0).boot()
		f.settled(v0, old)
		old.terminate()
		current := f.machine(v0).boot()
		current.awaitSoleMember()
		f.settled(v0, current, f.machine(v0).boot(), old.boot())

		tooOld := commit != committest.Oldest
		if tooOld {
			current.beginDrain().Expect(exitRefused, reasons.EarlierVersion, old.ID)
		}
		current.do("stage", builds.Archive(t, v1))
		current.do("start")
		finalState := *current.ends("finished").FinalState
		if tooOld {
			wantContains(t, finalState, old.ID+" has a leaderlast older than 0.7.0")
		}

		f.releasedMachine(commit, v0).boot()
		f.settled(v1, f.members...)
	})
}
