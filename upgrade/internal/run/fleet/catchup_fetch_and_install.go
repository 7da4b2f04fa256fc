package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// The delay after a failed attempt to catch up doubles from firstPause to maxPause.
const firstPause, maxPause = 2 * time.Second, 10 * time.Minute

// catchUpState is this member's progress in catching up to one target version.
type catchUpState struct {
	target   string // see targetKey
	why      string // why the member has not caught up; "" if nothing blocks it
	failures int

	stop  func() // cancels the current fetch and waits for it; nil if none was started
	ready bool   // step can be installed
	step  catchUpStep
}

// targetKey returns a string that identifies the fleet's target version and its archive, which an operator may replace.
// When the key changes, a member that is catching up starts its download over.
func targetKey(v decide.View) string { return v.Run.Fleet.SetBy + v.Run.Fleet.Target.Digest }

// Withheld reports whether this member stays out of service until it has caught up: its application has not started
// yet, or it runs an intermediate release on the way to the target.
func (m *Member) Withheld() bool { return m.beforeStart.Load() || m.runsIntermediate() }

// observeCatchUp copies into v.Local this member's progress toward the fleet's target version: whether the release is
// being fetched or can be installed, and why the member is still behind. The control loop decides its next step from
// these, and publishes the reason. The caller holds m.mu.
func (m *Member) observeCatchUp(v *decide.View) {
	local := &v.Local
	sameTarget := m.catchUp.target == targetKey(*v) // m.catchUp may still describe an earlier target
	local.CanCatchUp = sameTarget && m.catchUp.ready

	// A member counts as catching up from the start of its fetch, which sets catchUp.stop, until its first failure.
	local.CatchingUp = sameTarget && m.catchUp.stop != nil && m.catchUp.failures == 0
	local.BelowFloor = m.belowFloor(*v)

	// A member that stays out of service until it has caught up publishes that it is not ready.
	outdatedAndWithheld := local.Withheld && v.Outdated() != ""
	if m.beforeStart.Load() || outdatedAndWithheld {
		local.Presence.Unready = true
	}

	local.Presence.Behind = m.whyStillBehind(v)

	// A member that is permitted to restart publishes how long its new binary has to become healthy.
	if slices.Contains(v.Run.Fleet.CatchingUp, m.id) {
		local.Presence.Confirm = m.Turn.ConfirmTimeout()
	}
}

// whyStillBehind returns why this member has not caught up yet. If the release is ready to install, that is the cause
// of the delay. The caller holds m.mu, and has set v.Local.CanCatchUp.
func (m *Member) whyStillBehind(v *decide.View) string {
	if !v.Local.CanCatchUp || !v.MayCatchUp() {
		return m.catchUp.why
	}
	delay := v.CatchUpDelayReason()
	if delay == "" {
		return m.catchUp.why
	}
	if m.notReady != nil {
		delay += fmt.Sprintf(": %.300s", m.notReady)
	}
	return delay
}

// Follow is called by the control loop with each new view. It updates the journal, and starts or stops the background
// fetch of the target release, depending on whether this member should catch up.
func (m *Member) Follow(ctx context.Context, v *decide.View) {
	if v.Reports[m.id].Boot == v.Boot { // this process has read back its own report
		m.started.UsedRecord()
	}
	m.judgeSuspect(databaseReached)
	m.excuseIfAcceptedByOthers(v)
	m.updateJournal(v)
	m.forgetIntermediateOnArrival(v)

	needsFetch, whyBlocked := m.shouldCatchUp(v)

	// Pass the view to the background goroutines.
	m.mu.Lock()
	m.view = *v
	m.view.Reports = nil
	m.betterLeader = v.FitterLeader()
	newTarget := m.catchUp.target != targetKey(*v)
	fetchBegun := m.catchUp.stop != nil
	m.mu.Unlock()
	wait.Signal(m.viewChanged)

	switch {
	case !needsFetch:
		m.resetCatchUp(v, whyBlocked)
	case newTarget: // what was fetched so far is of no use
		m.resetCatchUp(v, whyBlocked)
		m.beginFetch(ctx, *v, 0)
	case !fetchBegun:
		m.beginFetch(ctx, *v, 0)
	}
}

// forgetIntermediateOnArrival clears Via, the journal's mark of an intermediate release, once this member runs the
// fleet's target and has finished its trial.
func (m *Member) forgetIntermediateOnArrival(v *decide.View) {
	arrived := v.Local.Version == v.Run.Fleet.Target.Version && !v.Local.OnTrial
	if arrived && m.started.Journal.Now().Fleet.Via != "" {
		_ = m.started.Journal.Note(func(j *journal.Journal) { j.Fleet.Via = "" }) // retried with the next write
	}
}

// resetCatchUp stops any fetch, and starts over with the target of v. whyBlocked is why the member cannot catch up with
// that target, or "" if nothing blocks it.
func (m *Member) resetCatchUp(v *decide.View, whyBlocked string) {
	m.stopFetching()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.catchUp = catchUpState{target: targetKey(*v), why: whyBlocked}
}

