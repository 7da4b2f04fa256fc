package main

import "testing"

// Staging has the rows of production in its tables, as it does after a dump was restored there.
func TestNameSeparatesEnvironments(t *testing.T) {
	production := startFleet(t, 1, quick)
	m := production.members[0]
	m.roll(v1)
	m.crash() // its rows stay

	staging := newFleet(t, production.database, quick).grow(1)
	if s := staging.settled(v0, staging.members...); s.Fleet.Target != "" || s.Run != nil {
		t.Errorf("staging has the target %q and the run %+v", s.Fleet.Target, s.Run)
	}
	staging.members[0].terminate()

	// The disk has seen a later revision than staging has, and differs in nothing but the name.
	m.Fleet = staging.settings.Fleet
	m.boot().do("stage", builds.Archive(t, v2))
	if s := staging.settled(v1, m); s.Waiting != nil {
		t.Errorf("staging waits: %s", s.Waiting.Message)
	}
}
