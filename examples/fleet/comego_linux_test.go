package main

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
)

// A server that is added during a run gets its turn. One that is added afterwards catches up by itself, here by package daemon.
func TestAdded(t *testing.T) {
	f := startFleet(t, 2, quick)
	done, _ := f.pause(v1)
	during := f.machine(v0).boot()
	done.awaitStatus("the newcomer is listed", func(s upgrade.Status) bool { r, _ := row(s, during.ID); return r.Healthy })
	done.do("resume")
	done.ends("finished")
	f.settled(v1, f.members...)

	f.settings.Daemon = true
	after := f.machine(v0).boot()
	f.settled(v1, f.members...)
	if out, code := after.try("status", "--exit-code"); code != exitOK {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

// Servers that are scaled in, crash or freeze before their turn are passed over and named, without a wait for their eviction.
// Those that come back catch up.
func TestRemovedBeforeItsTurn(t *testing.T) {
	settings := quick
	settings.MinAvailable = "1"
	f := startFleet(t, 5, settings)
	done, pending := f.pause(v1)
	scaledIn, crashed, frozen, last := pending[0], pending[1], pending[2], pending[3]
	scaledIn.terminate()
	crashed.crash()
	frozen.signal(syscall.SIGSTOP)
	done.do("resume")
	s := done.ends("finished")
	f.names(s, scaledIn, crashed, frozen)
	f.settled(v1, done, last)

	frozen.signal(syscall.SIGCONT)
	crashed.boot()
	f.settled(v1, done, last, frozen, crashed)
}

// A server that is scaled in while its new program is on trial has said goodbye: the run goes on.
func TestRemovedInItsTurn(t *testing.T) {
	f := startFleet(t, 2, quick)
	first, _, others := f.firstToSuffer(notReady, v1)
	first.awaitLog("member.rejoining") // a process that has not joined yet cannot leave
	first.terminate()
	f.names(others[0].ends("finished"), first)
	f.settled(v1, others...)
}

// A server that vanishes between its restart and its acceptance may have been killed by the release: the run fails, and nobody
// else gets that release.
func TestVanishesOnTrial(t *testing.T) {
	settings := quick
	settings.Unwatched, settings.Evict, settings.ConfirmTimeout = true, 4*time.Second, 15*time.Second
	f := startFleet(t, 2, settings)
	first, _, others := f.firstToSuffer(dies, v1)
	s := others[0].ends("failed")
	if f.names(s, first); s.Run.FailedMember == nil || *s.Run.FailedMember != first.ID {
		t.Errorf("the failed member is not %s: %s", first.ID, *s.FinalState)
	}
	for _, m := range others {
		if m.serves(v0); m.starts(v1) > 0 {
			t.Errorf("%s has run %s", m.ID, v1)
		}
	}
}

// A machine that is replaced outside its turn comes back under a new ID. Nobody waits for the old one. The ID that the library
// has made up lasts over the restart.
func TestNewIDOutsideItsTurn(t *testing.T) {
	f := startFleet(t, 2, quick)
	done, pending := f.pause(v1)
	pending[0].crash()
	heir := f.machine(v0)
	heir.ID = ""
	heir.boot()
	before := done.awaitStatus("the new ID is listed", func(s upgrade.Status) bool { return len(s.Members) == 3 })
	done.do("resume")
	f.names(done.ends("finished"), pending[0])
	after := f.settled(v1, f.but(pending[0])...)

	for _, m := range after.Members {
		if _, listed := row(before, m.ID); !listed {
			t.Errorf("%s is an ID that nobody had before the restart", m.ID)
		}
	}
}

// A host that makes up another ID at every start loses its turn with the restart. Its ill program is not confirmed by that: it
// is put back, and nobody else gets it.
func TestNewIDAtEveryStart(t *testing.T) {
	settings := quick
	settings.NewID, settings.Evict, settings.ConfirmTimeout = true, 4*time.Second, 15*time.Second
	f := startFleet(t, 2, settings)
	first, _, others := f.firstToSuffer(notReady, v1)
	s := others[0].ends("failed")
	if !strings.Contains(*s.FinalState, first.ID) {
		t.Errorf("the final line does not name %s: %s", first.ID, *s.FinalState)
	}
	f.settled(v0, f.members...)
	for _, m := range others {
		if m.starts(v1) > 0 {
			t.Errorf("%s has run %s", m.ID, v1)
		}
	}
}

// When the leader is killed another takes over, and finishes the run without a wait for the eviction.
func TestLeaderKilled(t *testing.T) {
	f := startFleet(t, 3, quick)
	first, cure, others := f.firstToSuffer(notReady, v1)
	s := first.awaitStatus("somebody leads", func(s upgrade.Status) bool { return s.Leader != nil })
	leader := others[max(0, slices.IndexFunc(others, func(m *member) bool { return m.ID == s.Leader.Member }))]
	if leader.ID != s.Leader.Member {
		t.Logf("%s has come to lead in its own turn, on a stalled machine; %s is killed in its place", first.ID, leader.ID)
	}
	leader.crash()
	cure()
	f.names(first.ends("finished"), leader)
	f.settled(v1, f.but(leader)...)
}

// No member has a port for the others, in any test. The operator's commands work all the same, at any member, and know all.
func TestNoPeerPort(t *testing.T) {
	f := startFleet(t, 2, quick)
	says(t, f.members[0].do("check", "--all", release(v1)), "m1", "m2")
	says(t, f.members[1].do("plan", release(v1)), "m1", "m2", v0, v1)
	f.members[1].do("stage", release(v1))
	for _, m := range f.members {
		m.awaitStatus("all hold the archive", func(s upgrade.Status) bool {
			return s.Versions[v0] == 2 && !slices.ContainsFunc(s.Members, func(m upgrade.StatusMember) bool { return !m.Holds })
		})
	}
	if out := f.members[0].do("status"); strings.Contains(out, "?") {
		t.Errorf("the status does not know something:\n%s", out)
	}
}
