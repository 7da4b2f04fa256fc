package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/staging"
)

// Check says whether an upgrade would work: it checks every member, and the cluster as a
// whole. It uses the archive of opt, or what is staged. Each member checks its own
// machine. A member with an earlier version does that only when a run begins, before any
// member is changed; the report says so. Callers that ask for the same at the same time
// get the same answer.
func (o *Orchestrator) Check(ctx context.Context, opt CheckOptions) (CheckReport, error) {
	if opt.Here {
		return o.looks.here.share(ctx, opt, func(ctx context.Context) (CheckReport, error) { return o.checkHere(ctx, opt) })
	}
	return o.looks.share(ctx, opt, func(ctx context.Context) (CheckReport, error) { return o.checkAll(ctx, opt) })
}

func (o *Orchestrator) checkAll(ctx context.Context, opt CheckOptions) (CheckReport, error) {
	v, err := o.observe(ctx)
	if err != nil {
		return CheckReport{}, record.Unavailable(err)
	}
	unheard := o.probeUnhealthy(ctx, &v, peer.IsNotReady)
	o.askVersions(ctx, v)
	if err := precheck.ValidateSkip(opt.Skip); err != nil {
		return CheckReport{}, err
	}
	opt.Skip = o.skipped(v, opt)
	if err := v.Forgettable(opt.Forget); err != nil {
		return CheckReport{}, err
	}
	quorum := sparable(v, opt)
	v = v.Without(opt.Forget)
	own := CheckOptions{Here: true, Head: opt.Head, Skip: opt.Skip, Probe: opt.Probe}
	var others []Check
	var left map[string]string
	var certificates []Check
	var all sync.WaitGroup
	all.Go(func() { others, left = o.peers.Check(ctx, v, own, unheard) })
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
	c.Checks = slices.Concat(c.Checks, others, certificates, o.clusterChecks(ctx, v, quorum, unheard, left))
	leftOut(c.Checks, api.CheckOwn, opt.Forget)
	leftOut(c.Checks, api.CheckMembers, union(opt.Forget, givenUp(v)))
	c.Checks = append(c.Checks, o.checkIdle(v, opt, c.Archive))
	if c.Archive != nil {
		c.Checks = append(c.Checks, o.checkOlder(v, c, c.Archive.Manifest.Version)...)
	}
	precheck.Skip(c.Checks, opt.Skip)
	c.Ready = isReadyBy(c.Checks)
	return c, nil
}

// givenUp returns the members that the run does not wait for.
func givenUp(v decide.View) (ids []string) {
	for _, m := range v.Members {
		if !slices.ContainsFunc(v.Participants(), func(p cluster.Member) bool { return p.ID == m.ID }) {
			ids = append(ids, string(m.ID))
		}
	}
	return ids
}

// leftOut adds to the check id, if it passes, that it is not about the members gone.
func leftOut(checks []Check, id string, gone []string) {
	for i := range checks {
		if k := &checks[i]; len(gone) > 0 && k.Result == Pass && k.ID == id {
			k.Title = strings.TrimSuffix(k.Title, ".") + ", not counting " + strings.Join(gone, " ") + "."
		}
	}
}

// isReadyBy reports whether none of checks is in the way of a run.
func isReadyBy(checks []Check) bool {
	return !slices.ContainsFunc(checks, func(k Check) bool { return k.Result == Fail && k.Severity == Blocker })
}

// skipped are the checks that a run of what opt is about would go on without.
func (o *Orchestrator) skipped(v decide.View, opt CheckOptions) []string {
	skip := union(opt.Skip, o.c.SkipChecks)
	if v.Run.Status == tracking.Staged && opt.Head == nil { // what was skipped to stage it is skipped to the end
		skip = union(skip, v.Run.Overrides)
	}
	return skip
}

// checkHere judges this machine alone. Ids to skip may be those of another version.
func (o *Orchestrator) checkHere(ctx context.Context, opt CheckOptions) (CheckReport, error) {
	v, err := o.observe(ctx)
	if err != nil {
		return CheckReport{}, record.Unavailable(err)
	}
	c := CheckReport{
		Product: o.started.Identity.Product, Version: v.Local.Version, Program: o.started.Program.Base(),
		Platform: o.started.Platform(), Members: []MemberBrief{},
	}
	if opt.Rollback != "" {
		return o.checkWayBack(ctx, v, c, opt), nil
	}
	rel, trust, err := o.candidate(ctx, v, opt)
	if err != nil {
		return CheckReport{}, err
	}
	if c.Archive = rel; rel != nil {
		if f := o.trust.ProgramIn(*rel); f.Name != "" { // it may be called otherwise there
			c.Program = path.Base(f.Name)
		}
	}
	skip := o.skipped(v, opt)
	p := o.prereqs(rel, skip)
	p.Staged, p.Ready = rel != nil && opt.Head == nil, o.health.Ready
	if opt.Probe && p.Staged && v.Run.Status == tracking.Staged {
		p.Probe = func(ctx context.Context) error {
			got, err := o.staging.Release(ctx, v.Run)
			if err == nil {
				_, err = o.probe(ctx, got)
			}
			return err
		}
	}
	c.Checks = slices.Concat(trust, o.judge(ctx, p), portChecks(v))
	precheck.Skip(c.Checks, skip)
	c.Ready = isReadyBy(c.Checks)
	return c, nil
}