// hasPreviousBinary reports whether the binary that this machine keeps for a rollback has that version, so that
// installing it needs no download.
func (m *Member) hasPreviousBinary(version string) bool {
	target := m.started.Journal.Now().Target()
	return target != nil && target.OldVersion == version
}

// shouldCatchUp reports whether this member should install the fleet's target version. If the member is behind but
// blocked, why gives the reason.
func (m *Member) shouldCatchUp(v *decide.View) (ok bool, why string) {
	stored := m.started.Journal.Now()
	target := v.Run.Fleet.Target
	kind := v.CatchUpKind() // an upgrade, a rollback, or "" if the member is not behind

	// No member may install a target that was in fact rolled back. A member that has drifted from its expected version
	// tells the operator what to do.
	if v.TargetRolledBack() && v.Drift(m.id) != "" {
		return false, "the database has lost the rollback of " + target.Version +
			": repeat it, or install a fixed release"
	}
	if kind == "" || v.Local.OnTrial { // the member is not behind, or has to finish its trial first
		return false, ""
	}
	if kind == tracking.KindUpgrade && m.Disabled != nil {
		return false, "its upgrades are disabled: " + m.Disabled.Error()
	}
	if why := m.whyNotRetried(&stored, target.Version); why != "" {
		return false, why
	}
	if v.Run.Status == tracking.Working && !v.MayCatchUp() { // during a run, a serving member gets a turn instead
		return false, ""
	}
	if stored.Fleet.Pinned == v.Run.Fleet.SetBy { // a pin names the run whose target this member must not install
		return false, "its binary was installed manually or by a rollback, and is left in place"
	}

	// Without an archive, only a rollback to the previous binary is possible.
	if target.Digest == "" {
		if kind == tracking.KindUpgrade {
			return false, "the fleet has no archive of " + target.Version + "; upload it"
		}
		if !m.hasPreviousBinary(target.Version) {
			return false, "it does not keep " + target.Version + ", and the fleet has no archive of it; upload one"
		}
	}
	return true, ""
}

// beginFetch starts a goroutine that waits for pause, and then fetches the release that this member needs to catch up
// with the fleet. pause is zero unless an attempt has failed.
func (m *Member) beginFetch(ctx context.Context, v decide.View, pause time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})

	m.mu.Lock()
	m.catchUp.stop = func() {
		cancel()
		<-done
	}
	m.mu.Unlock()

	go func() {
		defer close(done)
		m.fetchWithRetries(ctx, &v, pause)
	}()
}

// fetchWithRetries waits for pause, and fetches the release that this member needs to catch up with the target of v. It
// retries with backoff, and wakes the control loop on success. pause is zero unless an earlier attempt has failed.
func (m *Member) fetchWithRetries(ctx context.Context, v *decide.View, pause time.Duration) {
	for {
		isRetry := pause > 0
		if isRetry && wait.For(ctx, pause) != nil {
			return
		}

		next, err := m.fetchNextStep(ctx, v, isRetry)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			pause = m.recordFailure(v.Run.Fleet.Target.Version, err)
			continue
		}

		m.mu.Lock()
		m.catchUp.ready = true
		m.catchUp.step = next
		m.mu.Unlock()
		m.Record.Wake()
		return
	}
}

// fetchNextStep returns the release that this member installs next. A rollback to the previous binary needs no fetch.
func (m *Member) fetchNextStep(ctx context.Context, v *decide.View, isRetry bool) (catchUpStep, error) {
	target := v.Run.Fleet.Target
	isRollback := m.soloRun(v, target).Kind == tracking.KindRollback
	if !isRollback || !m.hasPreviousBinary(target.Version) {
		return m.obtain(ctx, v)
	}

	// After a failure, the previous binary may be damaged, so prefer the archive.
	if isRetry && target.Digest != "" {
		if next, err := m.obtain(ctx, v); err == nil {
			return next, nil
		}
	}
	return catchUpStep{archive: target}, nil
}

// stopFetching cancels and waits for the background download of the fleet's target release, if any, and allows the
// fetched archive to be deleted.
func (m *Member) stopFetching() {
	m.mu.Lock()
	stop := m.catchUp.stop
	m.catchUp.stop = nil
	m.mu.Unlock()
	if stop != nil {
		stop()
		m.Staging.Unpin()
	}
}

// recordFailure records why an attempt to catch up to version has failed, and returns the delay before the next
// attempt.
func (m *Member) recordFailure(version string, err error) time.Duration {
	defer m.Record.Wake()
	m.mu.Lock()
	defer m.mu.Unlock()
	pause := backoff.Delay(m.catchUp.failures, firstPause, maxPause)
	m.catchUp.failures++
	m.catchUp.ready = false
	m.catchUp.why = fmt.Sprintf("%.400s", err)
	m.log.Warn("cannot catch up with the fleet, retrying", "to", version, "after", pause, "error", err)
	return pause
}

