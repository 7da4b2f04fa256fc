package upgrade

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// stageFully has all members fetch the release that was staged by wave as run, unless that has started.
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

// fetchesByWave reports whether the members fetch and check the release of opt by wave, or would.
func fetchesByWave(v decide.View, opt CheckOptions) bool {
	if opt.Head == nil {
		return v.FetchesByWave()
	}
	return opt.Rollout.FetchByWave && v.CannotFetchByWave() == ""
}

// fetchNote says in a plan what Rollout.FetchByWave would do for the release of opt.
func fetchNote(v decide.View, opt CheckOptions) string {
	switch why := v.CannotFetchByWave(); {
	case fetchesByWave(v, opt):
		return "members fetch and check the release in the order of their waves; if it calls NoWayBack, " +
			"first stage it without --fetch-by-wave, or members are out of service until their download ends"
	case why != "":
		return "every member fetches the release before the start: " + why
	}
	return "every member fetches the release before the start: it was staged without --fetch-by-wave"
}

// noteCheckedByWave notes in checks that the other members were not asked.
func noteCheckedByWave(checks []Check) {
	for i := range checks {
		if checks[i].ID == api.CheckOwn {
			checks[i].Title = "The other members run their checks during the upgrade, in the order of their waves."
		}
	}
}
