package main

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// A release that cannot connect gets no clients, and is rolled back on its canary.
func TestReleaseWithoutDatabase(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	settings := quick
	settings.ConfirmTimeout = 15 * time.Second
	f := startFleet(t, 2, settings)
	canary, _, others := f.firstToHit(noDatabase, v1)
	wantContains(t, *others[0].ends("failed").FinalState, canary.ID+" rolled back to "+v0)
	f.settled(v0, f.members...)
}

// The canary dies after NoWayBack. One command brings the others back, and its next starts roll it back.
func TestFailedMigration(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	settings := quick
	settings.Unwatched = true
	f := startFleet(t, 2, settings)
	for _, m := range f.members {
		m.inject(irreversible, v1)
	}
	canary, _, others := f.firstToHit(dies, v1)
	f.await(canary.ended)
	others[0].awaitOutOfService(v0)
	others[0].awaitStatus("nobody serves", func(s upgrade.Status) bool { return s.Fleet.Migration == v1 })
	others[0].do("cancel", "--schema-unchanged", v1)
	others[0].serves(v0)

	for range 2 { // the rest of StartLimit
		canary.start()
		f.await(canary.ended)
	}
	canary.awaitLog("the schema was declared unchanged")
	canary.boot()
	f.settled(v0, f.members...)
}
