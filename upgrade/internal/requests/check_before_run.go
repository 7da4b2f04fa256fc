package requests

import (
	"cmp"
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// checkNewRun returns this member's check result if the members can perform run. Otherwise it returns a refusal, or
// record.ErrRetry if the recorded run has changed during the checks.
func (h *Handler) checkNewRun(ctx context.Context, v *decide.View, run *runstate.Run, release archive.Verified,
	request decide.Launch) (runstate.Checked, error) {
	checked, err := h.runChecks(ctx, v, run, release, request)
	if err == nil {
		return checked, nil
	}

	// The checks may have failed because the archive was removed meanwhile.
	if h.runHasChanged(ctx, &v.Run) {
		return runstate.Checked{}, record.ErrRetry
	}

	// An upgrade has probed its new binary. Refused notifies the application if that probe is what has failed.
	if run.Kind != tracking.KindRollback {
		h.Events.Refused(ctx, &v.Run, err)
	}
	return runstate.Checked{}, err
}

// runChecks tests the prerequisites of the new run, and returns this member's summary of them. It returns a refusal if
// a blocking check fails on any member, unless the run is in a fleet and would simply skip this member.
func (h *Handler) runChecks(ctx context.Context, v *decide.View, run *runstate.Run, release archive.Verified,
	request decide.Launch) (runstate.Checked, error) {
	if run.Kind == tracking.KindRollback {
		return h.checkRollback(ctx, *v, *run, request)
	}

	ownSummary, checks := h.Checker.ForRun(ctx, v, run.ID, release, turn.WaiveIfAutomatic(request.By, request.Skip))

	// A downgrade concerns the whole run, so a fleet cannot get around it by leaving out this member.
	participants := v.Without(request.Forget)
	older := checkOlder(&participants, cmp.Or(ownSummary.Version, release.Release().Manifest.Version))
	if !precheck.Conclude(older, request.Skip) {
		return ownSummary, precheck.Refuse(append(checks, older...))
	}

	if skipsFailingMember(v, checks, run.Rules.Rollout) {
		// This member fails a check, but the fleet can upgrade without it. A summary with a run ID would count as
		// passed, so return only the version. The run then checks this member again, and skips it.
		return runstate.Checked{Version: ownSummary.Version}, nil
	}

	// Add the checks of all members that take part.
	members := participants.Members
	checks = append(checks, h.Peers.CheckReady(ctx, members, request.Skip)...)
	if request.Retry {
		checks = append(checks, h.checkOthersForRetry(ctx, &participants, run, &request)...)
	}

	certificates := h.Peers.CheckCertificates(ctx, members, h.longestRun(v))
	precheck.Skip(certificates, request.Skip)
	checks = append(checks, certificates...)

	return ownSummary, precheck.Refuse(checks)
}

// checkOthersForRetry returns the checks of the other members' machines for run, a retry. A first attempt leaves them
// to the run. A retry that failed there would replace the failed run, which has the evidence of the cause.
func (h *Handler) checkOthersForRetry(ctx context.Context, v *decide.View, run *runstate.Run,
	request *decide.Launch) []api.Check {
	if v.FetchesByWave() {
		return nil // the others check their machines only in their waves
	}

	opt := api.CheckOptions{Here: true, Skip: turn.WaiveIfAutomatic(request.By, request.Skip)}
	checks, _ := h.Peers.Check(ctx, v, opt, nil) // a member without results checks itself in the run

	checks = slices.DeleteFunc(checks, func(check api.Check) bool {
		upgraded := v.Reports[check.Member].Version == run.Archive.Version
		mayLackArchive := check.ID == api.CheckContents // the run makes the member fetch it again
		checkedAlready := check.ID == precheck.ServerReady || check.ID == precheck.Journal
		return upgraded || mayLackArchive || checkedAlready
	})
	return v.Rules().ExcuseMembers(checks, run.Rules.Rollout)
}

// skipsFailingMember reports whether this member's checks have a blocking failure, and a fleet's run with these waves
// would skip the member for it.
func skipsFailingMember(v *decide.View, checks []api.Check, waves tracking.Rollout) bool {
	if precheck.Refuse(checks) == nil {
		return false // nothing blocks the run
	}

	doesNotStart := func(check api.Check) bool { return check.ID == precheck.Starts && check.Result == api.Fail }
	if slices.ContainsFunc(checks, doesNotStart) {
		return false // a binary that does not start is always refused
	}

	excused := v.Rules().ExcuseMembers(slices.Clone(checks), waves)
	return precheck.Refuse(excused) == nil
}
