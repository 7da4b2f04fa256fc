package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// startLimit is how long BeforeStart waits if its context has no deadline. systemd allows a start 90 seconds.
const startLimit = time.Minute

// BeforeStart implements upgrade.CatchUp: it updates this member to the fleet's target version before the application
// starts. It calls run, which runs the upgrade engine, only if the member has to catch up, and joined reports whether
// it did. The error is nil if the application may use the data with this binary.
func (m *Member) BeforeStart(ctx context.Context, run func(context.Context) error) (joined bool, err error) {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = wait.Within(ctx, startLimit)
		defer cancel()
	}

	// New has installed a gate for the use of the data. Remove it on return, since no engine runs then.
	defer m.started.Gate.Closed.Store(nil)

	must, err := m.mustCatchUp(ctx)
	if !must {
		return false, err
	}
	m.log.Info("catching up with the fleet before the application starts")
	m.beforeStart.Store(true)
	return true, m.runUntilCaughtUp(ctx, run)
}

// runUntilCaughtUp runs the upgrade engine by calling run, and stops it when awaitCatchUp returns. An error of the
// engine takes precedence over the result of awaitCatchUp.
func (m *Member) runUntilCaughtUp(ctx context.Context, run func(context.Context) error) error {
	// The engine outlives ctx, because awaitCatchUp decides when it is safe to stop it.
	engineCtx, stopEngine := context.WithCancel(context.WithoutCancel(ctx))
	verdict := make(chan error, 1)
	go func() {
		verdict <- m.awaitCatchUp(ctx, engineCtx)
		stopEngine() // makes run return
	}()
	engineErr := run(engineCtx)
	stopEngine() // makes awaitCatchUp return, if run has returned first
	catchUpErr := <-verdict

	if engineErr != nil {
		return engineErr
	}
	return catchUpErr
}

// mustCatchUp reads the record, and reports whether this member must try to install the fleet's target version before
// the application starts. An outdated binary, which is too old for the shared data, always must. One that is merely
// behind makes an optional attempt, but never in two consecutive starts.
func (m *Member) mustCatchUp(ctx context.Context) (bool, error) {
	v, err := m.awaitRecord(ctx)
	if err != nil || v.Self == "" { // a zero view means that the application starts without the record
		return false, err
	}
	m.updateJournal(&v)
	stored := m.started.Journal.Now()
	outdated := v.Outdated() != ""

	v.Local.Withheld = true // the application has not started, so this member serves no clients
	wants, _ := m.shouldCatchUp(&v)
	able := wants && stored.Idle() && v.MayCatchUp()

	switch {
	case stored.Fleet.Waited:
		// The last start has made the optional attempt, so this start skips it. A later start may try again.
		_ = m.started.Journal.Edit(func(j *journal.Journal) { j.Fleet.Waited = false })
	case able && !outdated:
		// The optional attempt is made only if the journal can note it. Otherwise a failed one would repeat forever.
		err := m.started.Journal.Edit(func(j *journal.Journal) { j.Fleet.Waited = true })
		return err == nil, nil
	}

	// The binary is outdated, is unable to catch up, or has just had its attempt. Only an outdated one must try.
	return outdated, nil
}

// awaitRecord retries until it can read the run from the fleet's database. A binary that is on trial or in its bake
// time, and is meant to serve, waits only for firstReadTimeout. It then gets a zero view and no error, so that the
// application starts anyway.
func (m *Member) awaitRecord(ctx context.Context) (decide.View, error) {
	onProbation := (m.started.OnTrial() || m.started.Observed()) && !m.Withheld()
	readCtx := ctx
	if onProbation {
		var cancel context.CancelFunc
		readCtx, cancel = wait.Within(ctx, firstReadTimeout)
		defer cancel()
	}

	view, err := m.readRecordWithRetries(readCtx)
	switch {
	case err == nil:
		return view, nil
	case errors.Is(ctx.Err(), context.Canceled):
		// The caller has cancelled, so the server is shutting down. Its exit must not count as a crash.
		m.started.AskedToEnd()
		return decide.View{}, ctx.Err()
	case onProbation:
		m.log.Warn("starting without an answer from the fleet", "error", err)
		return decide.View{}, nil
	default:
		return decide.View{}, fmt.Errorf("cannot tell whether this binary is outdated: %w", err)
	}
}

