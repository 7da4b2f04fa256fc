package requests

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// stageFully makes all members download the staged release now, although it was staged for each to download it shortly
// before its turn (FetchByWave). It returns the run to the staging state, unless that has started or was replaced.
func (h *Handler) stageFully(ctx context.Context, run string) error {
	return h.update(ctx, func(v decide.View) (*runstate.Run, error) {
		notStarted := v.Run.Status == tracking.Staging || v.Run.Status == tracking.Staged
		if v.Run.ID != run || !notStarted {
			return nil, nil
		}

		r := v.Draft()
		r.Status = tracking.Staging
		r.Staged = time.Time{}
		r.Fetch = runstate.Fetch{}
		return &r, nil
	})
}

// fetchesByWave reports whether members would fetch and check the release wave by wave, rather than all before the
// start. The release is opt.Head, or else the staged one.
func fetchesByWave(v *decide.View, opt api.CheckOptions) bool {
	if opt.Head == nil {
		return v.FetchesByWave()
	}
	return opt.Rollout.FetchByWave && v.Fleet
}

// fetchNote returns the sentence in a plan that explains the effect of Rollout.FetchByWave for the release of opt.
func fetchNote(v *decide.View, opt api.CheckOptions) string {
	if fetchesByWave(v, opt) {
		return "members fetch and check the release in the order of their waves; if it calls NoWayBack, " +
			"first stage it without --fetch-by-wave, or members are out of service until their download ends"
	}
	if !v.Fleet {
		return "every member fetches the release before the start: only a fleet can fetch by wave"
	}
	return "every member fetches the release before the start: it was staged without --fetch-by-wave"
}

// noteCheckedByWave retitles the check that all members have checked their own machines, for an upgrade in which they
// download the release batch by batch, and so have not run their checks yet.
func noteCheckedByWave(checks []api.Check) {
	for i := range checks {
		if checks[i].ID == api.CheckOwn {
			checks[i].Title = "The other members run their checks during the upgrade, in the order of their waves."
		}
	}
}
