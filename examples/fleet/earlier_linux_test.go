package main

import (
	"os"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A released binary creates the fleet's tables and coordinates an upgrade in waves to this version.
// A late member catches up from the released binary, and all members roll back to it.
func TestEarlier(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	committest.Since(t, committest.Third, func(t *testing.T, commit string) {
		f := newFleet(t, ownPostgres(t).URL(), quick)
		released := committest.Build(t, shared.dir, commit, "examples/fleet", "main.version="+v0)
		join := func() *member {
			m := f.machine(v0)
			check(t, os.Remove(m.binary()))
			check(t, copyFile(released, m.binary(), 0o755))
			check(t, m.start())
			return m
		}
		f.settled(v0, join(), join(), join())

		canary, pending := f.pause(v1, "--waves", "1,2")
		canary.serves(v1)
		pending[0].serves(v0)
		canary.do("resume")
		canary.ends("finished")
		join()
		f.settled(v1, f.members...)

		canary.do("rollback", "--watch")
		canary.ends("finished")
		f.settled(v0, f.members...)
	})
}

// A released binary coordinates a rollback in which the others install the archive. If it is too old to do so itself,
// plan and the exit code report that.
func TestEarlierLeadsARollback(t *testing.T) {
	t.Parallel()
	committest.Since(t, committest.Third, func(t *testing.T, commit string) {
		f := newFleet(t, sharedPostgres(t).URL(), quick).grow(1)
		first, leader := f.members[0], f.machine(v2)
		first.roll(v1)
		first.roll(v2)
		released := committest.Build(t, shared.dir, commit, "examples/fleet", "main.version="+v2)
		check(t, os.Remove(leader.binary()))
		check(t, copyFile(released, leader.binary(), 0o755))
		leader.Heartbeat = leaderHeartbeat
		f.settled(v2, first, leader.boot())
		first.terminate()
		leader.awaitSoleMember()
		late := f.machine(v0).boot()
		f.settled(v2, late, leader)

		plan := oneLine(late.do("plan", release(nth(3))))
		wantContains(t, plan, committest.Number(commit)+" in "+leader.ID, "refuses drain")
		wantContains(t, oneLine(late.do("status", "-o", "json")), `"`+committest.Number(commit)+`"`)
		if !committest.Before(commit, committest.Fourth) {
			if strings.Contains(plan, "only to a binary that it keeps") {
				t.Errorf("plan warns of a member that can install the archive: %s", plan)
			}
			late.do("rollback", "--watch")
			f.settled(v1, late, leader)
			// The status may name another leader by now, because this one has restarted.
			if leader.logged("member.granted") == 0 {
				t.Errorf("%s has not led", leader.ID)
			}
			f.settled(v1, f.machine(v2).boot())
			return
		}
		wantContains(t, plan, "only to a binary that it keeps")
		late.do("rollback", "--watch=false")
		s := leader.ends("finished")
		f.settled(v1, late)
		out, code := late.try("status", "--watch")
		if wantContains(t, out, leader.ID); code != exitFailed || s.Leader.Member != leader.ID {
			t.Errorf("exit code %d; %s has led:\n%s", code, s.Leader.Member, out)
		}
		f.settled(v1, f.machine(v2).boot())
	})
}
