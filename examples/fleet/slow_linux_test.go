package main

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// The run waits for a member that misses heartbeats during a slow start, and restarts no other member meanwhile.
func TestSlowStart(t *testing.T) {
	f := startFleet(t, 3, quick)
	first, cure, others := f.firstToHit(slowStart, v1)
	others[0].awaitStatus(first.ID+" falls silent", func(s upgrade.Status) bool { r, _ := row(s, first.ID); return !r.Healthy })
	time.Sleep(3 * quick.Heartbeat) // time for the leader to misbehave
	for _, m := range others {
		m.serves(v0)
	}
	cure()
	if r, _ := row(others[0].ends("finished"), first.ID); r.State != "done" {
		t.Errorf("%s is %s, want that its turn was done", first.ID, r.State)
	}
	f.settled(v1, f.members...)
}

// A new binary that hangs at startup is rolled back, and the run fails.
func TestStartHangs(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	settings := quick
	settings.ConfirmTimeout = 15 * time.Second
	f := startFleet(t, 2, settings)
	first, _, others := f.firstToHit(slowStart, v1)
	f.names(others[0].ends("failed"), first)
	f.settled(v0, f.members...)
}
