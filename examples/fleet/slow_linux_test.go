package main

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
)

// A start that takes so long that the member falls silent is waited for, and nobody else restarts meanwhile.
func TestSlowStart(t *testing.T) {
	f := startFleet(t, 3, quick)
	first, cure, others := f.firstToSuffer(slowStart, v1)
	others[0].awaitStatus(first.ID+" falls silent", func(s upgrade.Status) bool { r, _ := row(s, first.ID); return !r.Healthy })
	time.Sleep(3 * quick.Heartbeat) // for the leader to do wrong
	for _, m := range others {
		m.serves(v0)
	}
	cure()
	if r, _ := row(others[0].ends("finished"), first.ID); r.State != "done" {
		t.Errorf("%s is %s, want that its turn was done", first.ID, r.State)
	}
	f.settled(v1, f.members...)
}

// A new program that hangs at its start is put back, and the run fails.
func TestStartHangs(t *testing.T) {
	settings := quick
	settings.ConfirmTimeout = 15 * time.Second
	f := startFleet(t, 2, settings)
	first, _, others := f.firstToSuffer(slowStart, v1)
	f.names(others[0].ends("failed"), first)
	f.settled(v0, f.members...)
}

// A member whose heartbeats go on, but which hangs while it fetches the archive, is passed over and named. Then it catches up.
func TestSlowToCheck(t *testing.T) {
	f := startFleet(t, 3, quick)
	slow := f.members[2]
	cure := slow.suffer(slowFetch, v0)
	f.names(f.members[0].roll(v1), slow)
	slow.serves(v0)
	cure()
	f.settled(v1, f.members...)
}
