package upgrade

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
)

const defaultStopTimeout = 30 * time.Second

// withDefaults validates c and returns a copy with the defaults and the environment applied.
func (c Config) withDefaults() (Config, error) {
	c.packaged = c.Started != nil && binfile.IsSet(c.Started.Identity.Product, binfile.NoUpgrade)
	if err := c.validate(); err != nil {
		return c, err
	}

	if c.UploadSlots <= 0 {
		c.UploadSlots = 2
	}
	c.PeerPath = cmp.Or(c.PeerPath, DefaultPeerPath)
	if dir, ok := c.Archives.(*archive.Dir); ok && c.StoreDir == "" {
		c.StoreDir = dir.LocalPath()
	}
	if c.Capabilities == nil {
		c.Capabilities = capabilities.File{}
	}
	if c.Logger == nil {
		c.Logger = hclog.Default().Named("upgrade")
	}
	c.Logger = cutoff.Log(c.Logger)

	// The next two settings depend on which limits are unset, so they must precede setDefaultTimeouts.
	if c.StopTimeout == 0 && c.Stop != nil {
		// A server that hangs probably hangs in Stop too, so by default Stop then gets only a few seconds.
		c.Stop = cutoff.ShortAfterHang(c.Stop)
	}

	// ConfirmTimeout adapts to the measured startup time, unless the application has chosen a limit. CatchUp runs
	// before the application, so it cannot measure that time.
	c.adaptiveConfirm = c.ConfirmTimeout == 0 && c.MemberTimeout == 0 && !c.inCatchUp

	c.setDefaultTimeouts()
	if c.ConfirmTimeout <= c.MinHealthy {
		return c, fmt.Errorf("upgrade: Config.ConfirmTimeout is %v, but a new binary must be healthy for "+
			"MinHealthy, %v: every upgrade would be rolled back", c.ConfirmTimeout, c.MinHealthy)
	}
	c.StartLimit = cmp.Or(c.StartLimit, limits.DefaultStartLimit)

	c.disabledBy = c.whyDisabled()
	return c.withFeed(), c.validateWatch()
}

// validate returns an error that lists every missing or invalid field of c.
func (c *Config) validate() error {
	var errs []error
	require := func(isSet bool, field string) {
		if !isSet {
			errs = append(errs, fmt.Errorf("upgrade: Config.%s is required", field))
		}
	}

	require(c.Started != nil, "Started")
	require(c.Archives != nil, "Archives")
	require(c.Cluster != nil || c.Fleet != nil, "Cluster")
	require(c.Tracking != nil || c.Fleet != nil, "Tracking")
	errs = append(errs, c.validateFleet(), c.validateRollout())
	require(c.Restart.Restart != nil, "Restart")

	upgradesEnabled := c.Disabled == nil && !c.packaged
	if upgradesEnabled && len(c.Keys) == 0 && !c.AllowUnsigned {
		errs = append(errs, errors.New("upgrade: Config.Keys is empty: nothing could ever be installed; "+
			"configure the public key of your releases, or set AllowUnsigned to accept unsigned archives"))
	}

	if c.Cluster != nil {
		if err := c.Cluster.Self().Check(); err != nil {
			errs = append(errs,
				fmt.Errorf("upgrade: Config.Cluster: this member cannot be named in an upgrade: %w", err))
		}
	}
	if c.Started != nil && c.Started.Identity.Product == "" {
		errs = append(errs, errors.New("upgrade: Identity.Product given to Boot is empty: "+
			"archives name the product they are for"))
	}

	if err := precheck.ValidateSkip(c.SkipChecks); err != nil {
		errs = append(errs, fmt.Errorf("upgrade: Config.SkipChecks: %w", err))
	}
	if c.BusyTimeout < 0 {
		errs = append(errs, errors.New("upgrade: Config.BusyTimeout is negative; to never wait, leave Busy nil"))
	}

	// Too few keys are no error if a missing key file has disabled upgrades.
	tooFewKeys := len(c.Keys) > 0 && len(c.Keys) < c.Threshold && c.Disabled == nil
	if c.Threshold < 0 || tooFewKeys {
		errs = append(errs, fmt.Errorf("upgrade: Config.Threshold is %d with %d keys", c.Threshold, len(c.Keys)))
	}

	return errors.Join(errs...)
}

// setDefaultTimeouts gives each time limit that is zero its default. Some defaults depend on other limits.
func (c *Config) setDefaultTimeouts() {
	// Sums of these limits must not overflow.
	const forever = 10 * 365 * 24 * time.Hour
	c.StopTimeout = min(c.StopTimeout, forever)
	c.BusyTimeout = min(c.BusyTimeout, forever)
	defaultMemberTimeout := max(limits.DefaultMemberTimeout, limits.MemberHealthyFactor*min(c.MinHealthy, forever))

	if c.StopTimeout > defaultStopTimeout {
		c.allowForLongStop(defaultMemberTimeout)
	}

	c.StageTimeout = cmp.Or(c.StageTimeout, 10*time.Minute)
	c.MemberTimeout = cmp.Or(c.MemberTimeout, defaultMemberTimeout)
	c.MinHealthy = cmp.Or(c.MinHealthy, limits.DefaultMinHealthy)
	c.RestartLease = cmp.Or(c.RestartLease, 30*time.Second)
	c.DrainTimeout = cmp.Or(c.DrainTimeout, 30*time.Second)
	c.StopTimeout = cmp.Or(c.StopTimeout, defaultStopTimeout)
	c.ProbeTimeout = cmp.Or(c.ProbeTimeout, 10*time.Second)
	c.GraceTime = cmp.Or(c.GraceTime, 2*time.Second)
	c.StartTime = cmp.Or(c.StartTime, limits.DefaultStartTime)
	c.BusyTimeout = cmp.Or(c.BusyTimeout, time.Hour)

	// MemberTimeout caps RestartLease, and determines the default of ConfirmTimeout.
	c.RestartLease = min(c.RestartLease, c.MemberTimeout)
	if c.ConfirmTimeout == 0 {
		c.ConfirmTimeout = max(c.MemberTimeout/limits.ConfirmDivisor, limits.ConfirmHealthyFactor*c.MinHealthy)
	}
}

// allowForLongStop gives RestartLease and MemberTimeout longer defaults, so that they do not cut a long Stop hook
// short. It warns if the application's own values do.
func (c *Config) allowForLongStop(defaultMemberTimeout time.Duration) {
	c.RestartLease = cmp.Or(c.RestartLease, c.StopTimeout+10*time.Second)
	c.MemberTimeout = cmp.Or(c.MemberTimeout, max(defaultMemberTimeout, 3*c.StopTimeout))
	if limit := min(c.RestartLease, c.MemberTimeout); limit <= c.StopTimeout {
		c.Logger.Warn("StopTimeout exceeds RestartLease or MemberTimeout, so a long Stop installs nothing",
			"stop_timeout", c.StopTimeout, "limit", limit)
	}
}

// whyDisabled returns the reason why upgrades are refused, or nil if they are not.
func (c *Config) whyDisabled() error {
	if !c.packaged {
		return c.Disabled
	}

	// A packaged server needs no key file, so a missing file is not the reason to report.
	if c.Disabled != nil && !errors.Is(c.Disabled, fs.ErrNotExist) {
		return c.Disabled
	}
	variable := binfile.Variable(c.Started.Identity.Product, binfile.NoUpgrade)
	return errors.New(variable + " is set in the environment of the server")
}
