package staging

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
)

// liftsFloor reports whether r is the rollback of a fleet. Such a run may install a release below the machine's minimum
// release counter (the floor), if AdmitOlder allows it.
func (t Trust) liftsFloor(r *runstate.Run) bool {
	return t.OnDisk != nil && r.Kind == tracking.KindRollback
}

// AdmitOlder is the downgrade protection of fleet members. It returns an error unless this member may roll back by
// installing the archive of rel. Anyone who can write the record can choose rel, so all limits come from this machine.
// A release below the highest counter installed here (the floor) must be signed, at least as new as one of the binaries
// on this machine, and no older than the last irreversible upgrade.
func (t Trust) AdmitOlder(rel archive.Release) error {
	stored := t.Journal.Now()
	if rel.Manifest.Counter >= stored.Floor {
		return nil
	}

	target := rel.Manifest.Version
	isAtLeast := func(limit string) bool { return target != "" && version.AtMost(limit, target) }
	onDisk := t.OnDisk()
	var why string
	switch {
	case rel.Unsigned:
		why = "it is not signed"
	case !slices.ContainsFunc(onDisk, isAtLeast):
		why = "it is older than the binaries on this machine (" + strings.Join(onDisk, ", ") +
			"), or not comparable to them"
	case stored.Fleet.Oldest != "" && !isAtLeast(stored.Fleet.Oldest):
		why = "this machine has seen a commit or NoWayBack of " + stored.Fleet.Oldest
	case stored.Fleet.Migrated != "" && !isAtLeast(stored.Fleet.Migrated):
		why = stored.Fleet.Migrated + " has called NoWayBack on this machine"
	default:
		return nil
	}
	return &archive.Error{Reason: archive.RolledBack,
		Detail: fmt.Sprintf("its counter %d is below the floor %d, and %s", rel.Manifest.Counter, stored.Floor, why)}
}
