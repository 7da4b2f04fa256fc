package statusof

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// RolledBackLate returns the version that was rolled back automatically although the run r shows no failure, or "".
// Either r is that rollback, or a member in reports has rolled back locally since r has ended or was staged.
//
// The answer lasts until r is committed, removed or replaced, or packages take over.
func RolledBackLate(r *runstate.Run, reports []peerapi.Report) string {
	if r.ID == "" || r.Superseded == r.ID {
		return ""
	}
	if r.Status == tracking.Working || r.Status == tracking.Failed { // the run itself reports what happens
		return ""
	}

	// ByMemory only repeats a rollback that a fleet's database has lost, which may have been an operator's.
	automatic := r.Kind == tracking.KindRollback && decide.IsAutomatic(r.By) && r.By != decide.ByMemory
	if automatic && r.Status == tracking.Finished && r.Committed.IsZero() {
		return r.From
	}

	lastChange := slices.MaxFunc([]time.Time{r.Staged, r.Ended, r.Removed, r.Committed}, time.Time.Compare)
	latest := peerapi.Setback{At: lastChange}
	for _, report := range reports {
		// A member also notes a setback while its release is failing, and has not been rolled back yet.
		hasLeft := report.Setback.Version != report.Version
		if hasLeft && report.Setback.At.After(latest.At) {
			latest = report.Setback
		}
	}
	return latest.Version
}
