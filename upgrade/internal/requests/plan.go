package requests

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/bake"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/compat"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/forecast"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/planning"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/statusof"
)

// Plan previews an upgrade without changing anything.
func (h *Handler) Plan(ctx context.Context, opt api.CheckOptions) (api.PlanReport, error) {
	if err := rollout.Validate(opt.Rollout); err != nil {
		return api.PlanReport{}, err
	}
	rules := h.Rules
	rules.Rollout = rollout.Resolve(opt.Rollout, h.Rollout)

	checked, err := h.Check(ctx, opt)
	if err != nil {
		return api.PlanReport{}, err
	}
	view, err := h.Observe(ctx)
	if err != nil {
		return api.PlanReport{}, record.Unavailable(err)
	}
	h.askVersions(ctx, &view)

	aboutStaged := opt.Head == nil
	if aboutStaged && checked.Archive == nil && !upgradePending(&view.Run) {
		return api.PlanReport{}, nothingStaged("stage an archive, or name one")
	}
	if aboutStaged && view.FetchesByWave() {
		rules.Rollout.FetchByWave = true
	}

	opt.Forget = checked.Excluded
	p := &planner{h: h, view: &view, opt: opt, rules: rules, checked: checked}
	p.describeRelease()
	p.findAbsent()
	p.noTransfer = errors.Is(h.probeLeadershipTransfer(ctx, &view), errors.ErrUnsupported)
	p.listSteps()
	p.report.Waves = planWaves(view, rules, opt, p.pending)
	p.describeRestarts()
	p.report.Data = h.Data.Describe(ctx, &p.report)
	p.describeAnalysis(ctx)
	compat.Plan(&p.report)

	for _, check := range checked.Checks {
		if check.Result == api.Fail {
			p.report.Problems = append(p.report.Problems, check)
		}
	}
	return p.report, nil
}

// upgradePending reports whether run is an upgrade that has not finished.
func upgradePending(run *runstate.Run) bool {
	return run.Kind != tracking.KindRollback && run.Status != tracking.None && run.Status != tracking.Finished
}

// A planner fills in the report for one call of Plan.
type planner struct {
	h          *Handler
	view       *decide.View
	opt        api.CheckOptions
	rules      tracking.Rules
	checked    api.CheckReport
	noTransfer bool     // leadership cannot be transferred
	absent     []string // the members that are down, and that the run does without

	report  api.PlanReport
	skipped map[string]bool // the members that fail their checks, and that the run would skip
	pending []api.PlanStep  // the steps that would change a member
}

// describeRelease begins the report with the versions, the limits and the plan's ID.
func (p *planner) describeRelease() {
	release := p.checked.Archive
	p.report = api.PlanReport{
		Product:  p.checked.Product,
		Excluded: p.checked.Excluded,
		To:       p.view.Run.Archive.Version,
		Ready:    p.checked.Ready,
		Archive:  release,
		Fleet:    p.view.Fleet,
		Limits:   api.PlanLimits{Member: p.h.Rules.MemberTimeout, MinHealthy: p.h.Rules.MinHealthy},
	}

	if release != nil {
		p.report.To = release.Manifest.Version

		// An archive without a manifest names no version. If it is the archive of the recorded run, an earlier start
		// may have probed the version.
		if p.report.To == "" && p.view.Run.Archive.Sums == string(release.Sums) {
			p.report.To = p.view.RunVersion()
		}
		p.report.ID = p.h.plan(p.view, *release, p.rules.Rollout).ID
	}

	p.report.From = p.view.UpgradeFrom(p.report.To)
	p.report.WayBack = p.report.From + " is kept next to the binary"
	p.report.Voters, p.report.Quorum = p.view.Voters()
}

// findAbsent sets p.absent. A fleet does without any member that is down, and a cluster only without excluded ones.
func (p *planner) findAbsent() {
	for _, m := range p.view.Members {
		id := string(m.ID)
		if !p.view.Healthy(id) && (p.view.Rules().SkipsMembers() || slices.Contains(p.report.Excluded, id)) {
			p.absent = append(p.absent, id)
		}
	}
}

// listSteps adds a step to the report for each participant, in turn order. It sets p.skipped and p.pending.
func (p *planner) listSteps() {
	p.skipped = decide.Excused(p.checked.Checks)

	participants := p.view.Without(p.report.Excluded)
	for i, m := range planning.Order(&participants, p.rules.Rollout) {
		member := statusof.Member(p.view, m)
		memberReport := p.view.Reports[member.ID]
		isFirst := i == 0
		step := api.PlanStep{
			Member:  member.ID,
			Addr:    member.URL,
			Zone:    member.Zone,
			From:    member.Version,
			To:      p.report.To,
			Now:     member.Program,
			Then:    targetDigest(p.checked, memberReport),
			Because: planning.OrderReason(p.view, m, isFirst, p.noTransfer, p.absent...),
		}
		if memberReport.Last != nil {
			step.Last = memberReport.Last.Took
		}
		if why := p.whyNoTurn(&step, m.Healthy); why != "" {
			step.Because = why
		}

		p.report.Steps = append(p.report.Steps, step)
		if !changesNoBinary(&step) && !p.skipped[member.ID] {
			p.pending = append(p.pending, step)
		}
	}
}

// whyNoTurn explains why the member of step may get no turn, or returns "" if it gets one.
func (p *planner) whyNoTurn(step *api.PlanStep, healthy bool) string {
	switch {
	case changesNoBinary(step):
		return "already runs this version: nothing to do"
	case p.view.Rules().SkipsMembers() && !healthy:
		return "does not answer: skipped unless it is back in time"
	case p.skipped[step.Member]:
		return "fails its checks: skipped"
	}
	return ""
}

