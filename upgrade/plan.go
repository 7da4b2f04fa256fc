package upgrade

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
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/bake"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// Plan previews an upgrade without changing anything. It reports the order of the members, the time limits, the effect
// on clients and any failed checks, for the archive that opt.Head describes or else for the staged archive.
func (o *Orchestrator) Plan(ctx context.Context, opt CheckOptions) (PlanReport, error) {
	if err := rollout.Validate(opt.Rollout); err != nil {
		return PlanReport{}, err
	}
	rules := o.c.rules()
	rules.Rollout = rollout.Resolve(opt.Rollout, o.c.Rollout)
	c, err := o.Check(ctx, opt)
	if err != nil {
		return PlanReport{}, err
	}
	v, err := o.observe(ctx)
	if err != nil {
		return PlanReport{}, record.Unavailable(err)
	}
	rules.Rollout.FetchByWave = rules.Rollout.FetchByWave || opt.Head == nil && v.FetchesByWave()
	peerReports := o.askVersions(ctx, &v)
	noUpgradePending := v.Run.Status == tracking.None || v.Run.Status == tracking.Finished || v.Run.Kind == tracking.KindRollback
	if c.Archive == nil && opt.Head == nil && noUpgradePending {
		return PlanReport{}, nothingStaged("stage an archive, or name one")
	}
	p := PlanReport{
		Product: c.Product, From: c.Version, To: v.Run.Archive.Version, Ready: c.Ready, Archive: c.Archive, Fleet: v.Fleet,
		Limits: PlanLimits{Member: o.c.MemberTimeout, MinHealthy: o.c.MinHealthy},
	}
	if c.Archive != nil {
		p.To = c.Archive.Manifest.Version
		if p.To == "" && v.Run.Archive.Sums == string(c.Archive.Sums) {
			p.To = v.RunVersion() // an earlier start has probed the version
		}
		p.ID = o.plan(&v, *c.Archive, rules.Rollout).ID
	}
	p.From = v.UpgradeFrom(p.To)
	p.WayBack = p.From + " is kept next to the binary"
	p.Voters, p.Quorum = v.Voters()
	noTransfer := errors.Is(o.probeLeadershipTransfer(ctx, &v), errors.ErrUnsupported)
	skipped := decide.Excused(c.Checks)
	for _, m := range v.Order(rules.Rollout) {
		s := v.StatusMember(m)
		step := PlanStep{Member: s.ID, Addr: s.URL, Zone: s.Zone, From: s.Version, To: p.To, Now: s.Program,
			Then: targetDigest(c, v.Reports[s.ID]), Because: v.OrderReason(m, len(p.Steps) == 0, noTransfer)}
		if w := v.Reports[s.ID].Last; w != nil {
			step.Last = w.Took
		}
		if s.Program != "" && s.Program == step.Then {
			step.Because = "already runs this version: nothing to do"
		} else if v.Fleet && !m.Healthy {
			step.Because = "does not answer: skipped unless it is back in time"
		} else if skipped[s.ID] {
			step.Because = "fails its checks: skipped"
		}
		p.Steps = append(p.Steps, step)
	}
	pending := slices.DeleteFunc(slices.Clone(p.Steps), func(s PlanStep) bool {
		return s.Now != "" && s.Now == s.Then || skipped[s.Member]
	})
	atOnce := 1
	p.Waves = o.planWaves(ctx, v, rules, opt, p, pending)
	if p.Waves != nil {
		atOnce = p.Waves.AtOnce
	}
	switch {
	case len(pending) == 0 && len(skipped) > 0:
		p.Cost = []string{"none: every member already runs this version, or is skipped"}
		p.WayBack = "as it is now"
	case len(pending) == 0:
		p.Cost = []string{"none: every member already runs this version"}
		p.WayBack = "as it is now"
	case v.Standalone():
		p.Cost = o.standaloneCost()
	default:
		p.Cost = v.ClientImpact(pending, atOnce, o.c.Restart.Name, noTransfer)
		p.WayBack += " on every member"
		if !v.Fleet {
			self, _ := v.MemberOf(o.self)
			p.Cost = append(p.Cost, decide.LeaderPlan{
				Snapshots: o.integrity.SeesRaft(), NoChecksum: (self.Replicated || o.integrity.SeesRaft()) && !o.integrity.Checksums(),
				EarlierSnapshot: opt.Head == nil && o.checker.StagedLacks(ctx, &v.Run, features.Snapshot),
				To:              cmp.Or(p.To, "the release"), Fixed: noTransfer, NoRollback: o.c.StartLimit < 0,
				Rules:   rules,
				Skip:    o.checker.Skipped(&v, opt),
				Earlier: opt.Head == nil && o.checker.StagedLacks(ctx, &v.Run, features.Watch),
			}.Describe(&v)...)
		}
	}
	if v.Fleet {
		earlier := ""
		if opt.Head == nil && o.checker.StagedLacks(ctx, &v.Run, features.FleetRollback) {
			earlier = p.To
		}
		p.WayBack += v.OlderLibraryWarning(earlier)
	}
	p.Data = o.data.Describe(&p, peerReports)
	analyzed := len(pending) > 0 && !slices.Contains(o.checker.Skipped(&v, opt), api.CheckCanary)
	if analyzed {
		trials := o.canary.DescribeTrials(canary.TrialPlan{
			MinHealthy: rules.MinHealthy,
			Limit:      o.turn.AnalysisLimit(&rules),
			Standalone: v.Standalone(),
			HasCanary:  len(pending) > 1,
		})
		p.Cost = append(p.Cost, trials...)
	}
	if length := cmp.Or(opt.BakeTime, o.c.BakeTime); length > 0 || analyzed {
		earlier := opt.Head == nil && o.checker.StagedLacks(ctx, &v.Run, features.DataCopies)
		p.Bake = bake.Plan{
			Length: length, To: cmp.Or(p.To, "the release"), OlderLibrary: earlier, Copies: o.data.Copies(),
			NoRollback: o.c.StartLimit < 0, Vouched: o.checker.Vouches(),
		}.Describe(&v)
	}
	for _, k := range c.Checks {
		if k.Result == Fail {
			p.Problems = append(p.Problems, k)
		}
	}
	return p, nil
}

