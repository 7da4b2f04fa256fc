package upgradecmd

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// isTrialInFleet reports whether err, from an event of the client's watch, means that the server responds as a fleet
// member whose new binary is on trial.
func isTrialInFleet(err error) bool {
	refusal := asRefusal(err)
	return refusal != nil && refusal.Reason == reasons.OnTrial
}

// showTrialInFleet ends the outage of the restart, if there was one, and says once that the new binary is on trial.
func (w *watch) showTrialInFleet() {
	if w.onTrial {
		return
	}
	w.onTrial = true

	if outage := w.outage; outage != nil {
		w.outage = nil
		outage.Through = outage.Member
		outage.Took = time.Since(outage.Since)
		w.s.reporter.Found(*outage)
	}

	version := term.Clean(w.last.Run.To)
	text := "the server has joined its fleet, and " + version + " is on trial"
	w.showLines(w.log.Flush()) // the result of a conversion states no events
	w.s.reporter.Done(screen.Step{Word: "watching", Text: text})
	w.s.reporter.Doing("waiting until " + version + " is accepted")
}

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
