package upgrade

import (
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

// An admitFunc decides whether a request may start a run in the state v. It returns an error to refuse the request, or
// done if the recorded run already is the requested one.
type admitFunc func(v decide.View) (done bool, err error)

// launch starts the requested run and returns its ID. It implements Start, Retry and Rollback. Each attempt first calls
// admit with the current state. If admit reports done, no run starts, and launch returns the ID of the recorded run.
func (o *Orchestrator) launch(ctx context.Context, request decide.Launch, admit admitFunc) (string, error) {
	// This member starts one run at a time.
	select {
	case o.starting <- struct{}{}:
		defer func() { <-o.starting }()
	case <-ctx.Done():
		return "", record.Unavailable(context.Cause(ctx))
	}

	if err := validateOptions(request.Skip, request.Rollout); err != nil {
		return "", err
	}
	request.Skip = decide.Union(request.Skip, o.c.SkipChecks)
	if err := o.life.AwaitRunning(); err != nil {
		return "", err
	}

	launcher := &launcher{o: o, admit: admit, unseenDeadline: time.Now().Add(peer.UnseenFor)}
	err := o.update(ctx, func(v decide.View) (*tracking.Run, error) {
		// Each attempt gets a fresh copy of the request, since a drain may end in between.
		return launcher.attempt(ctx, v, request)
	})
	if err != nil || launcher.result.newID == "" { // no run has started: the request has failed, or is a repetition
		return launcher.result.existingID, err
	}

	o.peers.Nudge(ctx, launcher.result.nudge)
	return launcher.result.newID, nil
}

// validateOptions refuses a request that skips an unknown check, or has invalid settings for waves.
func validateOptions(skip []string, waves tracking.Rollout) error {
	if err := precheck.ValidateSkip(skip); err != nil {
		return err
	}
	return rollout.Validate(waves)
}

// A launcher holds the state of one call of launch, which may take several attempts.
type launcher struct {
	o     *Orchestrator
	admit admitFunc

	// unseenDeadline ends the wait for the membership to notice members that have just returned.
	unseenDeadline time.Time

	result launchResult // of the last attempt
}

type launchResult struct {
	existingID string           // the recorded run, if admit has reported done or refused
	newID      string           // the run to write
	nudge      []cluster.Member // members that may not be watching the record
}

// attempt returns the run with which request begins in the state v, or nil if there is nothing to write.
func (l *launcher) attempt(ctx context.Context, v decide.View, request decide.Launch) (*tracking.Run, error) {
	l.result = launchResult{}
	v.NamedTarget = request.To

	// Nothing starts while the recorded run is being cancelled, or has a rollback queued.
	if v.Run.Wish == tracking.Cancel || v.Run.GoesBack() {
		refusal := refuseCancelling(&v.Run)
		if !request.Rollback && !v.Run.GoesBack() {
			refusal.Remedy = "wait until it is removed, and then stage an archive again"
		}
		return nil, refusal
	}

	retriesRollback := request.Retry && v.Run.Kind == tracking.KindRollback
	if request.Rollback || retriesRollback {
		return l.attemptRollback(ctx, v, request)
	}
	return l.attemptUpgrade(ctx, v, request)
}

// attemptUpgrade returns the run that starts or retries an upgrade in the state v, or nil if there is nothing to write.
func (l *launcher) attemptUpgrade(ctx context.Context, v decide.View, request decide.Launch) (*tracking.Run, error) {
	if done, err := l.admit(v); done || err != nil {
		l.result.existingID = v.Run.ID
		return nil, err
	}
	if err := v.Restarting(); err != nil { // a rolling restart or a drain is in progress
		return nil, err
	}

	// Find the members that respond, although the membership still reports them as unhealthy.
	unseen := l.o.probeUnhealthy(ctx, &v, peer.IsNotReady)

	// The members that the upload has excluded stay excluded at the start, unless they are healthy by now.
	startsStaged := v.Run.Status == tracking.Staged
	if startsStaged {
		request.Forget = decide.Union(request.Forget, withoutHealthy(&v, v.Run.Forgotten))
	}
	if err := v.Startable(request); err != nil {
		// If the obstacle is members that only seem unhealthy, retry until the membership has noticed them.
		return nil, l.retryIfUnseen(ctx, &v, unseen, err)
	}

	// The checks that the upload has skipped are skipped at the start too.
	if startsStaged {
		request.Skip = decide.Union(request.Skip, v.Run.Overrides)
	}

	run, err := l.o.begin(ctx, &v, &request)
	if err != nil {
		return nil, err
	}
	l.noteNewRun(&v, run.ID, request.Forget)
	return &run, nil
}

// attemptRollback returns the run that starts or retries a rollback in the state v, or nil if there is nothing to
// write.
func (l *launcher) attemptRollback(ctx context.Context, v decide.View, request decide.Launch) (*tracking.Run, error) {
	// admit needs the target of the rollback, which depends on the binaries that the members run and keep.
	reports := l.o.askVersions(ctx, &v)
	if done, err := l.admit(v); done || err != nil {
		l.result.existingID = v.Run.ID
		return nil, err
	}

	// Cancel a rolling restart, or a drain that has not reserved the absence of a member yet.
	if v.Run.Restart.InProgress() && v.Holder() == "" {
		err := l.o.rolling.Preempt(ctx, request.By) // on success, this is record.ErrRetry

		// A member may just have restarted, so give the membership time again to notice it.
		l.unseenDeadline = time.Now().Add(peer.UnseenFor)
		return nil, err
	}

	// Unlike a repeated request, a new rollback needs the answers of the members.
	if err := requireVersions(&v, reports, request.Forget); err != nil {
		return nil, err
	}
	v, request, err := l.chooseRollbackMembers(ctx, v, request)
	if err != nil {
		return nil, err
	}

	run, err := l.o.begin(ctx, &v, &request)
	if err != nil {
		return nil, err
	}
	v.NoteTrouble(&run, l.o.alarms(&v, reports))
	l.noteNewRun(&v, run.ID, request.Forget)
	return &run, nil
}

// chooseRollbackMembers finds out which members can take part in a rollback, and returns v and request adjusted to
// that. It returns an error if the rollback cannot start with those members.
func (l *launcher) chooseRollbackMembers(ctx context.Context, v decide.View,
	request decide.Launch) (decide.View, decide.Launch, error) {
	// Find the members that respond, although the membership still reports them as unhealthy.
	unseen := l.o.probeUnhealthy(ctx, &v, peer.IsNotReady)
	if len(unseen) > 0 {
		// Those that have only stopped applying the log count as healthy, since the rollback may fix them.
		l.o.progress.CountStalled(ctx, &v, unseen)
	}

	// Leave out the member whose absence a drain has reserved.
	v, request, blockedByDrain := v.LeaveOutHolder(request)
	if blockedByDrain != nil {
		// The rollback cannot do without that member. Refuse it, but hold back the next drain, so that the operator can
		// repeat the request first.
		if err := l.o.rolling.MakeWay(ctx, request.By); err != nil {
			return v, request, err
		}
		return v, request, blockedByDrain
	}

	if err := v.Startable(request); err != nil {
		return v, request, l.retryIfUnseen(ctx, &v, unseen, err)
	}
	return v, request, nil
}

// noteNewRun records, as the result of an attempt in the state v, the ID of the run to write and the members to nudge
// afterwards. excluded lists the members that the run leaves out.
func (l *launcher) noteNewRun(v *decide.View, id string, excluded []string) {
	l.result.newID = id

	// Members may miss the new run unless they are nudged: without a run they may not be watching the record, and
	// outside a fleet, a stalled replica notices no change.
	if v.Run.Status == tracking.None || !v.Fleet {
		l.result.nudge = v.Without(withoutHealthy(v, excluded)).Members
	}
}

// withoutHealthy returns a copy of ids without the members that are healthy in v.
func withoutHealthy(v *decide.View, ids []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), v.Healthy)
}

