package requests

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/planning"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/statusof"
)

// Check returns the checks that opt asks for. Concurrent calls with the same options share one result.
func (h *Handler) Check(ctx context.Context, opt api.CheckOptions) (api.CheckReport, error) {
	if opt.Here {
		return h.machineChecks.share(ctx, opt, h.checkMachine)
	}
	if opt.Installed {
		return h.clusterChecks.share(ctx, opt, h.checkInstalled)
	}
	return h.clusterChecks.share(ctx, opt, h.checkAll)
}

// checkMachine runs the pre-upgrade checks of the local machine only. Unless the request is about a rollback, a fleet
// member also checks that the application would notice if its binary became too old for the shared data.
func (h *Handler) checkMachine(ctx context.Context, opt api.CheckOptions) (api.CheckReport, error) {
	if opt.Installed {
		return h.checkInstalledHere(ctx, opt), nil
	}

	v, err := h.ObserveOwn(ctx)
	if err != nil {
		return api.CheckReport{}, record.Unavailable(err)
	}

	report, err := h.Checker.ForRequest(h.AsOld.Describe(ctx), v, opt)
	if err != nil {
		return report, err
	}

	if h.Fleet != nil && opt.Rollback == "" {
		report.Checks = append(report.Checks, h.Fleet.CheckGate()...)
		precheck.Skip(report.Checks, h.Checker.Skipped(&v, opt))
	}
	return report, nil
}

// checkAll runs the checks of this machine, the other members and the cluster, and merges them into one report.
func (h *Handler) checkAll(ctx context.Context, opt api.CheckOptions) (api.CheckReport, error) {
	// unseen lists the members that respond, although the membership still reports them as unhealthy.
	view, unseen, err := h.observeSettled(ctx)
	if err != nil {
		return api.CheckReport{}, record.Unavailable(err)
	}
	alarms := h.alarms(&view, h.askVersions(ctx, &view))

	if err := precheck.ValidateSkip(opt.Skip); err != nil {
		return api.CheckReport{}, err
	}

	// A fleet may store an old archive just to supply its members. That starts no upgrade, so no other check applies.
	// ForSupply sets report.Ready only in that case.
	if report, err := h.Checker.ForSupply(&view, opt); report.Ready || err != nil {
		return report, err
	}
	opt.Skip = h.Checker.Skipped(&view, opt)

	if opt.Head == nil {
		opt.Forget = view.ExcludedAtStart(opt.Forget)
	}

	// Excluded members count as down for the quorum, so check the quorum first. Then remove them from the view, because
	// they take no part in any other check.
	if err := view.CheckExcludable(opt.Forget); err != nil {
		return api.CheckReport{}, err
	}
	quorum := h.checkQuorum(&view, opt)
	view = view.Without(opt.Forget)

	// whyNotChecked gives the reason for each member that has not checked its own machine.
	report, whyNotChecked, err := h.checkMemberMachines(ctx, &view, opt, unseen)
	if err != nil {
		return api.CheckReport{}, err
	}
	report.Members = appendMemberBriefs(report.Members, &view)
	report.Excluded = opt.Forget

	// Add the checks of the cluster as a whole.
	checks := slices.Concat(report.Checks, h.checkCluster(ctx, &view, quorum, unseen, whyNotChecked))
	if view.Fleet {
		checks = append(checks, statusof.ServingCheck(&view))
	}
	checks = append(checks, planning.LibraryChecks(&view)...)
	checks = append(checks, planning.AlarmChecks(&view, alarms)...)
	checks = h.applyCheckOptions(checks, &view, opt)

	// Add the checks that compare the request with the recorded run and the running versions.
	checks = append(checks, checkIdle(&view, opt, report.Archive))
	if report.Archive != nil {
		checks = append(checks, checkOlder(&view, report.Archive.Manifest.Version)...)
	}

	report.Checks = checks
	report.Ready = precheck.Conclude(checks, opt.Skip)
	return report, nil
}

