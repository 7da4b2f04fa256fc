package upgrade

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

// Check tests the prerequisites of an upgrade on every member and for the cluster as a whole. It uses the archive that
// opt.Head describes, or else the staged archive. Failed checks are listed in the report and are not an error.
//
// Each member checks its own machine. If the members are to fetch the release wave by wave, only this member and the
// cluster are checked. Concurrent calls with the same options share one result.
//
// With opt.Installed, Check tests what [Orchestrator.Restart] needs to start the installed files instead.
func (o *Orchestrator) Check(ctx context.Context, opt api.CheckOptions) (api.CheckReport, error) {
	if opt.Here {
		return o.machineChecks.share(ctx, opt, o.checkMachine)
	}
	if opt.Installed {
		return o.clusterChecks.share(ctx, opt, o.checkInstalled)
	}
	return o.clusterChecks.share(ctx, opt, o.checkAll)
}

// checkMachine runs the pre-upgrade checks of the local machine only. Unless the request is about a rollback, a fleet
// member also checks that the application would notice if its binary became too old for the shared data.
func (o *Orchestrator) checkMachine(ctx context.Context, opt api.CheckOptions) (api.CheckReport, error) {
	if opt.Installed {
		return o.checkInstalledHere(ctx, opt), nil
	}

	v, err := o.observeOwn(ctx)
	if err != nil {
		return api.CheckReport{}, record.Unavailable(err)
	}

	report, err := o.checker.ForRequest(o.asOld.Describe(ctx), v, opt)
	if err != nil {
		return report, err
	}

	if o.fleet != nil && opt.Rollback == "" {
		report.Checks = append(report.Checks, o.fleet.CheckGate()...)
		precheck.Skip(report.Checks, o.checker.Skipped(&v, opt))
	}
	return report, nil
}

// checkAll runs the checks of this machine, the other members and the cluster, and merges them into one report.
func (o *Orchestrator) checkAll(ctx context.Context, opt api.CheckOptions) (api.CheckReport, error) {
	// unseen lists the members that respond, although the membership still reports them as unhealthy.
	view, unseen, err := o.observeSettled(ctx)
	if err != nil {
		return api.CheckReport{}, record.Unavailable(err)
	}
	alarms := o.alarms(&view, o.askVersions(ctx, &view))

	if err := precheck.ValidateSkip(opt.Skip); err != nil {
		return api.CheckReport{}, err
	}

	// A fleet may store an old archive just to supply its members. That starts no upgrade, so no other check applies.
	// ForSupply sets report.Ready only in that case.
	if report, err := o.checker.ForSupply(&view, opt); report.Ready || err != nil {
		return report, err
	}
	opt.Skip = o.checker.Skipped(&view, opt)

	if opt.Head == nil {
		opt.Forget = view.ExcludedAtStart(opt.Forget)
	}

	// Excluded members count as down for the quorum, so check the quorum first. Then remove them from the view, because
	// they take no part in any other check.
	if err := view.CheckExcludable(opt.Forget); err != nil {
		return api.CheckReport{}, err
	}
	quorum := o.checkQuorum(&view, opt)
	view = view.Without(opt.Forget)

	// whyNotChecked gives the reason for each member that has not checked its own machine.
	report, whyNotChecked, err := o.checkMemberMachines(ctx, &view, opt, unseen)
	if err != nil {
		return api.CheckReport{}, err
	}
	report.Members = appendMemberBriefs(report.Members, &view)
	report.Excluded = opt.Forget

	// Add the checks of the cluster as a whole.
	checks := slices.Concat(report.Checks, o.checkCluster(ctx, &view, quorum, unseen, whyNotChecked))
	if view.Fleet {
		checks = append(checks, statusof.ServingCheck(&view))
	}
	checks = append(checks, planning.LibraryChecks(&view)...)
	checks = append(checks, planning.AlarmChecks(&view, alarms)...)
	checks = o.applyCheckOptions(checks, &view, opt)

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
func (o *Orchestrator) checkMemberMachines(ctx context.Context, v *decide.View, opt api.CheckOptions,
	unseen []string) (report api.CheckReport, unchecked map[string]string, err error) {
	machineOpt := api.CheckOptions{Here: true, Head: opt.Head, Skip: opt.Skip, Probe: opt.Probe}

	var otherMachines, certificates []api.Check
	var checking sync.WaitGroup
	if !fetchesByWave(v, opt) { // if members fetch by wave, the canary must not wait for the other members' checks
		checking.Go(func() { otherMachines, unchecked = o.peers.Check(ctx, v, machineOpt, unseen) })
	}
	checking.Go(func() { certificates = o.peers.CheckCertificates(ctx, v.Members, o.longestRun(v)) })
	report, err = o.Check(ctx, machineOpt)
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
func (o *Orchestrator) applyCheckOptions(checks []api.Check, v *decide.View, opt api.CheckOptions) []api.Check {
	precheck.Skip(checks, opt.Skip)
	checks = v.Rules().ExcuseMembers(checks, rollout.Resolve(opt.Rollout, o.c.Rollout))

	if fetchesByWave(v, opt) {
		noteCheckedByWave(checks)
	}
	noteExcluded(checks, api.CheckOwn, opt.Forget)
	noteExcluded(checks, api.CheckMembers, decide.Union(opt.Forget, excludedMembers(v)))
	return checks
}

// observeSettled is like observe but, as Start does, waits briefly for the membership to notice members that have just
// returned. unseen lists those that respond and that it still reports as unhealthy.
func (o *Orchestrator) observeSettled(ctx context.Context) (v decide.View, unseen []string, err error) {
	deadline := time.Now().Add(peer.UnseenFor)
	for {
		v, err = o.observe(ctx)
		if err != nil {
			return v, nil, err
		}

		unseen = o.probeUnhealthy(ctx, &v, peer.IsNotReady)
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
