package upgrade

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/forecast"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// validateRollout returns an error if c.Rollout or c.Zone is invalid.
func (c Config) validateRollout() error {
	var errs []error
	var refusal *Refusal
	if err := rollout.Validate(c.Rollout); errors.As(err, &refusal) {
		errs = append(errs, fmt.Errorf("upgrade: Config.Rollout: %s", refusal.Message))
	}
	if c.Rollout.FetchByWave {
		errs = append(errs, errors.New("upgrade: Config.Rollout: FetchByWave cannot be a default, "+
			"because a release that calls NoWayBack must be staged without it; set it for each upgrade"))
	}
	if c.Zone != "" && !regexp.MustCompile(`^[\w./:-]{1,63}$`).MatchString(c.Zone) {
		errs = append(errs, fmt.Errorf("upgrade: Config.Zone is %.80q; "+
			"it may have at most 63 letters, digits and ._-/: characters", c.Zone))
	}
	return errors.Join(errs...)
}

// requireSameRollout refuses a repeated request for the run r if it asks for different waves or limits than r has.
func requireSameRollout(r *runstate.Run, asked tracking.Rollout) error {
	current := r.Rules.Rollout
	if rollout.Resolve(asked, current) == current {
		return nil
	}

	described := cmp.Or(rollout.Flags(current), "one member at a time")
	return &Refusal{Kind: Conflict, Reason: reasons.RunInProgress,
		Message: fmt.Sprintf("run %s is already running, with %s", r.ID, described),
		Remedy:  "let it continue unchanged; or cancel it, and start again with " + rollout.Flags(asked)}
}

// planWaves returns the waves in which a run with these rules would upgrade the members in pending, with notes for the
// operator. opt identifies the release. It returns nil if rules has no rollout settings.
func planWaves(v decide.View, rules tracking.Rules, opt api.CheckOptions, pending []api.PlanStep) *api.Waves {
	var included []string
	for _, step := range pending {
		included = append(included, step.Member)
	}
	v = v.Without(opt.Forget)
	rules.AllowOutage = opt.AllowOutage
	waves := forecast.PlannedWaves(&v, rules, included)

	// FetchByWave is a rollout setting, so waves is not nil if it is set.
	if rules.Rollout.FetchByWave {
		waves.Notes = append(waves.Notes, fetchNote(&v, opt))
	}
	return waves
}