// retryIfUnseen handles err, the reason why no run can start in the state v. If that is the health of the members and
// some are unseen, it waits briefly and returns record.ErrRetry, until the membership has had time to notice them.
func (l *launcher) retryIfUnseen(ctx context.Context, v *decide.View, unseen []string, err error) error {
	var refusal *Refusal
	aboutHealth := errors.As(err, &refusal) && refusal.Reason == reasons.MemberUnhealthy
	if !aboutHealth || len(unseen) == 0 {
		return err
	}

	if time.Now().Before(l.unseenDeadline) {
		if wait.For(ctx, unseenRetry) == nil {
			return record.ErrRetry
		}
	}

	refusal.Message, refusal.Remedy = peer.DescribeUnseen(v, unseen)
	return refusal
}

// unseenRetry is how often a request looks whether the membership has noticed a member that has just returned.
const unseenRetry = peer.UnseenFor / 24

// begin plans and checks the requested run, and returns it in the Working state for the caller to write. That one value
// holds all options, so the options of two concurrent requests are never mixed.
func (o *Orchestrator) begin(ctx context.Context, v *decide.View, request *decide.Launch) (tracking.Run, error) {
	run, release, err := o.newRun(ctx, v, *request)
	if err != nil {
		return run, err
	}

	plan, err := o.planNewRun(v, &run, release, request)
	if err != nil {
		return run, err
	}
	run.Rules = plan.Rules

	checked, err := o.checkNewRun(ctx, v, &run, release, *request)
	if err != nil {
		return run, err
	}
	o.checker.SetResult(checked)

	markStarted(v, &run, request, &plan, checked.Version)
	return run, nil
}

