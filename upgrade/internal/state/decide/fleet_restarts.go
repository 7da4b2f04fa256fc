package decide

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// This file answers which rolling restarts and drains a fleet allows.

// restartRisksOutage is always true, because the minimum counts only the members that are up.
func (*fleetRules) restartRisksOutage(*tracking.Restart) bool { return true }

func (*fleetRules) checkInstalledRestart() error {
	return &api.Refusal{
		Kind:    api.Unsupported,
		Reason:  reasons.NotPackaged,
		Message: "a fleet takes its version from its record, and cannot restart into installed files",
		Remedy:  "upgrade with a signed archive, or replace the members",
	}
}

// checkDrain leaves even a fleet of one to its minimum.
func (*fleetRules) checkDrain(*tracking.Restart) error { return nil }

func (f *fleetRules) isDownForDrain(member string) bool { return !f.view().Healthy(member) }

func (f *fleetRules) beforeRestartOf(string) *View { return f.view() }
