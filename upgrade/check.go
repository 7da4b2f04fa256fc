package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Check tests the prerequisites of an upgrade on every member and for the cluster as a whole. It uses the archive that
// opt.Head describes, or else the staged archive. Failed checks are listed in the report and are not an error.
//
// Each member checks its own machine. A member with an older library version does so only when the upgrade starts,
// before any member is changed, and the report notes that. If the members are to fetch the release wave by wave, only
// this member and the cluster are checked. Concurrent calls with the same options share one result.
func (o *Orchestrator) Check(ctx context.Context, opt CheckOptions) (CheckReport, error) {
	if opt.Here {
		return o.machineChecks.share(ctx, opt, o.checkMachine)
	}
	return o.clusterChecks.share(ctx, opt, o.checkAll)
}

// checkMachine runs the pre-upgrade checks of the local machine only. Unless the request is about a rollback, a fleet
// member also checks that the application would notice if its binary became too old for the shared data.
func (o *Orchestrator) checkMachine(ctx context.Context, opt CheckOptions) (CheckReport, error) {
	v, err := o.observeOwn(ctx)
	if err != nil {
		return CheckReport{}, record.Unavailable(err)
	}
	c, err := o.checker.ForRequest(o.asOld.Describe(ctx), v, opt)
	if err == nil && o.fleet != nil && opt.Rollback == "" {
		c.Checks = append(c.Checks, o.fleet.CheckGate()...)
		precheck.Skip(c.Checks, o.checker.Skipped(&v, opt))
	}
	return c, err
}

