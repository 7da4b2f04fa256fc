package turn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A CheckConfig has the settings of a Checker: see upgrade.Config.
type CheckConfig struct {
	Machine      precheck.Machine // only the fields that never change are set
	Limits       Limits
	ProbeTimeout time.Duration
	InFleet      bool
	Readable     func(ctx context.Context, version string) error // may be nil

	readableCalls *cutoff.Hook // set by NewChecker, and shared with the Checkers of solo runs
}

// A Checker runs the checks of package precheck on this machine, and keeps their result for the
// run. It is safe for concurrent use.
type Checker struct {
	Parts
	c    CheckConfig
	last atomic.Pointer[runstate.Checked]
}

// NewChecker returns a Checker that has no result yet.
func NewChecker(p Parts, c CheckConfig) *Checker {
	c.readableCalls = cmp.Or(c.readableCalls, new(cutoff.Hook))
	return &Checker{Parts: p, c: c}
}

// SetResult stores the result of this machine's checks for a run, replacing any earlier one. The member's next report
// publishes it to the coordinator.
func (c *Checker) SetResult(result runstate.Checked) { c.last.Store(&result) }

// result returns the result of the checks for run, or nil if this process has not run them.
func (c *Checker) result(run string) *runstate.Checked {
	if r := c.last.Load(); r != nil && r.Run == run {
		return r
	}
	return nil
}

// skipped returns skip, and the checks that the application always skips.
func (c *Checker) skipped(skip []string) []string { return decide.Union(skip, c.c.Machine.Skip) }

// machine returns a current description of this machine for the pre-upgrade checks. skip lists the checks to skip.
func (c *Checker) machine(skip []string) precheck.Machine {
	saved := c.journal()

	m := c.c.Machine
	m.Skip = c.skipped(skip)
	m.Journal = saved.Broken
	m.Failed = saved.Blamed()
	m.Lock = c.Binaries.HeldLock()
	return m
}

// runChecks runs the pre-upgrade checks of m. They may write to the path at which new binaries are prepared, so it
// first waits for exclusive use of that path.
func (c *Checker) runChecks(ctx context.Context, m precheck.Machine) []api.Check {
	defer c.Binaries.Reserve()()

	c.Data.scan()
	m.Unvouched = c.Data.unchecked(ctx)
	if data := c.Data.toCopy(m.Unvouched); len(data) > 0 {
		m.Data = data.Needs
	}
	return m.Run(ctx)
}

// KeepsCapabilities returns a refusal if the binary has lost file capabilities, unless skip covers that check.
func (c *Checker) KeepsCapabilities(ctx context.Context, skip []string) error {
	return c.machine(skip).KeepsCapabilities(ctx)
}

// restartable returns a refusal unless the server could start again now.
func (c *Checker) restartable(ctx context.Context, r *runstate.Run) error {
	m := c.machine(r.Overrides)
	m.Rollback = r.Kind == tracking.KindRollback
	m.Confirmed = !decide.IsAutomatic(r.By)
	return m.Restartable(ctx)
}

// readable asks the application's Readable hook, with a time limit, whether version can read the data. The hook must be
// set.
func (c *Checker) readable(ctx context.Context, version string) error {
	err := c.c.readableCalls.Call(ctx, cutoff.Readable, func(ctx context.Context) error {
		err := c.c.Readable(ctx, version)
		if err != nil && !hookTimedOut(err) && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			// A driver may report the end of its context with an error of its own, which is no objection.
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
		return err
	})

	answered := ctx.Err() == nil && !hookTimedOut(err) && !errors.Is(err, cutoff.ErrEarlierCall)
	if answered && !c.Started.OutOfDescriptors() {
		c.noteObjection(version, err != nil)
	}
	return err
}

// machineFor returns a description of this machine for checking whether it can install rel, which is in the store. rel
// may be zero.
func (c *Checker) machineFor(rel archive.Verified, skip []string) precheck.Machine {
	m := c.machine(skip)
	if !rel.IsZero() {
		r := rel.Release()
		m.Release = &r
		m.Staged = true
	}
	return m
}

