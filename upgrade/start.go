package upgrade

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/sched"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/program"
	"github.com/leaderlast/leaderlast/upgrade/internal/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/swap"
)

// Start begins the run of what is staged, and returns its ID. The run then works in the
// background.
//
// Before that Start checks this member, and starts the new program once to ask for its
// version. If a check fails, or another member does not answer, the error is a *Refusal,
// and nothing is changed. The other members check themselves before the first one is
// changed; if one of them finds something wrong, the run fails.
//
// If the run already works or has finished, Start returns its ID again: a reply may have
// been lost. Members that are gone for good can be given up by name, also while the run
// works.
func (o *Orchestrator) Start(ctx context.Context, opt StartOptions) (string, error) {
	return o.launch(ctx, decide.Launch{StartOptions: opt, Forget: opt.Forget}, func(v decide.View) (done bool, err error) {
		back := v.Run.Kind == tracking.KindRollback
		switch v.Run.Status {
		case tracking.Working:
			if back {
				return false, &Refusal{Kind: Conflict, Reason: "RunInProgress", Message: fmt.Sprintf("run %s is rolling back to %s", v.Run.ID, v.Run.Archive.Version),
					Remedy: "wait until it has ended, or cancel it with unstage"}
			}
			if len(opt.Forget) > 0 {
				return true, o.exclude(ctx, v, RetryOptions{By: opt.By, Forget: opt.Forget, AllowOutage: opt.AllowOutage})
			}
			return true, nil
		case tracking.Finished:
			if !back {
				return true, nil
			}
			return false, nothingStaged("stage an archive first")
		case tracking.None:
			return false, nothingStaged("stage an archive first")
		case tracking.Staging:
			return false, &Refusal{Kind: Conflict, Reason: "StillStaging", Message: "the archive is still being staged", Remedy: "wait until the status is staged"}
		case tracking.Failed:
			return false, &Refusal{Kind: Conflict, Reason: "RunFailed", Message: fmt.Sprintf("run %s has %s", v.Run.ID, v.Run.FinalState),
				Remedy: "mend the cause, then retry; or unstage and stage again"}
		}
		return false, nil
	})
}

// Retry goes on after a run that failed, and returns the ID of a new run. That has the
// same archive, or is the same rollback. Members that already run the target are passed
// over; all others are checked again first. It is refused like Start. If that run already
// works or has finished, Retry returns its ID again.
//
// With Forget it can also be called while a run works: the run then does not wait for
// these members any more. If one of them has died in its turn, the run ends. Call Retry
// again then, without that member.
func (o *Orchestrator) Retry(ctx context.Context, opt RetryOptions) (string, error) {
	l := decide.Launch{StartOptions: StartOptions{By: opt.By, Skip: opt.Skip, AllowOutage: opt.AllowOutage}, Forget: opt.Forget, Again: true}
	return o.launch(ctx, l, func(v decide.View) (done bool, err error) {
		switch {
		case v.Run.Status == tracking.Working && len(opt.Forget) > 0:
			return true, o.exclude(ctx, v, opt)
		case v.Run.RetryOf != "" && (v.Run.Status == tracking.Working || v.Run.Status == tracking.Finished):
			return true, nil
		case v.Run.Status == tracking.None:
			return false, nothingStaged("stage an archive first")
		case v.Run.Status != tracking.Failed:
			return false, &Refusal{Kind: Conflict, Reason: "NotFailed", Message: fmt.Sprintf("run %s is %s; only one that has failed can be tried again", v.Run.ID, v.Run.Status),
				Remedy: "look at its status"}
		}
		return false, nil
	})
}

// plan is what a run of rel would freeze now.
func (o *Orchestrator) plan(v decide.View, rel archive.Release) tracking.Plan {
	p := tracking.Plan{Run: v.Run.ID, Rules: tracking.Rules{
		MaxUnavailable: 1, MemberTimeout: o.c.MemberTimeout, RestartLease: o.c.RestartLease, MinHealthy: o.c.MinHealthy,
	}}
	h := sha256.New()
	json.NewEncoder(h).Encode(rel.Sums)
	json.NewEncoder(h).Encode(p.Rules)
	for _, m := range v.Members {
		p.Members = append(p.Members, string(m.ID))
		program := v.Reports[string(m.ID)].Program
		if string(m.ID) == o.self {
			program = v.Local.Program
		}
		json.NewEncoder(h).Encode([]any{m.ID, m.Voter, program})
	}
	p.ID = hex.EncodeToString(h.Sum(nil))[:8]
	return p
}