// candidate is the release that a Check is about, and whether this machine would
// take it.
func (o *Orchestrator) candidate(ctx context.Context, v decide.View, opt CheckOptions) (*archive.Release, []Check, error) {
	k := Check{ID: api.CheckSignature, Member: o.self, Severity: Blocker, Result: Pass, At: v.Now}
	var rel archive.Release
	var err error
	switch {
	case opt.Head != nil:
		rel, err = o.trust.Policy().CheckHead(*opt.Head)
	case v.Run.Status == tracking.None, v.Run.Status == tracking.Finished, v.Run.Kind == tracking.KindRollback:
		return nil, nil, nil
	default:
		var got archive.Verified
		if got, err = o.staging.Release(ctx, v.Run); err == nil {
			rel, err = got.Release(), o.trust.Admit(v.Run, got)
		}
	}
	if err != nil {
		no := staging.RefuseArchive(err)
		if no.Kind == Unavailable || no.Kind == Short {
			return nil, nil, no
		}
		k.ID, k.Reason = archiveCheck(no), no.Reason
		k.Result, k.Title, k.Seen = Fail, "This server does not take the archive.", fmt.Sprintf("%s (%s)", no.Message, no.Reason)
		k.Fix = Fix{Text: no.Remedy, Where: o.self}
		if k.Fix.Text == "" {
			k.Fix.Text = "make the archive again with upgrade pack, and sign it"
		}
		return nil, []Check{k}, nil
	}
	k.Title = "signed by"
	for _, id := range rel.SignedBy {
		k.Title += " " + id
	}
	if rel.Unsigned {
		k.Severity, k.Result = Warning, Fail
		k.Title = "Nobody signed this archive; this server takes it all the same."
		k.Fix = Fix{Text: "sign it, and configure the key in place of AllowUnsigned"}
	}
	return &rel, []Check{k}, nil
}

// archiveCheck is the id of the check that an archive has failed.
func archiveCheck(no *Refusal) string {
	switch {
	case no.Reason == archive.RolledBack:
		return api.CheckCounter
	case no.Reason == archive.Expired, no.Reason == archive.NotYetValid:
		return api.CheckExpiry
	case no.Kind == Untrusted:
		return api.CheckSignature
	}
	return api.CheckContents
}

// checkIdle says whether a run is in the way.
func (o *Orchestrator) checkIdle(v decide.View, opt CheckOptions, rel *archive.Release) Check {
	k := Check{ID: api.CheckIdle, Member: o.self, Severity: Blocker, Result: Pass, Title: "no run is in the way", At: v.Now}
	if rel != nil && string(rel.Sums) == v.Run.Archive.Sums && v.Run.Status == tracking.Staged {
		k.Title = "it is staged already"
		return k
	}
	if opt.Head != nil && replaces(opt.Replace, v.Run) {
		k.Title = decide.Title(v.Run.Archive) + " is staged, and makes room for it"
		return k
	}
	if v.Run.Status == tracking.Working || opt.Head != nil && (v.Run.Status == tracking.Staged || v.Run.Status == tracking.Staging) {
		k.Result, k.Title = Fail, underWay(v.Run)
		switch v.Run.Status {
		case tracking.Staged:
			k.Fix = Fix{Text: "start it, or remove it with unstage"}
		case tracking.Staging:
			k.Fix = Fix{Text: "wait until it is staged, or remove it with unstage"}
		default:
			k.Fix = Fix{Text: "wait until it has ended, or cancel it with unstage"}
		}
		if v.Run.Wish == tracking.Cancel {
			no := cancelling(v.Run)
			k.Title, k.Fix.Text = no.Message+".", no.Remedy
		}
	}
	return k
}

// underWay says of a run that is in the way what it is, and whose.
func underWay(r tracking.Run) string {
	switch r.Status {
	case tracking.Staged:
		return decide.Title(r.Archive) + " is staged already" + decide.By(r.By) + "."
	case tracking.Staging:
		return decide.Title(r.Archive) + " is being staged" + decide.By(r.By) + "."
	}
	what := "An upgrade"
	if r.Kind == tracking.KindRollback {
		what = "A rollback"
	}
	return fmt.Sprintf("%s to %s is already running, started%s at %s.", what, decide.Title(r.Archive), decide.By(r.By), r.Started.UTC().Format("15:04 UTC"))
}

// checkOlder says that a release is older than what runs. The counter tells only of what
// was installed by an upgrade.
func (o *Orchestrator) checkOlder(v decide.View, c CheckReport, next string) []Check {
	runs, who := "", ""
	for _, m := range append([]MemberBrief{{ID: o.self, Version: c.Version}}, c.Members...) {
		order, ok := version.Compare(next, m.Version)
		if newest, _ := version.Compare(m.Version, runs); ok && order < 0 && (runs == "" || newest > 0) {
			runs, who = m.Version, m.ID
		}
	}
	if runs == "" {
		return nil
	}
	k := Check{ID: api.CheckOlder, Member: who, Severity: Warning, Skippable: true, Result: Fail, At: v.Now,
		Title: fmt.Sprintf("%s is older than %s, which runs.", next, runs),
		Why:   "an older program may not read the data of a newer one",
		Fix:   Fix{Text: "go on only if you mean to go back"}}
	return []Check{k}
}

