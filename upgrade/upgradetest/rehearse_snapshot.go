package upgradetest

import (
	"errors"

	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// In the first upgrade, one follower takes a snapshot with the new version. That member restores it, or a later one, when
// the new version restarts and when the old version returns.

var errRestore = errors.New("its Restore has returned an error for a snapshot of the new version")

// checkSnapshot follows that snapshot through the step, and adds the result to the step's summary.
func (c *clustered) checkSnapshot(step string) error {
	switch {
	case c.status.Fleet != nil:
		return nil
	case step == "upgrade":
		for _, line := range c.status.Transcript.Lines {
			for _, m := range c.members {
				if line.Type == decide.LineSnapshot && line.Member == m.id {
					c.snapshotter = m
				}
			}
		}
		return nil
	case step != "restart" && step != "rollback":
		return nil
	}
	for _, m := range c.members {
		if c.row(m).Restore == replica.RestoreFailed {
			return memberError{m, errRestore}
		}
	}
	switch {
	case c.snapshotter == nil:
		c.summary += ", snapshots NOT TESTED: the upgrade took none"
	case c.row(c.snapshotter).Restore != replica.RestoreOK:
		c.summary += ", Restore NOT TESTED: " + c.snapshotter.name + " has not reported restoring its snapshot at its start"
	default:
		c.summary += ", " + c.snapshotter.name + " restored a snapshot of the new version"
	}
	return nil
}