// ForUpload returns a refusal if this machine could never install an upload. Skippable checks are deferred to the start
// of the run. rel is zero before the upload is read.
func (c *Checker) ForUpload(ctx context.Context, rel archive.Verified, skip []string) error {
	return precheck.Refuse(c.runChecks(ctx, c.machineFor(rel, precheck.SkippedInStaging(skip))))
}

// ForRun runs all checks for the run with that ID, and briefly starts the binary of rel. It returns a summary for this
// member's report, and the individual checks. Failures appear only in the returned checks, not in the runstate.Checked.
func (c *Checker) ForRun(ctx context.Context, v *decide.View, run string, rel archive.Verified,
	skip []string) (runstate.Checked, []api.Check) {
	m := c.machineFor(rel, waiveIfOutdated(v, skip))
	m.Ready = c.Health.Ready
	return c.checkRelease(ctx, m, run, rel)
}

// waiveIfOutdated adds the readiness check to skip if this binary is too old for the fleet's shared data, because it
// may then never become ready.
func waiveIfOutdated(v *decide.View, skip []string) []string {
	if v.Outdated() == "" {
		return skip
	}
	return decide.Union(skip, []string{precheck.ServerReady})
}

// checkRelease runs the checks of m, including a probe of the binary in rel. It returns the facts about that binary for
// this member's report, and the individual checks.
func (c *Checker) checkRelease(ctx context.Context, m precheck.Machine, run string,
	rel archive.Verified) (runstate.Checked, []api.Check) {
	result := runstate.Checked{Run: run, Traffic: c.Canary.HasTraffic(), RolePaths: c.Canary.RolePaths()}
	if !rel.IsZero() {
		result.Target = string(c.Trust.BinaryIn(rel.Release()).Digest)
	}

	var probed atomic.Pointer[guard.Answer]
	if result.Target != "" {
		c.addProbe(&m, &probed, func(context.Context) (archive.Verified, error) { return rel, nil })
	}
	checks := c.runChecks(ctx, m)

	answer := probed.Load()
	if answer == nil { // the probe did not run, or has not finished
		return result, checks
	}

	// Members report a version as their binary spells it, which may differ from the manifest.
	if usesBinarySpelling(rel.Release().Manifest.Version, answer.Version) {
		result.Version = answer.Version
	}
	return result, checks
}

// usesBinarySpelling reports whether the version that a binary has answered replaces the one that its manifest has
// declared. Members report a version as their binary spells it, so it does if the manifest has another spelling or
// none.
func usesBinarySpelling(declared, answered string) bool {
	respelled := declared != answered && version.Same(declared, answered)
	return declared == "" || respelled
}

// checkUpgrade checks this machine and the release for the upgrade in progress. It returns the result for this member's
// report, including any failure.
func (c *Checker) checkUpgrade(ctx context.Context, v *decide.View) runstate.Checked {
	rel := c.Release()
	result, checks := c.ForRun(ctx, v, v.Run.ID, rel, WaiveIfAutomatic(v.Run.By, v.Run.Overrides))
	c.keepProbeOutput(v.Run.ID, checks)

	var no *api.Refusal
	if errors.As(precheck.Refuse(checks), &no) {
		result.Reason = no.Reason
		result.Text = no.Message
		result.Check = soleFailedCheck(no)
	}

	// Trust matters only if the release has yet to be installed here, and then it outweighs any failed check.
	if errors.As(c.Trust.Admit(&v.Run, rel), &no) && result.Target != v.Local.Digest {
		result.Reason = no.Reason
		result.Text = staging.NotAccepted + no.Message
		result.Check = ""
	}
	return result
}

// soleFailedCheck returns the ID of the check that has failed; "" if none or several have.
func soleFailedCheck(no *api.Refusal) string {
	if len(no.Checks) != 1 {
		return ""
	}
	return no.Checks[0].ID
}
