package upgrade

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// launch starts the run that l describes and returns its ID. It implements Start, Retry and Rollback.
//
// Each attempt first calls admit with the current state. admit returns an error to refuse the request, or done if the
// recorded run already is the requested one; launch then returns that run's ID.
func (o *Orchestrator) launch(ctx context.Context, l decide.Launch, admit func(decide.View) (done bool, err error)) (string, error) {
	select {
	case o.starting <- struct{}{}:
		defer func() { <-o.starting }()
	case <-ctx.Done():
		return "", record.Unavailable(context.Cause(ctx))
	}
	if err := cmp.Or(precheck.ValidateSkip(l.Skip), rollout.Validate(l.Rollout)); err != nil {
		return "", err
	}
	l.Skip = decide.Union(l.Skip, o.c.SkipChecks)
	if err := o.life.AwaitRunning(); err != nil {
		return "", err
	}
	var id, begun string       // the existing run, if admit reports done; the new run
	var nudge []cluster.Member // members that may not be watching the record
	deadline := time.Now().Add(peer.UnseenFor)
	err := o.update(ctx, func(v decide.View) (*tracking.Run, error) {
		l := l // each attempt starts from the request, since a drain may end in between
		id = ""
		begun = ""
		nudge = nil
		v.NamedTarget = l.To
		if v.Run.Wish == tracking.Cancel || v.Run.GoesBack() {
			no := refuseCancelling(&v.Run)
			if !l.Rollback && !v.Run.GoesBack() {
				no.Remedy = "wait until it is removed, and then stage an archive again"
			}
			return nil, no
		}
		back := l.Rollback || l.Retry && v.Run.Kind == tracking.KindRollback
		var versionErr error
		var answers map[string]PeerReport
		if back {
			answers = o.askVersions(ctx, &v)
			versionErr = requireVersions(&v, answers, l.Forget)
		}
		if done, err := admit(v); done || err != nil {
			id = v.Run.ID
			return nil, err
		}
		if back && v.Run.Restart.InProgress() && v.Holder() == "" {
			err := o.rolling.Preempt(ctx, l.By)
			deadline = time.Now().Add(peer.UnseenFor)
			return nil, err
		}
		if err := v.Restarting(); err != nil && !back {
			return nil, err
		}
		if versionErr != nil {
			return nil, versionErr
		}

		unseen := o.probeUnhealthy(ctx, &v, peer.IsNotReady)
		if back && len(unseen) > 0 {
			o.progress.CountStalled(ctx, &v, unseen)
		}
		v, l, blocked := v.LeaveOutHolder(l)
		if blocked != nil {
			return nil, cmp.Or(o.rolling.MakeWay(ctx, l.By), blocked)
		}

		if v.Run.Status == tracking.Staged && !back { // members excluded at the upload stay excluded
			l.Forget = decide.Union(l.Forget, slices.DeleteFunc(slices.Clone(v.Run.Forgotten), v.Healthy))
		}
		if err := v.Startable(l); err != nil {
			var no *Refusal
			if len(unseen) == 0 || !errors.As(err, &no) || no.Reason != reasons.MemberUnhealthy {
				return nil, err
			}
			if time.Now().Before(deadline) && wait.For(ctx, peer.UnseenFor/24) == nil {
				return nil, record.ErrRetry
			}
			no.Message, no.Remedy = peer.DescribeUnseen(&v, unseen)
			return nil, no
		}
		if v.Run.Status == tracking.Staged && !back {
			l.Skip = decide.Union(l.Skip, v.Run.Overrides)
		}
		r, err := o.begin(ctx, &v, &l)
		if err != nil {
			return nil, err
		}
		if back {
			v.NoteTrouble(&r, o.alarms(&v, answers))
		}
		if v.Run.Status == tracking.None || !v.Fleet { // a member that has stalled notices no change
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

// begin plans and checks the run that l requests, and returns it in the Working state for the caller to write. That one
// value holds all options, so the options of two concurrent requests are never mixed.
func (o *Orchestrator) begin(ctx context.Context, v *decide.View, l *decide.Launch) (tracking.Run, error) {
	r, rel, err := o.newRun(ctx, v, *l)
	if err != nil {
		return r, err
	}
	defaults := o.c.Rollout
	if r.RetryOf != "" {
		defaults = v.Run.Rules.Rollout
	}
	defaults.FetchByWave = v.FetchesByWave() && r.Kind != tracking.KindRollback
	if defaults.FetchByWave {
		r.Fetch = tracking.Fetch{Of: r.ID, Takeover: v.Run.Fetch.Takeover}
	}
	plan := o.plan(v, rel.Release(), rollout.Resolve(l.Rollout, defaults))
	if l.Plan != "" && l.Plan != plan.ID {
		return r, &Refusal{Kind: NotReady, Reason: reasons.PlanChanged,
			Message: fmt.Sprintf("plan %s is out of date; the current plan is %s", l.Plan, plan.ID),
			Remedy:  "review the current plan and start that one"}
	}
	if err := v.WithinMaxDown(plan.Rules.Rollout, l.By); err != nil {
		return r, err
	}
	l.RestoreData = l.RestoreData || l.Retry && v.Run.Rules.RestoreData
	switch {
	case r.Kind == tracking.KindRollback:
	case l.Retry:
		l.BakeTime = v.Run.Rules.BakeTime
	default:
		l.BakeTime = cmp.Or(l.BakeTime, o.c.BakeTime)
	}
	l.ApplyTo(&plan)
	r.Rules = plan.Rules
	if l.PauseAfter > 0 {
		if err := o.peers.RequirePauseAfter(ctx, v.Without(l.Forget)); err != nil {
			return r, err
		}
	}
	checked, err := o.runChecks(ctx, v, &r, rel, *l)
	if err != nil {
		// The checks may have failed because the archive was removed meanwhile.
		if now, e := o.Record(ctx); e == nil && (now.ID != v.Run.ID || now.Status != v.Run.Status) {
			return r, record.ErrRetry
		}
		if r.Kind != tracking.KindRollback {
			o.events.Refused(ctx, &v.Run, err)
		}
		return r, err
	}
	if err := v.Plannable(checked); err != nil {
		return r, err
	}
	o.checker.SetResult(checked)
	note := l.Note
	if staged := r.Note(); r.By == l.By && staged.LocalUser == note.LocalUser {
		note.Reason = cmp.Or(note.Reason, staged.Reason)
	}
	r.SetNote(tracking.RunNote{Of: r.ID, By: l.By, Note: note})
	r.Status = tracking.Working
	r.Started = v.Now
	r.By = l.By
	r.Overrides = l.Skip
	r.Plan, r.Forgotten, r.Restart, r.Superseded = plan.ID, plan.Forgotten, v.Reservation(), ""
	if r.Archive.Version == "" || version.Same(r.Archive.Version, checked.Version) {
		r.Archive.Version = checked.Version
	}
	r.Add(v.Now, "", "run.started", decide.StartLine(&r))
	for _, text := range v.Staying(&r) {
		r.Add(v.Now, "", "run.note", text)
	}
	return r, nil
}

// newRun returns the initial value of the upgrade, retry or rollback that l requests, and the verified release to
// install. A rollback has no release. A retry, or a rollback that continues a failed one, copies the target and origin
// of the failed run.
func (o *Orchestrator) newRun(ctx context.Context, v *decide.View, l decide.Launch) (r tracking.Run, rel archive.Verified, err error) {
	old := v.Run
	again := l.Retry || l.Rollback && v.ResumesRollback() && v.RollbackPlan().To == old.Archive.Version
	switch {
	case again:
		r = tracking.Run{
			RetryOf: old.ID, Origin: old.Chain(), RollbackOf: old.RollbackOf, Kind: old.Kind, Archive: old.Archive, Staged: old.Staged,
			From: old.From,
		}
	case l.Rollback:
		r = o.newRollbackRun(v)
	default:
		r = v.Draft()
	}
	if r.Kind == tracking.KindRollback && old.Status == tracking.None {
		err = o.peers.RequireAnswer(ctx, v.Without(l.Forget), 0) // as for an upload: see package record
	}
	if r.ID == "" {
		r.ID = runID()
		r.Takeover = old.Takeover
		r.Leader = old.Leader
		r.Boot = old.Boot
		r.Rev = old.Rev
		r.Extra = old.Extra
		r.Ran, r.Rejected, r.Fleet = old.Ran, v.Rejected(), old.Fleet
	}
	if err == nil && r.Kind != tracking.KindRollback {
		if rel, err = o.staging.Release(ctx, &v.Run); err == nil {
			err = o.trust.Admit(&old, rel)
		}
		r.From = v.UpgradeFrom(r.Archive.Version)
		if !again {
			r.Ran = v.RanAtStart()
			o.noteLastGood(ctx, *v, &r)
		}
	}
	return r, rel, err
}

// runChecks tests the prerequisites of the new run r, and returns this member's result. It returns a refusal if a
// blocking check fails here or on another member.
func (o *Orchestrator) runChecks(ctx context.Context, v *decide.View, r *tracking.Run, rel archive.Verified,
	l decide.Launch) (tracking.Checked, error) {
	if r.Kind == tracking.KindRollback {
		return o.checkRollback(ctx, *v, *r, l)
	}
	result, checks := o.checker.ForRun(ctx, v, r.ID, rel, l.Skip)
	// If the run tolerates this member's failure, leave it for the run to find again. A binary that does not start is
	// always refused now.
	starts := !slices.ContainsFunc(checks, func(k Check) bool { return k.ID == precheck.Starts && k.Result == Fail })
	excused := v.ExcuseMembers(slices.Clone(checks), r.Rules.Rollout)
	if starts && precheck.Refuse(checks) != nil && precheck.Refuse(excused) == nil {
		return tracking.Checked{Version: result.Version}, nil
	}
	members := v.Without(l.Forget).Members
	checks = append(checks, o.peers.CheckReady(ctx, members, l.Skip)...)
	certificates := o.peers.CheckCertificates(ctx, members, o.c.MemberTimeout*time.Duration(len(v.Members)))
	precheck.Skip(certificates, l.Skip)
	checks = append(checks, certificates...)
	return result, precheck.Refuse(checks)
}

// runID returns a new random ID for a run or a rolling restart.
func runID() string {
	var random [8]byte
	rand.Read(random[:])
	return decide.RunID(random)
}

// noteLastGood keeps the last good release if the upgrade r replaces one under an alarm. The members are asked, because
// the record lacks the alarms of a bake time.
func (o *Orchestrator) noteLastGood(ctx context.Context, v decide.View, r *tracking.Run) {
	if len(r.Ran) < 2 {
		return
	}
	v.Reports = maps.Clone(v.Reports) // the answers must not change the plan
	decide.KeepLastGood(r, o.alarms(&v, o.askVersions(ctx, &v)))
}
