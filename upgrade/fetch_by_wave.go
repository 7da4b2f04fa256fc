package upgrade

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// stageFully returns a run that was staged with FetchByWave to the staging state, so that all members fetch the release
// now. It does nothing if the run has started or was replaced.
func (o *Orchestrator) stageFully(ctx context.Context, run string) error {
	return o.update(ctx, func(v decide.View) (*tracking.Run, error) {
		if v.Run.ID != run || v.Run.Status != tracking.Staging && v.Run.Status != tracking.Staged {
			return nil, nil
		}
		r := v.Draft()
		r.Status, r.Staged, r.Fetch = tracking.Staging, time.Time{}, tracking.Fetch{}
		return &r, nil
	})
}

// fetchesByWave reports whether members would fetch and check the release wave by wave, rather than all before the
// start. The release is opt.Head, or else the staged one.
func fetchesByWave(v *decide.View, opt CheckOptions) bool {
	if opt.Head == nil {
		return v.FetchesByWave()
	}
	return opt.Rollout.FetchByWave && v.CannotFetchByWave() == ""
}

// fetchNote returns the sentence in a plan that explains the effect of Rollout.FetchByWave for the release of opt.
func fetchNote(v *decide.View, opt CheckOptions) string {
	switch why := v.CannotFetchByWave(); {
	case fetchesByWave(v, opt):
		return "members fetch and check the release in the order of their waves; if it calls NoWayBack, " +
			"first stage it without --fetch-by-wave, or members are out of service until their download ends"
	case why != "":
		return "every member fetches the release before the start: " + why
	}
	return "every member fetches the release before the start: it was staged without --fetch-by-wave"
}

// noteCheckedByWave rewrites the title of the members-own check to explain that the other members check later.
func noteCheckedByWave(checks []Check) {
	for i := range checks {
		if checks[i].ID == api.CheckOwn {
			checks[i].Title = "The other members run their checks during the upgrade, in the order of their waves."
		}
	}
}