// clusterChecks judge what stands in the way in the cluster as a whole, as far as
// it can be seen from here. Alone there is nothing to judge. They have no Member:
// they are the same from any.
func (o *Orchestrator) clusterChecks(ctx context.Context, v decide.View, quorum []Check, unheard []string, left map[string]string) []Check {
	if v.Alone() {
		return nil
	}
	checks := []Check{v.MembersHealthy(), v.LeaderKnown()}
	checks = append(checks, quorum...)
	checks = append(checks, o.leaderCanHandOver(ctx, v), ownChecks(v, left))
	if k := &checks[0]; k.Result == Fail && len(unheard) > 0 {
		k.Seen, k.Fix.Text = peer.DescribeUnseen(unheard)
		k.Title = "Not all members are in touch."
	} else if k.Result == Fail {
		var why []string
		for _, m := range v.Members {
			if text := o.peers.WhySilent(m); text != "" {
				why = append(why, string(m.ID)+": "+text)
			}
		}
		k.Seen = cmp.Or(strings.Join(why, "; "), k.Seen)
	}
	for i := range checks {
		checks[i].At = v.Now
	}
	return checks
}

// sparable judges whether the cluster can do without each of its members in turn. Those that
// are given up do not count as up.
func sparable(v decide.View, opt CheckOptions) []Check {
	checks := v.Sparable(opt.AllowOutage)
	k := &checks[0]
	if k.Result != Pass {
		return checks
	}
	if slices.ContainsFunc(v.Without(opt.Forget).Members, func(m cluster.Member) bool { return !m.Healthy }) {
		k.Title = strings.TrimSuffix(k.Title, ".") + ", once the others answer."
	}
	if len(opt.Forget) == 0 {
		return checks
	}
	up := v
	up.Members = slices.Clone(v.Members)
	for i, m := range up.Members { // who else is down is another check
		up.Members[i].Healthy = !slices.Contains(opt.Forget, string(m.ID))
	}
	var no *Refusal
	if errors.As(up.Startable(decide.Launch{Forget: opt.Forget}), &no) {
		k.Title = "Without " + strings.Join(opt.Forget, " ") + " " + no.Message
		if opt.AllowOutage {
			k.Title += "; that outage is allowed."
		} else {
			k.Result, k.Title, k.Fix.Text = Fail, k.Title+".", no.Remedy
		}
	}
	return checks
}

func (o *Orchestrator) leaderCanHandOver(ctx context.Context, v decide.View) Check {
	k := Check{ID: api.CheckHandOver, Severity: Warning, Skippable: true, Result: Pass, Title: "Leadership can be handed over.",
		Why: "the leader hands over before it restarts, so that nobody has to wait for an election"}
	switch err := o.canHandOver(ctx, v); {
	case err == nil:
	case errors.Is(err, errors.ErrUnsupported):
		k.Result, k.Title = Fail, "Leadership cannot be handed over here: who leads restarts while it leads, last."
		k.Seen = err.Error()
		k.Fix = Fix{Text: "expect that nobody can write from its exit until another member leads, or it is back"}
	default:
		k.Result, k.Title, k.Seen = NotRun, "Whether leadership can be handed over could not be told.", err.Error()
	}
	return k
}

// canHandOver asks whether leadership can be let go of: to hand it to oneself
// changes nothing.
func (o *Orchestrator) canHandOver(ctx context.Context, v decide.View) error {
	if v.Unvoted() {
		return fmt.Errorf("there is no other voter: %w", errors.ErrUnsupported)
	}
	ask, cancel := context.WithTimeoutCause(ctx, 2*time.Second, errors.New("no answer in time"))
	defer cancel()
	return o.c.Cluster.TransferLeadership(ask, cluster.MemberID(o.self))
}

// ownChecks says who has judged its own machine; left says why one has not.
func ownChecks(v decide.View, left map[string]string) Check {
	k := Check{ID: api.CheckOwn, Severity: Blocker, Result: Pass, Title: "Every member has checked its own machine.",
		Why: "what is wrong with one machine shows on that machine alone"}
	var ids, why []string
	for _, m := range v.Members {
		if text := left[string(m.ID)]; text != "" {
			ids, why = append(ids, string(m.ID)), append(why, string(m.ID)+" "+text)
		}
	}
	if len(ids) == 1 {
		k.Title = ids[0] + " runs its checks when the upgrade starts, before any member is changed."
	} else if len(ids) > 1 {
		k.Title = strings.Join(ids, " ") + " run their checks when the upgrade starts, before any member is changed."
	}
	if len(ids) > 0 {
		k.Result, k.Seen = NotRun, strings.Join(why, "; ")
	}
	return k
}
