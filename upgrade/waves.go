package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// validateRollout returns an error if c.Rollout or c.Zone is invalid.
func (c Config) validateRollout() error {
	var errs []error
	if no := new(Refusal); errors.As(rollout.Validate(c.Rollout), &no) {
		errs = append(errs, fmt.Errorf("upgrade: Config.Rollout: %s", no.Message))
	}
	if c.Rollout.FetchByWave {
		errs = append(errs, errors.New("upgrade: Config.Rollout: FetchByWave cannot be a default, "+
			"because a release that calls NoWayBack must be staged without it; set it for each upgrade"))
	}
	if !regexp.MustCompile(`^[\w./:-]{0,63}$`).MatchString(c.Zone) {
		errs = append(errs, fmt.Errorf("upgrade: Config.Zone is %.80q; it may have at most 63 letters, digits and ._-/: characters", c.Zone))
	}
	return errors.Join(errs...)
}

// requireSameRollout refuses a repeated request for the run r if it asks for different waves or limits than r has.
func requireSameRollout(r *tracking.Run, asked tracking.Rollout) error {
	if has := r.Rules.Rollout; rollout.Resolve(asked, has) != has {
		return &Refusal{Kind: Conflict, Reason: reasons.RunInProgress,
			Message: fmt.Sprintf("run %s is already running, with %s", r.ID, cmp.Or(rollout.Flags(has), "one member at a time")),
			Remedy:  "let it continue unchanged; or cancel it, and start again with " + rollout.Flags(asked)}
	}
	return nil
}

// planWaves returns the waves in which a run with these rules would upgrade the members in pending, with notes for the
// operator. opt identifies the release.
func (o *Orchestrator) planWaves(ctx context.Context, v decide.View, rules tracking.Rules, opt CheckOptions, p PlanReport,
	pending []PlanStep) *api.Waves {
	var due []string
	for _, s := range pending {
		if !slices.Contains(opt.Forget, s.Member) {
			due = append(due, s.Member)
		}
	}
	v = v.Without(opt.Forget)
	rules.AllowOutage = opt.AllowOutage
	serial := ""
	unknown := false
	if rules.Rollout.Waves != "" && !v.Standalone() {
		serial = v.RunsWithoutWaves()
		unknown = opt.Head != nil
		if serial == "" && !unknown && o.checker.StagedLacks(ctx, &v.Run, features.Waves) {
			serial = p.To + " does not support waves"
		}
	}
	w := v.PlanWaves(rules, due, serial)
	if w != nil && w.AtOnce > 1 && unknown {
		w.Notes = append(w.Notes, "one member at a time if "+p.To+" does not support waves; this is known once it is staged")
	}
	if rules.Rollout.FetchByWave {
		w.Notes = append(w.Notes, fetchNote(&v, opt))
	}
	return w
}