// Legacy stages an archive and starts it, as one request. It is for a single server.
func (o *Orchestrator) Legacy(ctx context.Context, body io.Reader, opt StageOptions) (Staged, error) {
	members, err := o.c.Cluster.Members(ctx)
	if err != nil {
		return Staged{}, record.Unavailable(err)
	}
	if err := notClustered(members); err != nil {
		return Staged{}, err
	}
	st, err := o.Stage(ctx, body, opt)
	if err != nil {
		return st, err
	}
	if _, err := o.Start(ctx, StartOptions{By: opt.By, Skip: opt.Skip}); err != nil {
		// One request, one outcome: what it staged goes with it.
		if !st.Already {
			if e := o.Unstage(context.WithoutCancel(ctx), UnstageOptions{By: opt.By}); e != nil {
				o.c.Logger.Warn("remove what could not be started", "error", e)
			}
		}
		return Staged{}, err
	}
	return st, nil
}

func notClustered(members []cluster.Member) error {
	if len(members) == 1 {
		return nil
	}
	return &Refusal{Kind: Unsupported, Reason: "LegacyInCluster",
		Message: fmt.Sprintf("this server belongs to a cluster of %d; the single-step upgrade is for a server that is alone", len(members)),
		Remedy:  "stage the archive (POST …/stage) and start it (POST …/run): the members then go one by one"}
}

// Installed reports whether this member already runs what is staged.
func (o *Orchestrator) Installed(ctx context.Context) (bool, error) {
	v, err := o.observe(ctx)
	if err != nil {
		return false, record.Unavailable(err)
	}
	switch v.Run.Status {
	case tracking.None, tracking.Staging:
		return false, nothingStaged("stage an archive first")
	case tracking.Finished:
		return true, nil
	}
	if v.Run.Kind == tracking.KindRollback {
		return v.Finished(o.self), nil
	}
	rel, err := o.staging.Release(ctx, v.Run)
	if err != nil {
		return false, err
	}
	return string(o.target(rel)) == v.Local.Program, nil
}

// target is the digest of the program that this machine must run of rel.
func (o *Orchestrator) target(rel archive.Verified) archive.Digest {
	if rel.IsZero() {
		return ""
	}
	return o.trust.ProgramIn(rel.Release()).Digest
}

// prerequisites judges this machine; rel may be zero. With start, the new
// program is started once as a probe; told is the version that it tells then, if rel
// does not say one.
func (o *Orchestrator) prerequisites(ctx context.Context, rel archive.Verified, skip []string, start bool) (checks []Check, target archive.Digest, told string) {
	p := o.prereqs(nil, skip)
	target = o.target(rel)
	says := make(chan string, 1)
	if !rel.IsZero() {
		r := rel.Release()
		p.Release, p.Staged = &r, true
		p.Earlier = func() bool { return hasEarlierLibrary(ctx, rel, o.trust.ProgramIn(r).Name) }
		if start && target != "" {
			p.Probe = func(ctx context.Context) error {
				version, err := o.probe(ctx, rel)
				says <- version
				return err
			}
		}
	}
	if start {
		p.Ready = o.health.Ready
	}
	checks = o.judge(ctx, p)
	select {
	case told = <-says:
	default:
	}
	if !rel.IsZero() && rel.Release().Manifest.Version != "" {
		told = ""
	}
	return checks, target, told
}

// judge runs the prerequisites while nothing is prepared: both use one path, the
// one that capabilities may be given to.
func (o *Orchestrator) judge(ctx context.Context, p precheck.Machine) []Check {
	defer o.binaries.Reserve()()
	return p.Run(ctx)
}

// prereqs is how the prerequisites of this machine are judged.
func (o *Orchestrator) prereqs(rel *archive.Release, skip []string) precheck.Machine {
	p := o.c.machine(o.started, o.own != nil)
	p.Release, p.Skip, p.Watched = rel, union(skip, p.Skip), o.watches
	if o.data != nil {
		p.Data = o.data.files.Needs
	}
	j := o.journal()
	p.Journal, p.Failed = j.Broken, j.Failed
	p.Lock = o.binaries.HeldLock()
	return p
}

