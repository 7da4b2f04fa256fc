package requests

import (
	"context"
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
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
// If dry is not nil, the request is only rehearsed.
func (h *Handler) launch(ctx context.Context, request decide.Launch, dry *rehearsal,
	admit admitFunc) (string, error) {
	// This member starts one run at a time. A rehearsal must not hold up a real request.
	if dry == nil {
		select {
		case h.starting <- struct{}{}:
			defer func() { <-h.starting }()
		case <-ctx.Done():
			return "", record.Unavailable(context.Cause(ctx))
		}
	}

	if err := validateOptions(request.Skip, request.Rollout); err != nil {
		return "", err
	}
	request.Skip = decide.Union(request.Skip, h.SkipChecks)
	if err := h.Life.AwaitRunning(); err != nil {
		return "", err
	}

	launcher := &launcher{h: h, admit: admit, dry: dry, unseenDeadline: time.Now().Add(peer.UnseenFor)}
	err := h.updateOrRehearse(ctx, dry, func(v decide.View) (*runstate.Run, error) {
		// An attempt adjusts its own copy of the request, so the next one starts afresh if a drain has ended meanwhile.
		return launcher.attempt(ctx, v, request)
	})

	// No run has started if the request has failed, is rehearsed, or only repeats an earlier request.
	if err != nil || dry != nil || launcher.result.newID == "" {
		return launcher.result.existingID, err
	}

	h.Peers.Nudge(ctx, launcher.result.nudge)
	h.Record.Wake() // a member whose replica has stalled misses even its own write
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
	h     *Handler
	admit admitFunc
	dry   *rehearsal // nil unless the request is only previewed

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
func (l *launcher) attempt(ctx context.Context, v decide.View, request decide.Launch) (*runstate.Run, error) {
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
func (l *launcher) attemptUpgrade(ctx context.Context, v decide.View, request decide.Launch) (*runstate.Run, error) {
	if done, err := l.admit(v); done || err != nil {
		l.result.existingID = v.Run.ID
		return nil, err
	}
	v = v.WithoutHeldRestart()
	if err := v.Restarting(); err != nil { // a rolling restart or a drain is in progress
		return nil, err
	}

	// The membership may be slow to notice a recovery. A member is unseen if it responds but still counts as unhealthy.
	unseen := l.h.ProbeUnhealthy(ctx, &v, peer.IsNotReady)

	l.h.Peers.Libraries(ctx, &v, v.MemberIDs())

	request.Forget = v.ExcludedAtStart(request.Forget)
	if err := v.Without(request.Forget).RequireLibraries(); err != nil {
		return nil, err
	}
	if err := v.Startable(request); err != nil {
		// Unseen members may be the obstacle. In that case the attempt is repeated, to give the membership time.
		return nil, l.retryIfUnseen(ctx, &v, unseen, err)
	}

	// Checks that the operator skipped when staging stay skipped.
	if v.Run.Status == tracking.Staged {
		request.Skip = decide.Union(request.Skip, v.Run.Overrides)
	}

	run, err := l.begin(ctx, &v, &request)
	if err != nil {
		return nil, err
	}
	l.noteNewRun(&v, run.ID, request.Forget)
	return &run, nil
}

// attemptRollback returns the run that starts or retries a rollback in the state v, or nil if there is nothing to
// write.
func (l *launcher) attemptRollback(ctx context.Context, v decide.View, request decide.Launch) (*runstate.Run, error) {
	// Ask the members for their versions first, because admit derives the target of the rollback from them.
	reports := l.h.askVersions(ctx, &v)
	if done, err := l.admit(v); done || err != nil {
		l.result.existingID = v.Run.ID
		return nil, err
	}

	// A rollback cancels a rolling restart or drain, and then tries again.
	// Only a drain that has reserved a member's absence is left to continue. That member is the holder.
	if v.Run.Restart.InProgress() && v.Holder() == "" {
		return nil, l.preemptRestart(ctx, &v, &request)
	}

	v = v.WithoutHeldRestart()

	// The rollback is a new one. Its target could be wrong if a healthy member has not reported its version.
	if err := requireVersions(&v, reports, request.Forget); err != nil {
		return nil, err
	}
	v, request, err := l.chooseRollbackMembers(ctx, v, request)
	if err != nil {
		return nil, err
	}

	run, err := l.begin(ctx, &v, &request)
	if err != nil {
		return nil, err
	}
	v.NoteTrouble(&run, l.h.alarms(&v, reports))
	l.dry.note(api.RollbackStarts, &v, &run.Rules, run.Forgotten)
	l.noteNewRun(&v, run.ID, request.Forget)
	return &run, nil
}

// preemptRestart cancels the rolling restart or drain in progress, and returns record.ErrRetry on success. A member may
// just have restarted, so the membership gets time again to notice that member.
// A rehearsal ends here, because the members can be checked only once the restart has ended.
func (l *launcher) preemptRestart(ctx context.Context, v *decide.View, request *decide.Launch) error {
	if l.dry != nil {
		waves := rollout.Resolve(request.Rollout, l.h.Rollout)
		rules := tracking.Rules{Rollout: waves, RestoreData: request.RestoreData}
		l.dry.note(api.RollbackStarts, v, &rules, request.Forget)
		return nil
	}

	err := l.h.Rolling.Preempt(ctx, request.By)
	l.unseenDeadline = time.Now().Add(peer.UnseenFor)
	return err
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

// retryIfUnseen handles err, the reason why no run can start in the state v. If that is the health of the members and
// some are unseen, it waits briefly and returns record.ErrRetry, until the membership has had time to notice them.
func (l *launcher) retryIfUnseen(ctx context.Context, v *decide.View, unseen []string, err error) error {
	var refusal *api.Refusal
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

// begin plans and checks the requested run, and returns it in the Working state for the caller to write. The run holds
// all options of the request, so a single write stores them, and concurrent requests cannot mix their options.
func (l *launcher) begin(ctx context.Context, v *decide.View, request *decide.Launch) (runstate.Run, error) {
	h := l.h
	run, release, err := h.newRun(ctx, v, *request)
	if err != nil {
		return run, err
	}

	plan, err := h.planNewRun(v, &run, release, request)
	if err != nil {
		return run, err
	}
	run.Rules = plan.Rules

	checked, err := h.checkNewRun(ctx, v, &run, release, *request)
	if err != nil {
		return run, err
	}
	if l.dry == nil {
		h.Checker.SetResult(checked)
	}

	markStarted(v, &run, request, &plan, checked.Version)
	return run, nil
}

// completeRequest fills in the options that a request for a run of this kind takes from elsewhere: a retry from the
// rules of the failed run, and a new upgrade from the Config.
func (h *Handler) completeRequest(request *decide.Launch, failed *tracking.Rules, kind string) {
	if request.Retry && failed.RestoreData {
		request.RestoreData = true
	}

	if kind == tracking.KindRollback {
		return
	}
	if request.Retry {
		request.BakeTime = failed.BakeTime
	} else if request.BakeTime == 0 {
		request.BakeTime = h.BakeTime
	}
}

// runHasChanged reports whether the record is known to have another run or status than seen.
func (h *Handler) runHasChanged(ctx context.Context, seen *runstate.Run) bool {
	current, err := h.Record.Run(ctx)
	if err != nil {
		return false
	}
	return current.ID != seen.ID || current.Status != seen.Status
}

// longestRun returns how long a run takes if each member of v uses all its time.
func (h *Handler) longestRun(v *decide.View) time.Duration {
	return h.Rules.MemberTimeout * time.Duration(len(v.Members))
}
