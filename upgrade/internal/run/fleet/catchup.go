package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/limits"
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
	l := &v.Local
	current := m.catchUp.target == targetKey(*v)
	l.CanCatchUp = current && m.catchUp.ready
	l.CatchingUp = current && m.catchUp.stop != nil && m.catchUp.failures == 0
	l.BelowFloor = m.belowFloor(*v)
	l.Presence.Unready = l.Presence.Unready || m.beforeStart.Load() || l.Withheld && v.Outdated() != ""
	l.Presence.Behind = m.catchUp.why
	if l.CanCatchUp && v.MayCatchUp() {
		l.Presence.Behind = cmp.Or(v.CatchUpDelayReason(), m.catchUp.why)
		if v.CatchUpDelayReason() != "" && m.notReady != nil {
			l.Presence.Behind += fmt.Sprintf(": %.300s", m.notReady)
		}
	}
	if slices.Contains(v.Run.Fleet.CatchingUp, m.id) {
		l.Presence.Confirm = m.Turn.ConfirmTimeout()
	}
}

// Follow is called by the control loop with each new view. It updates the journal, and starts or stops the background
// fetch of the target release, depending on whether this member should catch up.
func (m *Member) Follow(ctx context.Context, v *decide.View) {
	if v.Reports[m.id].Boot == v.Boot { // this process has read back its own report
		m.started.UsedRecord()
	}
	m.judgeSuspect(true)
	m.updateJournal(v)
	arrived := v.Local.Version == v.Run.Fleet.Target.Version && !v.Local.OnTrial
	if arrived && m.started.Journal.Now().Fleet.Via != "" {
		_ = m.started.Journal.Note(func(j *journal.Journal) { j.Fleet.Via = "" }) // retried with the next write
	}
	wants, why := m.shouldCatchUp(v)
	m.mu.Lock()
	m.view, m.view.Reports, m.betterLeader = *v, nil, v.FitterLeader()
	newTarget := m.catchUp.target != targetKey(*v)
	begun := m.catchUp.stop != nil
	m.mu.Unlock()
	wait.Signal(m.viewChanged)
	if newTarget || !wants {
		m.stopFetching()
		m.mu.Lock()
		m.catchUp = catchUpState{target: targetKey(*v), why: why}
		begun = false
		m.mu.Unlock()
	}
	if wants && !begun {
		m.beginFetch(ctx, *v, 0)
	}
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
	j := m.started.Journal.Now()
	state := v.Run.Fleet
	kind := v.CatchUpKind()
	to := state.Target.Version
	b := j.Setback
	// A rolled-back release is retried if it was excused: the previous binary failed in the same way.
	retries := b.Version == to && b.Excused && b.Repeats+1 < limits.MaxTries
	failed := slices.IndexFunc(j.Failed, func(f journal.FailedBinary) bool { return f.Version == to })
	switch {
	case v.TargetRolledBack() && v.Drift(m.id) != "":
		return false, "the database has lost the rollback of " + to + ": repeat it, or install a fixed release"
	case kind == "" || v.Local.OnTrial:
		return false, ""
	case kind == tracking.KindUpgrade && m.Disabled != nil:
		return false, "its upgrades are disabled: " + m.Disabled.Error()
	case failed >= 0 && !retries:
		return false, fmt.Sprintf("%s was rolled back here, and is not tried again "+
			"without an upgrade with --skip-check %s: it %s", to, precheck.FailedBefore, j.Failed[failed].Why)
	case b.Version == to && b.Unexplained:
		return false, fmt.Sprintf("%s was rolled back here, and is not tried again without an upgrade: it %s", to, b.Why)
	case failed >= 0 && m.started.Clock.Since(b.At) < limits.RetryGap:
		return false, fmt.Sprintf("%s was rolled back here, but the previous binary failed too: it is retried at %s",
			to, m.started.Clock.Correct(b.At).Add(limits.RetryGap).Format(time.RFC3339))
	case v.Run.Status == tracking.Working && !v.MayCatchUp():
		return false, ""
	case j.Fleet.Pinned == state.SetBy:
		return false, "its binary was installed manually or by a rollback, and is left in place"
	case kind == tracking.KindUpgrade && state.Target.Digest == "":
		return false, "the fleet has no archive of " + to + "; upload it"
	case state.Target.Digest == "" && !m.hasPreviousBinary(to):
		return false, "it does not keep " + to + ", and the fleet has no archive of it; upload one"
	}
	return true, ""
}