// probe starts the program of rel once, from a file of its own beside the
// running one: the store may lie where nothing can be executed. It returns the version
// that the program tells.
func (o *Orchestrator) probe(ctx context.Context, rel archive.Verified) (version string, err error) {
	r := rel.Release()
	file := o.trust.ProgramIn(r)
	src, _, err := rel.Open(ctx, file.Name)
	if err != nil {
		return "", err
	}
	defer src.Close()
	path := program.ProbePath(o.started.Program)
	if err := program.RemoveOwn(path); err != nil {
		return "", err
	}
	dst, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o700)
	if err != nil {
		return "", err
	}
	defer os.Remove(path)
	_, err = io.Copy(dst, sched.Yielding(src))
	if err := errors.Join(err, dst.Close()); err != nil {
		return "", err
	}
	swap.AwaitForks()
	a, err := guard.AskAsServer(ctx, o.started.Start, path, o.c.ProbeTimeout)
	if err != nil {
		return "", err
	}
	if err := guard.Fits(a, o.started.Identity.Product, r.Manifest.Version, file.Platform.Variant); err != nil {
		return a.Version, &precheck.OtherProgram{Err: err, Says: a, Product: o.started.Identity.Product, Version: r.Manifest.Version}
	}
	return a.Version, nil
}

// runID returns a name for a run that people can say: eight digits and letters
// without those that look alike.
func runID() string {
	const letters = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
	b := make([]byte, 8)
	rand.Read(b)
	for i := range b {
		b[i] = letters[int(b[i])%len(letters)]
	}
	return string(b)
}

// launch begins a run; may looks at the state first, and is done if the run that
// is wanted exists.
func (o *Orchestrator) launch(ctx context.Context, l decide.Launch, may func(decide.View) (done bool, err error)) (string, error) {
	select {
	case o.starts <- struct{}{}:
		defer func() { <-o.starts }()
	case <-ctx.Done():
		return "", record.Unavailable(context.Cause(ctx))
	}
	if err := precheck.ValidateSkip(l.Skip); err != nil {
		return "", err
	}
	l.Skip = union(l.Skip, o.c.SkipChecks)
	if err := o.life.AwaitRunning(); err != nil {
		return "", err
	}
	var id, begun string       // of the run on record if that is the answer; of the new run
	var nudge []cluster.Member // who must be told of the new run
	patience := time.Now().Add(peer.UnseenFor)
	err := o.update(ctx, func(v decide.View) (*tracking.Run, error) {
		id, begun, nudge = "", "", nil
		if v.Run.Wish == tracking.Cancel || v.Run.GoesBack() {
			no := cancelling(v.Run)
			if !l.Back && !v.Run.GoesBack() {
				no.Remedy = "wait until it is gone, and then stage an archive again"
			}
			return nil, no
		}
		back := l.Back || l.Again && v.Run.Kind == tracking.KindRollback
		var unsure error
		if back {
			unsure = unconfirmed(v, o.askVersions(ctx, v), l.Forget)
		}
		if done, err := may(v); done || err != nil {
			id = v.Run.ID
			return nil, err
		}
		if unsure != nil {
			return nil, unsure
		}
		unheard := o.probeUnhealthy(ctx, &v, peer.IsNotReady)
		if v.Run.Status == tracking.Staged && !back { // what was decided for the upload holds for the run
			l.Forget = union(l.Forget, slices.DeleteFunc(slices.Clone(v.Run.Forgotten), v.Healthy))
		}
		if err := v.Startable(l); err != nil {
			var no *Refusal
			if len(unheard) == 0 || !errors.As(err, &no) || no.Reason != "MemberUnhealthy" {
				return nil, err
			}
			if time.Now().Before(patience) && wait.For(ctx, peer.UnseenFor/24) == nil {
				return nil, record.ErrRetry
			}
			no.Message, no.Remedy = peer.DescribeUnseen(unheard)
			return nil, no
		}
		if v.Run.Status == tracking.Staged && !back {
			l.Skip = union(l.Skip, v.Run.Overrides)
		}
		r, err := o.begin(ctx, v, &l)
		if err != nil {
			return nil, err
		}
		if v.Run.Status == tracking.None {
			nudge = v.Without(slices.DeleteFunc(slices.Clone(l.Forget), v.Healthy)).Members
		}
		begun = r.ID
		return &r, nil
	})
	if err != nil || begun == "" {
		return id, err
	}
	o.peers.Nudge(ctx, nudge)
	return begun, nil
}

