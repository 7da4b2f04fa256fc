package main

import (
	"os"
	"testing"

	"github.com/leaderlast/leaderlast/internal/committest"
)

// A released binary creates the fleet's tables and coordinates an upgrade in waves to this version.
// A late member catches up from the released binary, and all members roll back to it.
func TestEarlier(t *testing.T) {
	t.Parallel()
	committest.Since(t, committest.Third, func(t *testing.T, commit string) {
		f := newFleet(t, ownPostgres(t).URL(), quick)
		released := committest.Build(t, t.TempDir(), commit, "examples/fleet", "main.version="+v0)
		join := func() *member {
			m := f.machine(v0)
			check(t, os.Remove(m.program()))
			check(t, copyFile(released, m.program(), 0o755))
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
