package upgrade

import (
	"errors"
	"fmt"
	"regexp"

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
