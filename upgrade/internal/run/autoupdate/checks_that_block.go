package autoupdate

import (
	"context"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// checkUnattended runs the pre-upgrade checks on all members, for an automatic update. It returns a refusal for failed
// checks, and also for warnings that an operator would have to confirm.
func (f *Follower) checkUnattended(ctx context.Context, waves tracking.Rollout, skip []string) (api.CheckReport, error) {
	// Nobody is there to add a hook, so the members copy their databases instead.
	skip = decide.Union(skip, []string{precheck.DataHook})
	report, err := f.c.Engine.Check(ctx, api.CheckOptions{Probe: true, Rollout: waves, Skip: skip})
	if err != nil {
		return report, err
	}

	// A fleet's upgrade skips members that are unfit or do not answer. Their number is limited when the run starts.
	excused := decide.Excused(report.Checks)
	var checks []api.Check
	for _, check := range report.Checks {
		// The upgrade skips an excused member, so that member's warnings do not count.
		if excused[check.Member] && check.Severity != api.Blocker {
			continue
		}
		// In a fleet, it is no obstacle that some members run their own checks only when the upgrade starts.
		if check.ID == api.CheckOwn && f.c.Peers.Relayed() {
			continue
		}

		if blocksUnattended(check) {
			check.Severity = api.Blocker
			check.Result = api.Fail
		}
		if check.Member == "" {
			check.Member = "the cluster"
		}
		checks = append(checks, check)
	}
	return report, precheck.Refuse(checks)
}

// blocksUnattended reports whether check blocks an automatic update, whatever its severity.
func blocksUnattended(check api.Check) bool {
	switch check.ID {
	case api.CheckNextStart, api.CheckOlder, api.CheckSignature, precheck.DataCopy:
		// An operator would have to confirm the warning.
		return check.Result == api.Fail
	case precheck.Container, precheck.InPackage:
		// A container image or package manager would restore its own version, even if the check is skipped.
		return check.Result == api.Fail || check.Result == api.Skipped
	case api.CheckOwn:
		return check.Result == api.NotRun
	}
	return false
}