// checkAll runs the checks of this machine, the other members and the cluster, and merges them into one report.
func (o *Orchestrator) checkAll(ctx context.Context, opt CheckOptions) (CheckReport, error) {
	var v decide.View
	var unseen []string
	// Like Start, wait briefly for the membership to notice a member that has just returned.
	for deadline := time.Now().Add(peer.UnseenFor); ; {
		var err error
		if v, err = o.observe(ctx); err != nil {
			return CheckReport{}, record.Unavailable(err)
		}
		unseen = o.probeUnhealthy(ctx, &v, peer.IsNotReady)
		if len(unseen) == 0 || time.Now().After(deadline) || wait.For(ctx, peer.UnseenFor/24) != nil {
			break
		}
	}
	alarms := o.alarms(&v, o.askVersions(ctx, &v))
	if err := precheck.ValidateSkip(opt.Skip); err != nil {
		return CheckReport{}, err
	}
	if c, err := o.checker.ForSupply(&v, opt); c.Ready || err != nil {
		return c, err
	}
	opt.Skip = o.checker.Skipped(&v, opt)
	if err := v.CheckExcludable(opt.Forget); err != nil {
		return CheckReport{}, err
	}
	quorum := checkQuorum(&v, opt)
	v = v.Without(opt.Forget)
	own := CheckOptions{Here: true, Head: opt.Head, Skip: opt.Skip, Probe: opt.Probe}
	var others []Check
	var unchecked map[string]string
	var certificates []Check
	var all sync.WaitGroup
	byWave := fetchesByWave(&v, opt) // the canary must not wait for the other members' checks
	if !byWave {
		all.Go(func() { others, unchecked = o.peers.Check(ctx, &v, own, unseen) })
	}
	all.Go(func() {
		certificates = o.peers.CheckCertificates(ctx, v.Members, o.c.MemberTimeout*time.Duration(len(v.Members)))
	})
	c, err := o.Check(ctx, own)
	all.Wait()
	if err != nil {
		return CheckReport{}, err
	}
	for _, m := range v.Members {
		s := v.StatusMember(m)
		c.Members = append(c.Members, MemberBrief{ID: s.ID, Role: s.Role, Version: s.Version, Healthy: s.Healthy})
	}
	c.Checks = slices.Concat(c.Checks, others, certificates, o.checkCluster(ctx, &v, quorum, unseen, unchecked))
	if v.Fleet {
		c.Checks = append(c.Checks, v.MembersServing())
	}
	c.Checks = append(c.Checks, v.CheckAlarms(alarms)...)
	precheck.Skip(c.Checks, opt.Skip)
	c.Checks = v.ExcuseMembers(c.Checks, rollout.Resolve(opt.Rollout, o.c.Rollout))
	if byWave {
		noteCheckedByWave(c.Checks)
	}
	noteExcluded(c.Checks, api.CheckOwn, opt.Forget)
	noteExcluded(c.Checks, api.CheckMembers, decide.Union(opt.Forget, excludedMembers(&v)))
	c.Checks = append(c.Checks, checkIdle(&v, opt, c.Archive))
	if c.Archive != nil {
		c.Checks = append(c.Checks, checkOlder(&v, c, c.Archive.Manifest.Version)...)
	}
	c.Ready = precheck.Conclude(c.Checks, opt.Skip)
	return c, nil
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
func noteExcluded(checks []Check, id string, ids []string) {
	for i := range checks {
		if k := &checks[i]; len(ids) > 0 && k.Result == Pass && k.ID == id {
			k.Title = strings.TrimSuffix(k.Title, ".") + ", not counting " + strings.Join(ids, " ") + "."
		}
	}
}

// checkIdle checks that no other run, staged archive or rolling restart blocks an upgrade to rel. opt.Head is set if
// the request is about an archive that has yet to be uploaded, rather than the staged one.
func checkIdle(v *decide.View, opt CheckOptions, rel *archive.Release) Check {
	k := Check{ID: api.CheckIdle, Member: v.Self, Severity: Blocker, Result: Pass, Title: "no other run is in progress", At: v.Now}
	w := v.Waiting()
	if v.Run.Fleet.Halted != "" && v.Run.Status != tracking.Working {
		k.Severity = Warning
		k.Result = Fail
		k.Title = "The fleet is halted: " + w.Message + "."
		k.Fix = Fix{Text: w.Do}
		return k
	}
	if v.Run.Restart.InProgress() {
		k.Result, k.Title = Fail, "A "+situation.RestartName(v.Run.Restart)+" is in progress."
		k.Fix = Fix{Text: "wait until it has ended, or cancel it"}
		return k
	}
	if rel != nil && string(rel.Sums) == v.Run.Archive.Sums && v.Run.Status == tracking.Staged {
		k.Title = "it is already staged"
		return k
	}
	if opt.Head != nil && v.Replaceable() {
		k.Title = "no member is serving, so the upgrade to " + decide.Title(v.Run.Archive) + " is cancelled for this one"
		return k
	}
	if opt.Head != nil && replaces(opt.Replace, &v.Run) {
		k.Title = decide.Title(v.Run.Archive) + " is staged, and will be replaced"
		return k
	}
	if v.Run.Status == tracking.Working || opt.Head != nil && (v.Run.Status == tracking.Staged || v.Run.Status == tracking.Staging) {
		k.Result, k.Title = Fail, describeBlockingRun(&v.Run)
		switch v.Run.Status {
		case tracking.Staged:
			k.Fix = Fix{Text: "start it, or remove it with unstage"}
		case tracking.Staging:
			k.Fix = Fix{Text: "wait until it is staged, or remove it with unstage"}
		default:
			k.Fix = Fix{Text: "wait until it has ended, or cancel it"}
		}
		if v.Run.Wish == tracking.Cancel {
			no := refuseCancelling(&v.Run)
			k.Title = no.Message + "."
			k.Fix.Text = no.Remedy
		}
	}
	return k
}

// describeBlockingRun returns a sentence about r and the operator who began it, for a request that r blocks.
func describeBlockingRun(r *tracking.Run) string {
	switch r.Status {
	case tracking.Staged:
		return decide.Title(r.Archive) + " is already staged" + decide.By(r.By) + "."
	case tracking.Staging:
		return decide.Title(r.Archive) + " is being staged" + decide.By(r.By) + "."
	}
	what := "An upgrade"
	if r.Kind == tracking.KindRollback {
		what = "A rollback"
	}
	return fmt.Sprintf("%s to %s is already running, started%s at %s.", what, decide.Title(r.Archive), decide.By(r.By), r.Started.UTC().Format("15:04 UTC"))
}

// checkOlder returns a warning if version next is older than a running version, or than the fleet's data requires. The
// release counter cannot detect every downgrade, because it covers only releases that an upgrade installed.
func checkOlder(v *decide.View, c CheckReport, next string) []Check {
	runs := ""
	who := ""
	for _, m := range append([]MemberBrief{{ID: v.Self, Version: c.Version}}, c.Members...) {
		order, ok := version.Compare(next, m.Version)
		if newest, _ := version.Compare(m.Version, runs); ok && order < 0 && (runs == "" || newest > 0) {
			runs = m.Version
			who = m.ID
		}
	}
	which := "which is running"
	if order, ok := version.Compare(next, v.Run.Fleet.Oldest); runs == "" && ok && order < 0 {
		runs = v.Run.Fleet.Oldest
		who = v.Self
		which = "which the shared data need"
	}
	if runs == "" {
		return nil
	}
	k := Check{ID: api.CheckOlder, Member: who, Severity: Warning, Skippable: true, Result: Fail, At: v.Now,
		Title: fmt.Sprintf("%s is older than %s, %s.", next, runs, which),
		Why:   "an older binary may not read the data of a newer one",
		Fix:   Fix{Text: "continue only if you intend to downgrade"}}
	return []Check{k}
}