// planNewRun returns the plan for run, with all options of request and their defaults. It also sets run.Fetch. It
// refuses a plan that differs from the one that the operator has reviewed, or that exceeds MaxDown.
func (o *Orchestrator) planNewRun(v *decide.View, run *tracking.Run, release archive.Verified,
	request *decide.Launch) (tracking.Plan, error) {
	// A retry defaults to the waves of the run that it repeats.
	defaults := o.c.Rollout
	if run.RetryOf != "" {
		defaults = v.Run.Rules.Rollout
	}

	// An upgrade fetches its archive by wave if it was staged that way.
	defaults.FetchByWave = v.FetchesByWave() && run.Kind != tracking.KindRollback
	if defaults.FetchByWave {
		run.Fetch = tracking.Fetch{Of: run.ID, Takeover: v.Run.Fetch.Takeover}
	}

	plan := o.plan(v, release.Release(), rollout.Resolve(request.Rollout, defaults))
	if request.Plan != "" && request.Plan != plan.ID {
		return plan, &Refusal{Kind: NotReady, Reason: reasons.PlanChanged,
			Message: fmt.Sprintf("plan %s is out of date; the current plan is %s", request.Plan, plan.ID),
			Remedy:  "review the current plan and start that one"}
	}
	if err := v.WithinMaxDown(plan.Rules.Rollout, request.By); err != nil {
		return plan, err
	}

	// Add the request's other options, with their defaults.
	o.completeRequest(request, &v.Run.Rules, run.Kind)
	request.ApplyTo(&plan)
	return plan, nil
}

// checkNewRun returns this member's check result if the members can perform run. Otherwise it returns a refusal, or
// record.ErrRetry if the recorded run has changed during the checks.
func (o *Orchestrator) checkNewRun(ctx context.Context, v *decide.View, run *tracking.Run, release archive.Verified,
	request decide.Launch) (tracking.Checked, error) {
	if request.PauseAfter > 0 {
		if err := o.peers.RequirePauseAfter(ctx, v.Without(request.Forget)); err != nil {
			return tracking.Checked{}, err
		}
	}

	checked, err := o.runChecks(ctx, v, run, release, request)
	if err == nil { // the checks have passed, and the member IDs must still fit in the stored plan
		return checked, v.Plannable(checked)
	}

	// The checks may have failed because the archive was removed meanwhile.
	if o.runHasChanged(ctx, &v.Run) {
		return tracking.Checked{}, record.ErrRetry
	}

	// Notify the application if the new binary of an upgrade has failed its probe.
	if run.Kind != tracking.KindRollback {
		o.events.Refused(ctx, &v.Run, err)
	}
	return tracking.Checked{}, err
}

// completeRequest fills in the options that a request for a run of this kind takes from elsewhere: a retry from the
// rules of the failed run, and a new upgrade from the Config.
func (o *Orchestrator) completeRequest(request *decide.Launch, failed *tracking.Rules, kind string) {
	if request.Retry && failed.RestoreData {
		request.RestoreData = true
	}

	if kind == tracking.KindRollback {
		return
	}
	if request.Retry {
		request.BakeTime = failed.BakeTime
	} else if request.BakeTime == 0 {
		request.BakeTime = o.c.BakeTime
	}
}

// runHasChanged reports whether the record is known to have another run or status than seen.
func (o *Orchestrator) runHasChanged(ctx context.Context, seen *tracking.Run) bool {
	current, err := o.Record(ctx)
	if err != nil {
		return false
	}
	return current.ID != seen.ID || current.Status != seen.Status
}

// markStarted puts run into the Working state, and records who has started it and how. probedVersion is the version
// that this member's checks have found.
func markStarted(v *decide.View, run *tracking.Run, request *decide.Launch, plan *tracking.Plan, probedVersion string) {
	// The operator who staged the archive need not repeat the reason.
	note := request.Note
	stagedNote := run.Note()
	sameOperator := run.By == request.By && stagedNote.LocalUser == note.LocalUser
	if sameOperator && note.Reason == "" {
		note.Reason = stagedNote.Reason
	}
	run.SetNote(tracking.RunNote{Of: run.ID, By: request.By, Note: note})

	run.Status = tracking.Working
	run.Started = v.Now
	run.By = request.By
	run.Overrides = request.Skip
	run.Plan = plan.ID
	run.Forgotten = plan.Forgotten
	run.Restart = v.Reservation()
	run.Superseded = ""

	// Prefer the binary's own spelling of its version.
	if run.Archive.Version == "" || version.Same(run.Archive.Version, probedVersion) {
		run.Archive.Version = probedVersion
	}

	run.Add(v.Now, "", "run.started", decide.StartLine(run))
	for _, text := range v.Staying(run) {
		run.Add(v.Now, "", "run.note", text)
	}
}