// soloRun returns a private run, not stored in the fleet's record, that installs a on this member to catch up with the
// target of v.
func (m *Member) soloRun(v *decide.View, a runstate.Archive) runstate.Run {
	skip := checksSkippedInCatchUp(v)
	kind := v.CatchUpKind()
	if m.belowFloor(*v) { // this machine has installed a later release than the target before
		kind = tracking.KindRollback
	}
	return runstate.Run{
		ID:        guard.CatchUpPrefix + guard.NewID(4),
		Kind:      kind,
		Status:    tracking.Working,
		Started:   v.Now,
		Rules:     m.Rules,
		Archive:   a,
		From:      v.Local.Version,
		By:        "the fleet",
		Overrides: skip,
	}
}

// checksSkippedInCatchUp returns the IDs of the checks that a member skips when it catches up with the target of v.
func checksSkippedInCatchUp(v *decide.View) []string {
	// Skip the checks that the fleet's upgrade has skipped, but still refuse a binary that was rolled back here.
	skip := slices.Clone(v.Run.Fleet.Skip)
	skip = slices.DeleteFunc(skip, func(id string) bool { return id == precheck.FailedBefore })

	// Also skip NextUpgrade: the fleet has accepted the target, and this member's feed may be as old as its image.
	skip = decide.Union(skip, []string{precheck.NextUpgrade})
	if v.Outdated() != "" { // this binary may never become ready with the current data, and cannot serve anyway
		skip = decide.Union(skip, []string{precheck.ServerReady, precheck.Withdrawn})
	}
	return skip
}

// belowFloor reports whether the target's release counter is lower than the highest that this machine has installed.
// Installing the target is then a rollback, even if the machine runs a still older binary after a local rollback.
func (m *Member) belowFloor(v decide.View) bool {
	return v.Run.Fleet.Target.Counter < m.started.Journal.Now().Floor
}

// checkRestart rereads the record, and returns an error if this member may not restart now to catch up. setBy is the ID
// of the run that set the expected target. If exact is set, the reports of all members are read too.
func (m *Member) checkRestart(ctx context.Context, setBy string, exact bool) error {
	observe := m.Parts.Observe // many members may be outdated at once, and none of them depends on the others
	if exact {
		observe = m.ObserveAll
	}
	now, err := observe(ctx)
	if err != nil {
		return err
	}
	m.Observe(&now)
	if now.Run.Fleet.SetBy != setBy {
		return errors.New("the fleet has another target now")
	}
	return now.PermitCatchUp()
}

// CatchUp installs the target of v, or an intermediate release, and restarts the server. The only error that it returns
// is a *turn.FatalError. After any other failure, the member keeps serving and retries later.
func (m *Member) CatchUp(ctx context.Context, v *decide.View) error {
	fleetState := v.Run.Fleet
	permit := func(ctx context.Context) error {
		holdsSlot := slices.Contains(fleetState.CatchingUp, m.id)
		return m.checkRestart(ctx, fleetState.SetBy, holdsSlot)
	}

	if blocked := permit(ctx); blocked != nil {
		// The member keeps its slot, and so its place in the queue.
		m.mu.Lock()
		m.catchUp.why = fmt.Sprintf("%.400s", blocked)
		m.mu.Unlock()
		wait.For(ctx, retryPause)
		return nil
	}

	err := m.installNextStep(ctx, v, permit)
	if err == nil || errors.As(err, new(*turn.FatalError)) {
		return err
	}

	// The installation has failed. After a pause, start over by fetching the release.
	m.stopFetching()
	pause := m.recordFailure(fleetState.Target.Version, err)
	m.beginFetch(ctx, *v, pause)
	return nil
}

// installNextStep installs the release that this member has fetched to catch up, in a run that is not stored in the
// fleet's record. permit returns an error if the member may no longer restart.
func (m *Member) installNextStep(ctx context.Context, v *decide.View, permit func(context.Context) error) error {
	m.mu.Lock()
	next := m.catchUp.step
	m.mu.Unlock()

	run := m.soloRun(v, next.archive)
	if !next.release.IsZero() {
		// The member has fetched an archive. Only a rollback to the previous binary does without one.
		run.Archive.Sums = string(next.release.Release().Sums)
		run.Fleet.Target = run.Archive // if the run is a rollback, it looks for the archive here
	}

	// The next process must know if it runs only an intermediate release.
	target := v.Run.Fleet.Target.Version
	if run.Archive.Version != target {
		if err := m.started.Journal.Edit(func(j *journal.Journal) { j.Fleet.Via = run.Archive.Version }); err != nil {
			return err
		}
	}

	m.log.Info("catching up with the fleet", "from", v.Local.Version, "to", run.Archive.Version, "target", target)
	return m.Turn.Solo(ctx, *v, turn.Solo{Run: run, Release: next.release, Permitted: permit})
}
