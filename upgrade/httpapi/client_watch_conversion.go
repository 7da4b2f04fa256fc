package httpapi

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A release may turn a standalone server into a fleet member. Its new binary shows the fleet's record, which lacks the
// watched run. If that binary is rolled back, the run reappears with its result. So the trial counts as an outage, and
// the watch ends only once the binary is accepted.

// joinedFleet reports whether the watched run belongs to a standalone server that is a fleet member in status, which
// may be nil.
func (w *watch) joinedFleet(status *api.Status) bool {
	if status == nil || w.status == nil || w.status.Run == nil || w.restart != nil {
		return false
	}
	wasStandalone := w.status.Fleet == nil && len(w.status.Members) == 1
	return wasStandalone && status.Fleet != nil
}

// conversionSettles is how long the new binary must look accepted. A member's report lags behind its rollback.
const conversionSettles = 2 * time.Second

// endOfConversion returns the error that ends the watch, or nil while the new binary may still be rolled back.
func (w *watch) endOfConversion(status *api.Status) error {
	if !looksAccepted(status) {
		w.acceptedSince = time.Time{}
		return nil
	}
	if w.acceptedSince.IsZero() {
		w.acceptedSince = time.Now()
	}
	if time.Since(w.acceptedSince) < conversionSettles {
		return nil
	}

	return &api.Refusal{Kind: api.NotFound, Reason: ReasonRunReplaced,
		Message: "the server has joined a fleet, whose record does not hold run " + w.run,
		Remedy:  "Check the status: it shows the fleet."}
}

// looksAccepted reports whether the fleet member that has sent status has ended its trial without a rollback.
func looksAccepted(status *api.Status) bool {
	i := slices.IndexFunc(status.Members, func(m api.StatusMember) bool { return m.ID == status.ObservedBy })
	if i < 0 || status.Stale {
		return false
	}
	member := &status.Members[i]

	// A rollback also ends the trial, but uses up the previous binary. Otherwise only the fleet's commit removes that.
	committed := status.Fleet.Oldest == member.Version
	return !member.OnTrial && (member.Previous != nil || committed)
}

// onTrialInFleet returns the cause of the outage that the trial counts as. Its reason tells the caller that the
// server responds.
func onTrialInFleet(server string) error {
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.OnTrial,
		Message: server + " has joined a fleet, and its new binary is on trial", Remedy: "Ask again."}
}