// newRun returns the initial value of the requested upgrade, retry or rollback, and the verified release to install. A
// rollback has no release.
func (o *Orchestrator) newRun(ctx context.Context, v *decide.View,
	request decide.Launch) (tracking.Run, archive.Verified, error) {
	run := o.draftRequestedRun(v, request)

	if run.Kind == tracking.KindRollback {
		var err error
		if v.Run.Status == tracking.None {
			// While nothing is staged, a member may still lack this library. So ask them all, as an upload does.
			const noSpaceNeeded = 0
			err = o.peers.RequireAnswer(ctx, v.Without(request.Forget), noSpaceNeeded)
		}
		return run, archive.Verified{}, err
	}

	// This is an upgrade. Its release must be valid and trusted, but the run is filled in either way.
	release, releaseErr := o.staging.Release(ctx, &v.Run)
	if releaseErr == nil {
		releaseErr = o.trust.Admit(&v.Run, release)
	}

	run.From = v.UpgradeFrom(run.Archive.Version)
	if !request.Retry { // a retry keeps the versions that the first attempt has noted
		run.Ran = v.RanAtStart()
		o.noteLastGood(ctx, *v, &run)
	}
	return run, release, releaseErr
}

// draftRequestedRun returns the run that request asks for, with its ID, kind and target: a retry of the failed run in
// v, a new rollback, or the staged upgrade.
func (o *Orchestrator) draftRequestedRun(v *decide.View, request decide.Launch) tracking.Run {
	old := &v.Run
	continuesRollback := request.Rollback && v.ResumesRollback() && v.RollbackPlan().To == old.Archive.Version

	var run tracking.Run
	switch {
	case request.Retry || continuesRollback:
		// Keep the target and the origin of the failed run.
		run = tracking.Run{
			RetryOf:    old.ID,
			Origin:     old.Chain(),
			RollbackOf: old.RollbackOf,
			Kind:       old.Kind,
			Archive:    old.Archive,
			Staged:     old.Staged,
			From:       old.From,
		}
	case request.Rollback:
		run = o.newRollbackRun(v)
	default:
		run = v.Draft() // the staged run, with its ID
	}

	// A retry or rollback has no ID yet. As a new run, it takes over the fields that outlive any one run.
	if run.ID == "" {
		run.ID = runID()
		run.Takeover = old.Takeover
		run.Leader = old.Leader
		run.Boot = old.Boot
		run.Rev = old.Rev
		run.Extra = old.Extra
		run.Ran = old.Ran
		run.Rejected = v.Rejected()
		run.Fleet = old.Fleet
	}
	return run
}

// runChecks tests the prerequisites of the new run, and returns this member's summary of them. It returns a refusal if
// a blocking check fails on any member, unless the run is in a fleet and would simply skip this member.
func (o *Orchestrator) runChecks(ctx context.Context, v *decide.View, run *tracking.Run, release archive.Verified,
	request decide.Launch) (tracking.Checked, error) {
	if run.Kind == tracking.KindRollback {
		return o.checkRollback(ctx, *v, *run, request)
	}

	ownSummary, checks := o.checker.ForRun(ctx, v, run.ID, release, request.Skip)
	if skipsFailingMember(v, checks, run.Rules.Rollout) {
		// This member fails a check. Return only the version, so that the run finds the failure again and skips it.
		return tracking.Checked{Version: ownSummary.Version}, nil
	}

	// Add the checks of all members that take part.
	members := v.Without(request.Forget).Members
	checks = append(checks, o.peers.CheckReady(ctx, members, request.Skip)...)

	certificates := o.peers.CheckCertificates(ctx, members, o.longestRun(v))
	precheck.Skip(certificates, request.Skip)
	checks = append(checks, certificates...)

	return ownSummary, precheck.Refuse(checks)
}

// skipsFailingMember reports whether this member's checks have a blocking failure, and a fleet's run with these waves
// would skip the member for it.
func skipsFailingMember(v *decide.View, checks []Check, waves tracking.Rollout) bool {
	if precheck.Refuse(checks) == nil {
		return false // nothing blocks the run
	}

	doesNotStart := func(check Check) bool { return check.ID == precheck.Starts && check.Result == Fail }
	if slices.ContainsFunc(checks, doesNotStart) {
		return false // a binary that does not start is always refused
	}

	excused := v.ExcuseMembers(slices.Clone(checks), waves)
	return precheck.Refuse(excused) == nil
}

// longestRun returns how long a run takes if each member of v uses all its time.
func (o *Orchestrator) longestRun(v *decide.View) time.Duration {
	return o.c.MemberTimeout * time.Duration(len(v.Members))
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
