package upgradecmd

import (
	"slices"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// convertedToFleet reports whether the watched run has turned a standalone server into the fleet member that has sent
// status. The fleet's record lacks that run, but the client's watch has waited until the new binary was accepted.
func (w *watch) convertedToFleet(status *api.Status) bool {
	if w.last.Run == nil || w.last.Fleet != nil || status.Fleet == nil {
		return false
	}

	// A member that has caught up with its fleet since no longer runs that version.
	versions := []string{w.last.Run.To, status.Fleet.Target}
	return slices.ContainsFunc(status.Members, func(m api.StatusMember) bool {
		return m.ID == status.ObservedBy && slices.Contains(versions, m.Version)
	})
}

// reportConversion prints the result of a run for which convertedToFleet is true.
func (w *watch) reportConversion(status api.Status) {
	w.s.reporter.Doing("")
	w.s.setFinalStatus(status)

	text := term.Clean("upgraded to " + w.last.Run.To + "; the server has joined its fleet as " + status.ObservedBy)
	w.s.printText(func(v term.View) []string { return stamped(v, &status, []string{v.Sign(true, text)}) })
}