// targetDigest returns the digest of the binary in c.Archive that the member with report r would install, or "" if it
// is unknown. If r names no platform, that of the local member is assumed.
func targetDigest(c CheckReport, r tracking.Report) string {
	if c.Archive == nil {
		return ""
	}
	p := c.Platform
	if r.Platform != "" {
		p = archive.Platform{}
		p.OS, p.Arch, _ = strings.Cut(r.Platform, "/")
		p.Arch, p.Variant, _ = strings.Cut(p.Arch, "/")
	}
	return string(c.Archive.For(p)[c.Program].Digest)
}

// standaloneCost describes, for a plan, how the restart of a standalone server affects its clients.
func (o *Orchestrator) standaloneCost() []string {
	cost := "the server restarts once (" + o.c.Restart.Name + "); "
	if o.c.Drain == nil {
		return []string{cost + "open connections are closed"}
	}
	return []string{cost + "new connections wait meanwhile, requests in flight are finished first"}
}

// plan returns the members and rules for a run of rel with rollout r that starts now. The plan's ID is a hash of these
// inputs, so that Start can detect a change since the operator's review.
func (o *Orchestrator) plan(v *decide.View, rel archive.Release, r tracking.Rollout) tracking.Plan {
	p := tracking.Plan{Run: v.Run.ID, Rules: o.c.rules()}
	p.Rules.Rollout = r
	h := sha256.New()
	json.NewEncoder(h).Encode(rel.Sums)
	json.NewEncoder(h).Encode(p.Rules)
	for _, m := range v.Members {
		p.Members = append(p.Members, string(m.ID))
		digest := v.Reports[string(m.ID)].Program
		if string(m.ID) == o.self {
			digest = v.Local.Digest
		}
		if !v.Fleet { // its members may change at any moment
			json.NewEncoder(h).Encode([]any{m.ID, m.Voter, digest})
		}
	}
	p.ID = hex.EncodeToString(h.Sum(nil))[:8]
	return p
}