// checkMemberMachines concurrently checks this machine, those of the other members, and the members' certificates. It
// returns this machine's report with all these checks in it. The members in unseen are asked although they are listed
// as unhealthy. unchecked holds, by ID, why a member has no results.
func (h *Handler) checkMemberMachines(ctx context.Context, v *decide.View, opt api.CheckOptions,
	unseen []string) (report api.CheckReport, unchecked map[string]string, err error) {
	machineOpt := api.CheckOptions{Here: true, Head: opt.Head, Skip: opt.Skip, Probe: opt.Probe}

	var otherMachines, certificates []api.Check
	var checking sync.WaitGroup
	if !fetchesByWave(v, opt) { // if members fetch by wave, the canary must not wait for the other members' checks
		checking.Go(func() { otherMachines, unchecked = h.Peers.Check(ctx, v, machineOpt, unseen) })
	}
	checking.Go(func() { certificates = h.Peers.CheckCertificates(ctx, v.Members, h.longestRun(v)) })
	report, err = h.Check(ctx, machineOpt)
	checking.Wait()
	if err != nil {
		return api.CheckReport{}, nil, err
	}

	report.Checks = slices.Concat(report.Checks, otherMachines, certificates)
	return report, unchecked, nil
}

// appendMemberBriefs appends a summary of each member of v to briefs.
func appendMemberBriefs(briefs []api.MemberBrief, v *decide.View) []api.MemberBrief {
	for _, m := range v.Members {
		member := statusof.Member(v, m)
		brief := api.MemberBrief{ID: member.ID, Role: member.Role, Version: member.Version, Healthy: member.Healthy}
		briefs = append(briefs, brief)
	}
	return briefs
}

// applyCheckOptions adapts the results in checks to the operator's options, and returns them. It marks the skipped
// checks, excuses the members that the rollout can do without, and notes which members a result does not cover.
func (h *Handler) applyCheckOptions(checks []api.Check, v *decide.View, opt api.CheckOptions) []api.Check {
	precheck.Skip(checks, opt.Skip)
	checks = v.Rules().ExcuseMembers(checks, rollout.Resolve(opt.Rollout, h.Rollout))

	if fetchesByWave(v, opt) {
		noteCheckedByWave(checks)
	}
	noteExcluded(checks, api.CheckOwn, opt.Forget)
	noteExcluded(checks, api.CheckMembers, decide.Union(opt.Forget, excludedMembers(v)))
	return checks
}

// observeSettled is like observe but, as Start does, waits briefly for the membership to notice members that have just
// returned. unseen lists those that respond and that it still reports as unhealthy.
func (h *Handler) observeSettled(ctx context.Context) (v decide.View, unseen []string, err error) {
	deadline := time.Now().Add(peer.UnseenFor)
	for {
		v, err = h.Observe(ctx)
		if err != nil {
			return v, nil, err
		}

		unseen = h.ProbeUnhealthy(ctx, &v, peer.IsNotReady)
		if len(unseen) == 0 || time.Now().After(deadline) {
			return v, unseen, nil
		}
		if wait.For(ctx, unseenRetry) != nil {
			return v, unseen, nil
		}
	}
}

// excludedMembers returns the IDs of the members that take no part in the run.
func excludedMembers(v *decide.View) (ids []string) {
	for _, m := range v.Members {
		if !slices.ContainsFunc(v.Participants(), func(p cluster.Member) bool { return p.ID == m.ID }) {
			ids = append(ids, string(m.ID))
		}
	}
	return ids
}

// noteExcluded appends "not counting" and the members in ids to the title of the check id, if that check passed. The
// operator then sees that the result does not cover the members excluded from the upgrade.
func noteExcluded(checks []api.Check, id string, ids []string) {
	if len(ids) == 0 {
		return
	}
	for i := range checks {
		check := &checks[i]
		if check.ID == id && check.Result == api.Pass {
			check.Title = strings.TrimSuffix(check.Title, ".") + ", not counting " + strings.Join(ids, " ") + "."
		}
	}
}
