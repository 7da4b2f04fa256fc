package rollbacktest

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// inField is an application without a checksum, which returns the errors of Apply in a field of its result.
var inField = enginetest.App{InField: true}

func TestErrorFieldHoldsARollback(t *testing.T) {
	k := new(newKind)
	play(t, onlyRaft, withErrors(k.app(inField), manyConflicts), func(s *scene) {
		s.install("1.1.0")
		k.write(s)

		s.want(alarm, "rollback --watch", "which other members applied")
		s.after(time.Minute)
		s.wantVersions("1.0.0 1.1.0 1.1.0")
	})
}

func TestConflictsInAFieldHoldNoRollback(t *testing.T) {
	play(t, onlyRaft, withErrors(new(newKind).app(inField), manyConflicts), func(s *scene) {
		s.install("1.1.0")

		s.want(0, "rollback --watch")
		s.after(time.Minute)
		s.want(0, "status --exit-code", "severity=ok")
	})
}

func TestErrorFieldFailsARelease(t *testing.T) {
	rejectsSome := func(r *enginetest.Replica, index uint64) bool { return r.New && index%10 == 0 }
	play(t, onlyRaft, withErrors(new(newKind).app(inField), rejectsSome), func(s *scene) {
		s.want(upgradecmd.CodeFailed, s.release("1.1.0"), "which other members applied")
		s.wantVersions("1.0.0")
	})
}

func TestAutomaticRollbackReportsAnErrorField(t *testing.T) {
	k := new(newKind)
	play(t, onlyRaft, k.app(inField), func(s *scene) {
		s.install("1.1.0", "--bake-time", "1h")
		k.write(s)
		s.keepCrashing("m3")
		s.after(3 * time.Minute)

		s.wantVersions("1.0.0")
		s.want(alarm, "status --exit-code", "severity=critical", "that write is lost",
			"m1 has a damaged replica (also m3)", "m2 has a damaged replica")
	})
}

// The other members have restarted from a snapshot, so they no longer know the results of the new entries.
func TestPredecessorWitnessesLostWrites(t *testing.T) {
	k := new(newKind)
	play(t, onlyRaft, k.app(inField), func(s *scene) {
		s.install("1.1.0")
		k.write(s)
		for _, id := range []string{"m2", "m3"} {
			s.cluster.With(id, (*enginetest.Replica).RestoreSnapshot)
		}

		s.want(alarm, "rollback --watch", "which 1.1.0 applied")
		s.wantVersions("1.0.0 1.1.0 1.1.0")
	})
}