// beginFetch starts a goroutine that waits for pause, and then fetches the release that this member needs to catch up
// with the fleet. It retries with backoff, and wakes the control loop on success. A rollback to the previous binary
// needs no fetch.
func (m *Member) beginFetch(ctx context.Context, v decide.View, pause time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	m.mu.Lock()
	m.catchUp.stop = func() { cancel(); <-done }
	m.mu.Unlock()
	go func() {
		defer close(done)
		for state := v.Run.Fleet; pause == 0 || wait.For(ctx, pause) == nil; {
			next := catchUpStep{archive: state.Target}
			var err error
			kept := m.soloRun(&v, state.Target).Kind == tracking.KindRollback && m.hasPreviousBinary(state.Target.Version)
			if !kept || pause > 0 && state.Target.Digest != "" { // after a failure, the previous binary may be damaged
				next, err = m.obtain(ctx, &v)
				if kept && err != nil {
					next = catchUpStep{archive: state.Target}
					err = nil
				}
			}
			if ctx.Err() != nil {
				return
			}
			if err != nil {
				pause = m.recordFailure(state.Target.Version, err)
				continue
			}
			m.mu.Lock()
			m.catchUp.ready = true
			m.catchUp.step = next
			m.mu.Unlock()
			m.Record.Wake()
			return
		}
	}()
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
	m.catchUp.ready, m.catchUp.why = false, fmt.Sprintf("%.400s", err)
	m.log.Warn("cannot catch up with the fleet, retrying", "to", version, "after", pause, "error", err)
	return pause
}

// soloRun returns a private run, not stored in the fleet's record, that installs a on this member to catch up with the
// target of v.
func (m *Member) soloRun(v *decide.View, a tracking.Archive) tracking.Run {
	state := v.Run.Fleet
	r := tracking.Run{
		ID: "late-" + guard.NewID(4), Kind: v.CatchUpKind(), Status: tracking.Working, Started: v.Now, Rules: m.Rules,
		Archive: a, From: v.Local.Version, By: "the fleet",
		Overrides: slices.DeleteFunc(slices.Clone(state.Skip), func(id string) bool { return id == precheck.FailedBefore }),
	}
	// The fleet has accepted the target, and this member's copy of the feed may be as old as its image.
	r.Overrides = decide.Union(r.Overrides, []string{precheck.NextUpgrade})
	if v.Outdated() != "" { // this binary may never become ready with the current data, and cannot serve anyway
		r.Overrides = decide.Union(r.Overrides, []string{precheck.ServerReady, precheck.Withdrawn})
	}
	if m.belowFloor(*v) {
		r.Kind = tracking.KindRollback
	}
	return r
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
	state := v.Run.Fleet
	permit := func(ctx context.Context) error {
		return m.checkRestart(ctx, state.SetBy, slices.Contains(state.CatchingUp, m.id))
	}
	blocked := permit(ctx)
	m.mu.Lock()
	next := m.catchUp.step
	if blocked != nil {
		m.catchUp.why = fmt.Sprintf("%.400s", blocked)
	}
	m.mu.Unlock()
	if blocked != nil { // the member keeps its slot, and so its place in the queue
		wait.For(ctx, retryPause)
		return nil
	}
	r := m.soloRun(v, next.archive)
	if !next.release.IsZero() { // a rollback looks for its archive there
		r.Archive.Sums = string(next.release.Release().Sums)
		r.Fleet.Target = r.Archive
	}
	var err error
	if r.Archive.Version != state.Target.Version {
		err = m.started.Journal.Edit(func(j *journal.Journal) { j.Fleet.Via = r.Archive.Version })
	}
	if err == nil {
		m.log.Info("catching up with the fleet", "from", v.Local.Version, "to", r.Archive.Version,
			"target", state.Target.Version)
		err = m.Turn.Solo(ctx, *v, turn.Solo{Run: r, Release: next.release, Permitted: permit})
	}
	if err == nil || errors.As(err, new(*turn.FatalError)) {
		return err
	}
	m.stopFetching()
	m.beginFetch(ctx, *v, m.recordFailure(state.Target.Version, err))
	return nil
}
