package turn

import (
	"context"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// checkLibraries fails the trial of a cluster's canary if another participant has a library that is too old. A
// coordinator with 0.7.0 permits such a run, which would otherwise fail only halfway, in that member's turn.
func (t *Trial) checkLibraries(ctx context.Context, v *decide.View, ownTurn *tracking.Turn) {
	if t.librariesChecked || v.Fleet || !ownTurn.Canary || !t.Started.MayReject() {
		return
	}

	all, err := t.Record.ReadAll(ctx) // a follower's own view has no other reports
	if err != nil {
		return // the next health check tries again
	}
	t.librariesChecked = true

	for _, member := range all.Participants() {
		if why := all.WhyLibraryTooOld(string(member.ID)); why != "" {
			t.Started.Excuse()
			t.reject(journal.CauseOther.Failure("cannot join this cluster: %s", why))
			return
		}
	}
}
