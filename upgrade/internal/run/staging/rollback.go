package staging

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
)

// liftsFloor reports whether AdmitOlder replaces the floor in the run r: a rollback of a fleet.
func (t Trust) liftsFloor(r tracking.Run) bool {
	return t.OnDisk != nil && r.Kind == tracking.KindRollback
}

// AdmitOlder returns an error unless a member of a fleet may roll back to rel by its archive. A writer of the record
// chooses rel, so everything that it is compared with comes from this machine.
func (t Trust) AdmitOlder(rel archive.Release) error {
	j, to := t.Journal.Now(), rel.Manifest.Version
	notNewer := func(limit string) bool { return to != "" && version.AtMost(limit, to) }
	var why string
	switch have := t.OnDisk(); {
	case rel.Manifest.Counter >= j.Floor:
		return nil
	case rel.Unsigned:
		why = "it is not signed"
	case !slices.ContainsFunc(have, notNewer):
		why = "it is older than the binaries on this machine (" + strings.Join(have, ", ") + "), or not comparable to them"
	case j.Fleet.Oldest != "" && !notNewer(j.Fleet.Oldest):
		why = "this machine has seen a commit or NoWayBack of " + j.Fleet.Oldest
	case j.Fleet.Migrated != "" && !notNewer(j.Fleet.Migrated):
		why = j.Fleet.Migrated + " has called NoWayBack on this machine"
	default:
		return nil
	}
	return &archive.Error{Reason: archive.RolledBack,
		Detail: fmt.Sprintf("its counter %d is below the floor %d, and %s", rel.Manifest.Counter, j.Floor, why)}
}