// newRun is the run that is to begin, and the release that it is about; a
// rollback has none.
func (o *Orchestrator) newRun(ctx context.Context, v decide.View, l decide.Launch) (r tracking.Run, rel archive.Verified, err error) {
	old := v.Run
	again := l.Again || l.Back && v.ResumesRollback()
	switch {
	case again:
		r = tracking.Run{
			RetryOf: old.ID, Origin: old.Chain(), RollbackOf: old.RollbackOf, Kind: old.Kind, Archive: old.Archive, Staged: old.Staged,
			From: old.From,
		}
	case l.Back:
		r = o.undone(v)
	default:
		r = v.Draft()
	}
	if r.Kind == tracking.KindRollback && old.Status == tracking.None {
		err = o.peers.RequireAnswer(ctx, v.Without(l.Forget), 0) // nothing was written since they did so last
	}
	if r.ID == "" {
		r.ID, r.Takeover, r.Leader, r.Boot, r.Rev, r.Extra = runID(), old.Takeover, old.Leader, old.Boot, old.Rev, old.Extra
		r.Ran = old.Ran
	}
	if err == nil && r.Kind != tracking.KindRollback {
		if rel, err = o.staging.Release(ctx, v.Run); err == nil {
			err = o.trust.Admit(old, rel)
		}
		r.From = v.UpgradeFrom(r.Archive.Version)
	}
	return r, rel, err
}

// runChecks looks at this machine for the run r that is to begin.
func (o *Orchestrator) runChecks(ctx context.Context, v decide.View, r tracking.Run, rel archive.Verified, l decide.Launch) (tracking.Checked, error) {
	if r.Kind == tracking.KindRollback {
		return o.checkRollback(ctx, v, r, l)
	}
	checks, target, told := o.prerequisites(ctx, rel, l.Skip, true)
	members := v.Without(l.Forget).Members
	checks = append(checks, o.peers.CheckReady(ctx, members, l.Skip)...)
	certificates := o.peers.CheckCertificates(ctx, members, o.c.MemberTimeout*time.Duration(len(v.Members)))
	precheck.Skip(certificates, l.Skip)
	checks = append(checks, certificates...)
	return tracking.Checked{Run: r.ID, Target: string(target), Version: told}, precheck.Refuse(checks)
}

// union is a and what b has beside that.
func union(a, b []string) []string {
	a = slices.Clone(a)
	for _, s := range b {
		if !slices.Contains(a, s) {
			a = append(a, s)
		}
	}
	return a
}

// begin plans and checks the run that l asks for, and returns it in the state in which it works.
// All options are in that one value: of two operators at the same moment one wins, with all that
// it asked for.
func (o *Orchestrator) begin(ctx context.Context, v decide.View, l *decide.Launch) (tracking.Run, error) {
	r, rel, err := o.newRun(ctx, v, *l)
	if err != nil {
		return r, err
	}
	plan := o.plan(v, rel.Release())
	if l.Plan != "" && l.Plan != plan.ID {
		return r, &Refusal{Kind: NotReady, Reason: "PlanChanged",
			Message: fmt.Sprintf("plan %s is no longer what would be done; it is %s now", l.Plan, plan.ID),
			Remedy:  "look at the plan again and start that one"}
	}
	l.RestoreData = l.RestoreData || l.Again && v.Run.Rules.RestoreData
	l.Decide(&plan)
	r.Rules = plan.Rules
	if l.PauseAfter > 0 {
		if err := o.peers.RequirePauseAfter(ctx, v.Without(l.Forget)); err != nil {
			return r, err
		}
	}
	checked, err := o.runChecks(ctx, v, r, rel, *l)
	if err != nil {
		// The checks may have failed because the archive was removed meanwhile.
		if now, e := o.Record(ctx); e == nil && (now.ID != v.Run.ID || now.Status != v.Run.Status) {
			return r, record.ErrRetry
		}
		return r, err
	}
	o.remember(func(m *memory) { m.checked = map[string]tracking.Checked{checked.Run: checked} })
	r.Status, r.Started, r.By, r.Overrides = tracking.Working, v.Now, l.By, l.Skip
	r.Plan, r.Forgotten = plan.ID, plan.Forgotten
	r.Archive.Version = cmp.Or(r.Archive.Version, checked.Version)
	r.Add(v.Now, "", "run.started", decide.Begun(r))
	for _, text := range v.Staying(r) {
		r.Add(v.Now, "", "run.note", text)
	}
	return r, nil
}
