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
	defer m.started.Gate.Closed.Store(nil)
	if must, err := m.mustCatchUp(ctx); !must {
		return false, err
	}
	m.log.Info("catching up with the fleet before the application starts")
	m.beforeStart.Store(true)
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	verdict := make(chan error, 1)
	go func() {
		verdict <- m.awaitCatchUp(ctx, running)
		stop()
	}()
	err = run(running)
	stop()
	return true, cmp.Or(err, <-verdict)
}

// mustCatchUp reads the record, and reports whether this member must try to install the fleet's target version before
// the application starts. A binary that is too old for the shared data (outdated) always must. One that is merely
// behind gets a single attempt, which is noted in the journal.
func (m *Member) mustCatchUp(ctx context.Context) (bool, error) {
	v, err := m.awaitRecord(ctx)
	if err != nil || v.Self == "" {
		return false, err
	}
	m.updateJournal(&v)
	j := m.started.Journal.Now()
	outdated := v.Outdated() != ""
	// The application has not started, so this member serves no clients.
	v.Local.Withheld = true
	wants, _ := m.shouldCatchUp(&v)
	try := !outdated && !j.Fleet.Waited && j.Idle() && wants && v.MayCatchUp()
	if try != j.Fleet.Waited { // without this flag, a failed attempt would repeat forever
		try = m.started.Journal.Edit(func(j *journal.Journal) { j.Fleet.Waited = try }) == nil && try
	}
	return outdated || try, nil
}

// awaitRecord retries until it can read the run from the fleet's database. A binary that is on trial or in its bake
// time, and is meant to serve, waits only for firstReadTimeout. It then gets a zero view and no error, so that the
// application starts anyway.
func (m *Member) awaitRecord(ctx context.Context) (decide.View, error) {
	onProbation := (m.started.OnTrial() || m.started.Observed()) && !m.Withheld()
	limit := ctx
	cancel := context.CancelFunc(func() {})
	if onProbation {
		limit, cancel = wait.Within(ctx, firstReadTimeout)
	}
	defer cancel()
	for first := true; ; first = false {
		err := claimForProduct(limit, m.backend.Record(), m.started.Identity.Product)
		if err == nil {
			var v decide.View
			if v, err = m.ObserveRun(limit); err == nil {
				return v, nil
			}
		}
		m.Unreachable()
		if first {
			m.log.Warn("the application waits for the fleet's database", "error", err)
		}
		switch {
		case !errors.As(err, new(*api.Refusal)) && wait.For(limit, retryPause) == nil:
		case errors.Is(ctx.Err(), context.Canceled):
			m.started.AskedToEnd()
			return decide.View{}, ctx.Err()
		case onProbation:
			m.log.Warn("starting without an answer from the fleet", "error", err)
			return decide.View{}, nil
		default:
			return decide.View{}, fmt.Errorf("cannot tell whether this binary is outdated: %w", err)
		}
	}
}

// awaitCatchUp waits while the engine tries to install the fleet's target version. On success, the process is replaced.
// Otherwise awaitCatchUp returns nil if the application may use the data with the current binary, or the reason why it
// may not. ctx limits the wait, and running is the engine's context.
func (m *Member) awaitCatchUp(ctx, running context.Context) error {
	for wait.For(running, presenceInterval/10) == nil {
		v := m.lastView()
		j := m.started.Journal.Now()
		m.mu.Lock()
		why := m.catchUp.why
		m.mu.Unlock()
		trying := v.MayCatchUp() && why == ""
		v.Local.Withheld = m.runsIntermediate()
		cancelled := errors.Is(ctx.Err(), context.Canceled)
		outdated := v.Outdated()
		switch {
		case cancelled:
			m.started.AskedToEnd()
			return ctx.Err()
		case !j.Idle() && !v.Local.OnTrial: // the binary is being replaced
		case ctx.Err() == nil && (v.Self == "" || outdated != "" || trying):
			// Keep waiting while there is time. v.Self is "" until the record has been read.
		case outdated == "" && v.Self != "":
			m.log.Warn("restarting to start the application with this binary", "not_caught_up", cmp.Or(why, pendingReason(&v)))
			return nil
		default:
			m.started.AskedToEnd()
			return fmt.Errorf("%s; it has not caught up in time: %s",
				cmp.Or(outdated, m.id+" could not join"), cmp.Or(why, pendingReason(&v)))
		}
	}
	return errors.New("the server is being replaced, and must exit")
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