// readRecordWithRetries verifies that the fleet belongs to this product, and reads its run. It retries until it gets a
// refusal or ctx is done, and then returns the last error.
func (m *Member) readRecordWithRetries(ctx context.Context) (decide.View, error) {
	for attempt := 1; ; attempt++ {
		var view decide.View
		err := claimForProduct(ctx, m.backend.Record(), m.started.Identity.Product)
		if err == nil {
			view, err = m.ObserveRun(ctx)
		}
		if err == nil {
			return view, nil
		}

		m.Unreachable()
		if attempt == 1 {
			m.log.Warn("the application waits for the fleet's database", "error", err)
		}
		refused := errors.As(err, new(*api.Refusal))
		if refused || wait.For(ctx, retryPause) != nil {
			return decide.View{}, err
		}
	}
}

// awaitCatchUp waits while the engine tries to install the fleet's target version. On success, the process is replaced.
// Otherwise awaitCatchUp returns nil if the application may use the data with the current binary, or the reason why it
// may not. ctx limits the wait, and engineCtx is done once the engine stops.
func (m *Member) awaitCatchUp(ctx, engineCtx context.Context) error {
	for wait.For(engineCtx, presenceInterval/10) == nil {
		view := m.lastView()
		stored := m.started.Journal.Now()
		m.mu.Lock()
		obstacle := m.catchUp.why
		m.mu.Unlock()
		trying := view.MayCatchUp() && obstacle == ""

		// Before the start, every member is withheld from service. The checks below ask whether the application could
		// start, so they count the member as withheld only if it runs an intermediate release.
		view.Local.Withheld = m.runsIntermediate()

		if errors.Is(ctx.Err(), context.Canceled) { // a shutdown, as opposed to the deadline
			m.started.AskedToEnd()
			return ctx.Err()
		}
		if !stored.Idle() && !view.Local.OnTrial { // a turn is replacing the binary, and must not be interrupted
			continue
		}

		// Until the deadline, wait while catching up may still succeed, or while the application cannot start anyway.
		worthWaiting := trying || !mayUseSharedData(&view)
		if worthWaiting && ctx.Err() == nil {
			continue
		}
		return m.giveUpCatchUp(&view, obstacle)
	}

	// The loop ends only when engineCtx is done, so the engine has stopped before there was a verdict.
	return errors.New("the server is being replaced, and must exit")
}

// mayUseSharedData reports whether the record has been read into view, and lets the running binary use the data.
func mayUseSharedData(view *decide.View) bool { return view.Self != "" && view.Outdated() == "" }

// giveUpCatchUp ends the wait of a member that has not caught up before its start, because of obstacle if that is set.
// It returns nil if the application may start with this binary, and otherwise the reason why it may not.
func (m *Member) giveUpCatchUp(view *decide.View, obstacle string) error {
	whyBehind := cmp.Or(obstacle, pendingReason(view))
	if mayUseSharedData(view) {
		m.log.Warn("restarting to start the application with this binary", "not_caught_up", whyBehind)
		return nil
	}

	m.started.AskedToEnd()
	whyUnusable := cmp.Or(view.Outdated(), m.id+" could not join")
	return fmt.Errorf("%s; it has not caught up in time: %s", whyUnusable, whyBehind)
}

// pendingReason explains why a member has not installed the fleet's target version yet, although no attempt has failed.
func pendingReason(v *decide.View) string {
	switch r := v.Run; {
	case v.MayCatchUp() || v.Local.OnTrial:
		return "its download or installation is still under way; if that repeats, give CatchUp a later deadline"
	case r.Status == tracking.Working:
		return "run " + r.ID + " to " + r.Archive.Version + " has to finish first; resume it if it is paused"
	}
	return "the fleet has no version that it can install; look at the status of the fleet"
}
