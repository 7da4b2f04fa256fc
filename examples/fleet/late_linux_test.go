package main

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// drifts waits until the status shows that the member runs another version than the fleet should.
func (m *member) drifts(from string) {
	m.f.t.Helper()
	m.awaitStatus(m.ID+" drifts", func(s upgrade.Status) bool { r, _ := row(s, m.ID); return r.Expected == from })
	m.f.await(func(context.Context) error {
		out, code := m.try("status", "--exit-code")
		return want(code == exitDrift, "exit code %d, want that of drift:\n%s", code, out)
	})
}

// stays checks that the member does not restart within five heartbeats.
func (m *member) stays(version string) {
	m.f.t.Helper()
	before := m.logged(" pid=")
	time.Sleep(5 * m.Heartbeat)
	if got, err := m.version(m.f.t.Context()); got != version || m.logged(" pid=") != before {
		m.f.t.Errorf("%s has not stayed on %s: it runs %q (%v)", m.ID, version, got, err)
	}
}

// A late member on which the release fails rolls back and does not retry, even after a restart. A manually installed
// binary also stays. Both members serve, and show as drift.
func TestMembersThatDoNotCatchUp(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	f := startFleet(t, 2, quick)
	f.members[0].roll(v1)
	f.settled(v1, f.members...)

	f.settings.ConfirmTimeout = 15 * time.Second
	unlucky := f.machine(v0)
	unlucky.inject(notReady, v1)
	unlucky.boot().awaitLog(notReady.file(v1))
	unlucky.serves(v0)
	unlucky.terminate()
	unlucky.boot().drifts(v1)
	if unlucky.stays(v0); unlucky.starts(v1) != 1 {
		t.Errorf("%s has tried %s %d times, want once", unlucky.ID, v1, unlucky.starts(v1))
	}
	unlucky.terminate()

	manual := f.members[1]
	manual.terminate()
	check(t, os.Remove(manual.binary()))
	servertest.CopyFile(t, manual.binary(), builds.Binary(t, v0))
	manual.boot().drifts(v1)
	manual.stays(v0)
	manual.serves(v0)
}

// The data is shared. Once one member has called NoWayBack, older members go out of service and notify the application,
// until they have had their turn. A rollback is refused.
func TestIrreversibleUpgradeAppliesToAllMembers(t *testing.T) {
	f := startFleet(t, 2, quick)
	for _, m := range f.members {
		m.inject(irreversible, v1)
	}
	done, pending := f.pause(v1)
	done.serves(v1)
	for _, m := range pending {
		m.awaitOutOfService(v0)
		m.awaitLog("notice: fleet.outdated")
	}
	done.do("resume")
	done.ends("finished")
	f.settled(v1, f.members...)
	if out, code := done.try("rollback"); code != exitRefused {
		t.Errorf("a rollback ends with %d:\n%s", code, out)
	}
}

// Before a commit, an older member serves while it catches up. After a commit, it goes out of service and notifies the
// application until it has caught up.
func TestCommitOutdatesOlderMembers(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	f := startFleet(t, 2, quick)
	f.members[0].roll(v1)
	f.settled(v1, f.members...)
	late := f.machine(v0)
	cure := late.inject(slowFetch, v0)
	late.boot().awaitLog(slowFetch.file(v0))
	late.serves(v0)
	late.terminate()

	f.members[0].do("commit")
	late.boot().awaitOutOfService(v0)
	late.awaitLog("notice: fleet.outdated")
	cure()
	f.settled(v1, f.members...)
}

// After a failed migration every member may have restarted, and be waiting in CatchUp. They still take commands, and
// start once the older binary may use the data again.
func TestCommandsWorkBeforeTheApplicationStarts(t *testing.T) {
	careful := quick
	careful.CatchUp = true
	f := startFleet(t, 2, careful)
	for _, m := range f.members {
		m.inject(irreversible, v1)
	}
	canary, pending := f.pause(v1)
	canary.terminate()
	old := pending[0]
	old.terminate()
	old.start()
	old.awaitLog("before the application starts")
	old.awaitStatus("it is outdated", func(s upgrade.Status) bool { r, _ := row(s, old.ID); return r.NotServing == "Outdated" })
	if old.starts(v0) != 1 {
		t.Errorf("%s has begun to serve with %s", old.ID, v0)
	}
	old.do("cancel", "--schema-unchanged", v1)
	old.serves(v0)
}