// changesNoBinary reports whether the member of step is known to run the target binary already. Now and Then are the
// digests before and after the step, or "" if unknown.
func changesNoBinary(step *api.PlanStep) bool {
	return step.Now != "" && step.Now == step.Then
}

// describeRestarts sets the report's Cost, which says how the restarts affect clients. It also completes WayBack, which
// so far says that the previous binary is kept.
func (p *planner) describeRestarts() {
	report := &p.report
	atOnce := 1
	if report.Waves != nil {
		atOnce = report.Waves.AtOnce
	}

	switch {
	case len(p.pending) == 0 && len(p.skipped) > 0:
		report.Cost = []string{"none: every member already runs this version, or is skipped"}
		report.WayBack = "as it is now"
	case len(p.pending) == 0:
		report.Cost = []string{"none: every member already runs this version"}
		report.WayBack = "as it is now"
	case p.view.Standalone():
		report.Cost = p.h.standaloneCost()
	default:
		report.Cost = planning.ClientImpact(p.view, p.pending, atOnce, p.h.Restart.Name, p.noTransfer, p.absent...)
		report.WayBack += " on every member"
		if p.view.Rules().Replicates() {
			report.Cost = append(report.Cost, p.describeClusterTrials()...)
		}
	}

	if len(report.Excluded) > 0 {
		report.Cost = append(report.Cost, "excluded, and not upgraded: "+humanize.List(report.Excluded, 3))
	}
}

// describeClusterTrials returns the sentences about the trials that only a cluster has, such as that of its new leader.
func (p *planner) describeClusterTrials() []string {
	integrity := p.h.Integrity
	self, _ := p.view.MemberOf(p.h.Self)
	hasReplica := self.Replicated || integrity.SeesRaft()

	trials := planning.LeaderPlan{
		Snapshots:  integrity.SeesRaft(),
		NoChecksum: hasReplica && !integrity.Checksums(),
		To:         cmp.Or(p.report.To, "the release"),
		Fixed:      p.noTransfer,
		NoRollback: p.h.NoRollback,
		Rules:      p.rules,
		Skip:       p.h.Checker.Skipped(p.view, p.opt),
	}
	return trials.Describe(p.view)
}

// describeAnalysis reports how the new binary is judged in its trial, and how it is observed afterwards.
func (p *planner) describeAnalysis(ctx context.Context) {
	h := p.h

	// Canary analysis takes place if some member gets a turn, and the canary check is not skipped.
	analyzed := len(p.pending) > 0 && !slices.Contains(h.Checker.Skipped(p.view, p.opt), api.CheckCanary)
	if analyzed {
		trials := h.Canary.DescribeTrials(canary.TrialPlan{
			MinHealthy: p.rules.MinHealthy,
			Limit:      h.Turn.AnalysisLimit(&p.rules),
			Standalone: p.view.Standalone(),
			HasCanary:  len(p.pending) > 1,
		})
		p.report.Cost = append(p.report.Cost, trials...)
	}

	// An analyzed release is observed after the run even if it has no bake time.
	bakeTime := cmp.Or(p.opt.BakeTime, h.BakeTime)
	if bakeTime > 0 || analyzed {
		observation := bake.Plan{
			Length:     bakeTime,
			To:         cmp.Or(p.report.To, "the release"),
			NoRollback: h.NoRollback,
			Vouched:    h.Checker.Vouches(),
			Unchecked:  h.Data.LacksHook(ctx),
		}
		p.report.Bake = []string{observation.Describe()}
	}
}

// targetDigest returns the digest of the binary in c.Archive that the member with report r would install, or "" if it
// is unknown. If r names no platform, that of the local member is assumed.
func targetDigest(c api.CheckReport, r runstate.Report) string {
	if c.Archive == nil {
		return ""
	}

	platform := c.Platform
	if r.Platform != "" { // os/arch or os/arch/variant
		system, rest, _ := strings.Cut(r.Platform, "/")
		arch, variant, _ := strings.Cut(rest, "/")
		platform = archive.Platform{OS: system, Arch: arch, Variant: variant}
	}
	return string(c.Archive.For(platform)[c.Program].Digest)
}

// standaloneCost describes, for a plan, how the restart of a standalone server affects its clients.
func (h *Handler) standaloneCost() []string {
	cost := "the server restarts once (" + h.Restart.Name + "); "
	if !h.Drains {
		return []string{cost + "open connections are closed"}
	}
	return []string{cost + "new connections wait meanwhile, requests in flight are finished first"}
}

// plan returns the members and rules for a run of rel with rollout r that starts now. The plan's ID is a hash of these
// inputs, so that Start can detect a change since the operator's review.
func (h *Handler) plan(v *decide.View, rel archive.Release, r tracking.Rollout) runstate.Plan {
	plan := runstate.Plan{Run: v.Run.ID, Rules: h.Rules}
	plan.Rules.Rollout = r

	hash := sha256.New()
	inputs := json.NewEncoder(hash)
	inputs.Encode(rel.Sums)
	inputs.Encode(plan.Rules)

	for _, m := range v.Members {
		id := string(m.ID)
		plan.Members = append(plan.Members, id)
		if v.Fleet {
			continue // its members may change at any moment, so they are no part of the ID
		}

		digest := v.Reports[id].Program
		if id == h.Self {
			digest = v.Local.Digest
		}
		inputs.Encode([]any{m.ID, m.Voter, digest})
	}

	plan.ID = hex.EncodeToString(hash.Sum(nil))[:8]
	return plan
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
