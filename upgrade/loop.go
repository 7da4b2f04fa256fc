package upgrade

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/relapse"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Run performs this member's part in upgrades until ctx is done, and then returns nil. No upgrade makes progress
// without it. Call it once, and wait for it before main returns.
//
// Once ctx is done, the other members count this one as down, and a leader transfers its leadership. That takes at most
// two seconds. Keep the cluster backend and the routes for members open until Run has returned.
//
// Run returns an error only if the server cannot continue: [Config.Stop] was called, but neither the new nor the old
// binary could be started. The process must then exit. If the restart is left to another process, such as a supervisor,
// Run waits for ctx.
func (o *Orchestrator) Run(ctx context.Context) error {
	o.announce()

	// Mark the server as running, until Run returns.
	unlockBinary := o.binaries.Lock()
	defer unlockBinary()
	o.started.Runs()
	defer o.started.Trial.End()
	defer o.staging.Close()
	markStopped := o.life.Begin(ctx)
	defer markStopped()

	o.binaries.RemoveLeftovers()
	o.trial.RejectDisabled(o.c.Disabled)

	// Join the fleet, if there is one, and arrange to leave the fleet or cluster at shutdown.
	leaveFleet := func() {}
	if o.fleet != nil {
		leaveFleet = sync.OnceFunc(o.fleet.Join(ctx))
	}
	defer leaveFleet()
	awaitLeave := o.leaveWhenDone(ctx)
	defer awaitLeave()

	// An automatic rollback stops both the loop and the monitors. A hand-over stops only the monitors.
	loopCtx, stopLoop := context.WithCancel(record.ForLoop(ctx))
	monitorCtx, stopMonitors := context.WithCancel(loopCtx)
	defer stopMonitors()
	go o.stopWhenReplaced(loopCtx, stopLoop, func() {
		stopMonitors()
		leaveFleet() // this process's heartbeats would hide a crash of its successor
	})

	awaitMonitors := o.startMonitors(monitorCtx)
	defer awaitMonitors()
	defer stopLoop() // also stops the monitors, before they are awaited

	o.integrity.AwaitRecovery(loopCtx)
	err := o.loop(loopCtx)
	return o.finishRun(ctx, err)
}

// stopWhenReplaced waits until another binary is to replace this process, or ctx is done. It then calls onRollback for
// an automatic rollback, or onHandOver for a hand-over.
func (o *Orchestrator) stopWhenReplaced(ctx context.Context, onRollback, onHandOver func()) {
	select {
	case <-o.shutdown.Requested():
		onRollback()
	case <-o.asOld.Retired():
		onHandOver()
	case <-ctx.Done():
	}
}

// finishRun shuts the engine down after the loop has returned loopErr, and returns the result of Run.
func (o *Orchestrator) finishRun(ctx context.Context, loopErr error) error {
	o.turn.AwaitCommitted()

	// A loop that ends without an error may have been stopped by an automatic rollback. Park then waits for the
	// rollback to replace this process. Otherwise it returns nil at once.
	fatal := loopErr
	if fatal == nil {
		fatal = o.shutdown.Park(ctx)
	}

	// Stop the old processes of earlier hand-overs only if the server is exiting. After CatchUp, it keeps running.
	if !o.c.inCatchUp {
		o.old.Stop(o.started.OnTrial())
	}
	if fatal != nil {
		return fmt.Errorf("upgrade: %w", fatal)
	}

	// This is an orderly shutdown.
	o.started.RunEnds()
	o.turn.LogInterrupted()
	o.turn.Undrain()
	o.rolling.Undrain()
	return nil
}

// startMonitors starts the goroutines that work beside the loop until ctx is done. await waits for those that may be
// writing files.
func (o *Orchestrator) startMonitors(ctx context.Context) (await func()) {
	go o.health.MeasureStart(ctx, o.started.At)
	go o.events.Run(ctx)

	var awaits []func()
	for _, run := range []func(context.Context){
		o.canary.Run, o.integrity.Run, o.successor.Run, o.observeReleases, o.trial.NoteObstacleToReturn, o.feed.Run,
		o.progress.Run,
	} {
		awaits = append(awaits, runInBackground(ctx, run))
	}

	readiness := &relapse.Monitor{Started: o.started, Sockets: o.c.Restart.Control, Health: o.health}
	for _, monitor := range []response.Monitor{o.canary, readiness, o.integrity, o.successor, o.feed} {
		respond := func(ctx context.Context) { o.responder.Run(ctx, monitor) }
		awaits = append(awaits, runInBackground(ctx, respond))
	}

	go o.old.Report(ctx, o.self, o.asOld, o.record, o.notices)
	go o.notices.WatchDamage(ctx, func() []api.Alarm { return o.Snapshot().Alarms })
	go o.notices.WatchLocal(ctx, func() (runstate.Run, *tracking.Waiting) {
		run := o.lastRun()
		return run, o.localWait(&run)
	})

	return func() {
		for _, await := range awaits {
			await()
		}
	}
}

// observeReleases runs the trial of a restored binary, and the observation of each accepted one, until ctx is done.
func (o *Orchestrator) observeReleases(ctx context.Context) {
	var background sync.WaitGroup
	defer background.Wait()

	// The observation makes the other members follow a local rollback. They must not follow to a binary that cannot
	// start. CatchUp does not start the application, so it proves nothing.
	if o.started.RestoredOnTrial() && !o.c.inCatchUp {
		started := make(chan struct{})
		background.Go(func() { o.trial.JudgeRestored(ctx, sync.OnceFunc(func() { close(started) })) })
		<-started
	}

	background.Go(func() { o.bake.Run(ctx) })
	o.responder.Run(ctx, o.bake)
}

// runInBackground calls run in a goroutine. await waits for run to return, because run may be writing files. It waits
// at most five seconds, in case a disk or a hook hangs.
func runInBackground(ctx context.Context, run func(context.Context)) (await func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		run(ctx)
	}()
	return func() {
		select {
		case <-done:
		case <-time.After(5 * time.Second):
		}
	}
}

// announce logs how this process started. It also records in the journal that the application has been notified of any
// automatic rollback, so that later starts do not report it again.
func (o *Orchestrator) announce() {
	started := o.started
	log := o.c.Logger
	log.Info("started", "product", started.Identity.Product, "version", started.Identity.Version,
		"program", started.Program.Path, "boot", started.BootID, "upgraded_from", started.UpgradedFrom)

	if started.PutBackFrom != "" {
		log.Warn("the new binary failed, and was rolled back to this one",
			"in_place_of", started.PutBackFrom, "which", started.PutBackWhy)
	} else if started.Stuck != "" {
		log.Error("automatic rollback failed, this unhealthy binary keeps serving", "which", started.Stuck)
	}

	if o.c.disabledBy != nil {
		log.Warn("upgrades are disabled until the server is restarted", "because", o.c.disabledBy)
	}
	if o.c.AllowUnsigned {
		log.Warn("unsigned archives are allowed", "until", "a signed release was installed")
	}

	if err := started.MarkNotified(); err != nil {
		log.Warn("cannot acknowledge the automatic rollback in the journal, the next start reports it again",
			"error", err)
	}
}

// startupGrace is how long a binary on trial postpones reading the record, unless it is ready earlier. Clients have
// been waiting since the restart, so their responses take priority over disk access.
const startupGrace = 250 * time.Millisecond

// loop takes steps until ctx is done, and retries failed steps with back-off. Its only error is a *turn.FatalError.
func (o *Orchestrator) loop(ctx context.Context) error {
	reader := o.record.NewReader()
	failures := 0 // since the last successful step

	for ctx.Err() == nil {
		o.serveWaitingClientsFirst(ctx, reader)
		o.trial.WatchBake(ctx)
		o.bake.Wake()

		timeout, err := o.step(ctx, reader)
		if err == nil {
			failures = 0
			o.noteShortage(nil)

			// The step's read has consumed any wake-up since the call above, such as the one that asks for a watchdog.
			o.trial.WatchBake(ctx)
			reader.Await(ctx, timeout)
			continue
		}

		// After a failure, the cached record cannot be trusted.
		lostRace := errors.Is(err, tracking.ErrConflict)
		if lostRace {
			// Only the keys that this member writes are in doubt, so a leader need not reread every report.
			reader.InvalidateOwn()
		} else {
			reader.Invalidate()
		}

		if isFatal(err) {
			return err
		}
		if ctx.Err() != nil || lostRace {
			// Neither a shutdown nor a lost race with another writer needs a back-off.
			continue
		}

		o.backOffAfterStep(ctx, err, failures)
		failures++
	}
	return nil
}

// serveWaitingClientsFirst delays a new binary's first read of the record until the server is ready, for at most
// startupGrace. Its waiting clients are thus served first.
func (o *Orchestrator) serveWaitingClientsFirst(ctx context.Context, reader *record.Reader) {
	if o.started.UpgradedFrom != "" && reader.Cold() {
		_ = o.health.ReadyWithin(ctx, startupGrace)
	}
}

// backOffAfterStep logs that a step has failed with err, and waits until it may be retried. earlier is the number of
// steps that have failed directly before it.
func (o *Orchestrator) backOffAfterStep(ctx context.Context, err error, earlier int) {
	o.prepareRetry(ctx, err)
	delay := backoff.Delay(earlier, 50*time.Millisecond, 5*time.Second)

	// Disabled upgrades stay so until a restart, so their repeated failures are no news.
	noNews := o.c.Disabled != nil && earlier > 0
	if !noNews {
		o.c.Logger.Warn("upgrade step failed, retrying", "after", delay, "error", err)
	}
	wait.For(ctx, delay)
}

// isFatal reports whether err means that the server has stopped, and no binary could be started.
func isFatal(err error) bool {
	var fatal *turn.FatalError
	return errors.As(err, &fatal)
}

// prepareRetry notifies the components that a step has failed with err, and that the loop is about to back off.
func (o *Orchestrator) prepareRetry(ctx context.Context, err error) {
	// Clients must not wait while the step is retried.
	o.turn.Undrain()
	o.rolling.Undrain()

	o.timers.interrupt()
	o.noteShortage(err)

	if _, ok := errors.AsType[readError](err); ok {
		o.rolling.Interrupt()
		o.trial.RecordUnreadable(ctx, err, o.lastRun())
	}
}

// noWait is the timeout with which record.Reader.Await returns at once, for use after an action.
const noWait time.Duration = -1

// step is one iteration of the control loop: it observes the state, chooses the next action and performs it. It returns
// how long the loop may then wait for a change, as the timeout for record.Reader.Await.
func (o *Orchestrator) step(ctx context.Context, reader *record.Reader) (time.Duration, error) {
	// Observe.
	if err := reader.Subscribe(ctx); err != nil {
		return 0, o.readFailed(ctx, err)
	}
	view, err := o.observeBy(ctx, reader.Read)
	if err != nil {
		return 0, o.readFailed(ctx, err)
	}
	eventsDue, err := o.updateComponents(ctx, &view)
	if err != nil {
		return 0, o.readFailed(ctx, err)
	}

	if mustRereadRun(&view) {
		reader.InvalidateRun()
	}

	// Decide.
	next := o.decide(ctx, &view)
	reader.SetPolling(view.Polling(next))
	if next.Do == decide.ActNothing {
		// Wake up for the earliest of three times: the end of the decided wait, the next nudge of the members, and the
		// next notification.
		timeout := decide.Soonest(next.Wait, o.peers.NudgeGranted(ctx, &view))
		return decide.Soonest(timeout, eventsDue), nil
	}

	// Act.
	return noWait, o.doAndCoordinate(ctx, &view, next)
}

// mustRereadRun reports whether the next step must read the run from the store, even if no change is reported. A
// trial's clock runs only while the record is readable, and a stalled replica reports no changes.
func mustRereadRun(v *decide.View) bool {
	return v.Local.Trial != nil || v.Local.Standing.Stalled || v.PollsRestart()
}

// doAndCoordinate performs the step next. If that fails on this machine, a leader still writes its pending change to
// the record, because time limits and cancellations must take effect regardless.
func (o *Orchestrator) doAndCoordinate(ctx context.Context, v *decide.View, next decide.Step) error {
	err := o.do(ctx, v, next)
	if !failedLocally(ctx, next, err) {
		return err
	}

	coordination := v.Coordinate()
	if coordination.Do != decide.ActSwap { // this member does not lead, or has nothing to write
		return err
	}
	return errors.Join(err, o.do(ctx, v, coordination))
}

// failedLocally reports whether err, the result of step, is a failure on this machine that leaves the loop able to
// write to the record.
func failedLocally(ctx context.Context, step decide.Step, err error) bool {
	if err == nil || ctx.Err() != nil {
		return false
	}
	if step.Do == decide.ActSwap || errors.Is(err, tracking.ErrConflict) {
		// It was a write to the record that failed.
		return false
	}
	return !isFatal(err)
}

// updateComponents passes the fresh view v to each component, and lets them add their findings to it. It returns how
// soon the loop must run again for the sake of notifications.
func (o *Orchestrator) updateComponents(ctx context.Context, v *decide.View) (eventsDue time.Duration, err error) {
	o.updateSnapshot(v)
	o.turn.CollectOutput(ctx, v)

	// Both calls report work that the last restart has cut short, but only the first caller gets that information. A
	// rolling restart must report its own, so it goes first.
	restartUnproven := o.rolling.Observe(ctx, v)
	o.turn.ReportCuts(ctx)

	if o.fleet != nil {
		o.fleet.Follow(ctx, v)
		o.fleet.Observe(v)
	}

	// The leader keeps the history. AddToHistory ignores a run that has not ended.
	if v.Run.Status != tracking.None && v.Leads() {
		o.record.AddToHistory(ctx, &v.Run)
	}
	eventsDue = o.events.Observe(ctx, v)
	o.staging.CancelObsolete(&v.Run)

	// RecordRead may release the old process of a hand-over, so it is called only if that process may go.
	if !oldProcessMustStandBy(v, restartUnproven) {
		o.trial.RecordRead()
	}

	o.turn.NoteEnded(&v.Run)
	o.turn.ResumeCommit(ctx, v)
	o.turn.ListLocalRollback(ctx, v)
	if err := o.trial.Observe(ctx, v); err != nil {
		return 0, err
	}
	o.turn.ObserveEscape(ctx, v)

	// The monitors may change this member's standing, so read that last.
	o.successor.Observe(v)
	o.bake.Observe(v)
	o.progress.Observe(ctx, v)
	v.Local.Standing = o.standing()
	return eventsDue, nil
}

// oldProcessMustStandBy reports whether the loop must skip trial.RecordRead, which releases the old process of a
// hand-over unless the binary is on trial. restartUnproven means that the new process of a rolling restart has not
// stayed ready long enough, so the old one is still needed.
func oldProcessMustStandBy(v *decide.View, restartUnproven bool) bool {
	return restartUnproven && !v.Local.OnTrial
}

// do dispatches the step s, which was chosen from v, to the component that performs it.
func (o *Orchestrator) do(ctx context.Context, v *decide.View, s decide.Step) error {
	switch s.Do {
	case decide.ActSweep:
		return o.staging.Sweep(ctx)
	case decide.ActCatchUp:
		return o.fleet.CatchUp(ctx, v)
	case decide.ActForbidRollback:
		return o.fleet.BarRollback(v)
	case decide.ActAllowRollback:
		return o.fleet.AllowRollback()
	case decide.ActRestartSwap, decide.ActRestartAsk, decide.ActRestartUndrain, decide.ActRestart:
		return o.rolling.Do(ctx, v, s)
	}

	if err := o.turn.Do(ctx, v, s); err != nil {
		return err
	}

	// The idle members of a large cluster would learn late of a new run.
	wroteNewRun := s.Do == decide.ActSwap && s.Run.ID != v.Run.ID
	if wroteNewRun && len(v.Members) > decide.LargeCluster {
		o.peers.Nudge(ctx, v.Members)
	}
	return nil
}

// noteShortage remembers for Status whether the last step failed for lack of disk space or file descriptors. This is
// kept in memory, because the shortage may prevent writing the record.
func (o *Orchestrator) noteShortage(err error) {
	var remedy string
	switch {
	case durable.IsNoSpace(err):
		remedy = "free space on that disk"
	case durable.NoDescriptor(err):
		remedy = staging.FreeDescriptors
	default:
		o.shortage.Store(nil)
		return
	}

	// Keep the first message, because each attempt names a different temporary file.
	advice := remedy + "; it retries automatically"
	if known := o.shortage.Load(); known != nil && known.Do == advice {
		return
	}

	o.shortage.Store(&tracking.Waiting{
		Reason:  api.ReasonOutOfResources,
		Member:  o.self,
		Because: []string{o.self},
		Since:   time.Now().UTC(),
		Message: o.self + " cannot continue: " + err.Error(),
		Do:      advice,
	})
}

// localWait returns, for the status and notifications, an obstacle that this member cannot write to the shared record:
// its control loop hangs, or it lacks disk space or file descriptors during the run r. It returns nil if
// there is none.
func (o *Orchestrator) localWait(r *runstate.Run) *tracking.Waiting {
	if stall, since := o.life.Stalled(); stall != nil {
		return &tracking.Waiting{
			Reason:  stall.Reason,
			Member:  stall.Member,
			Because: []string{stall.Member},
			Since:   since,
			Message: stall.Message,
			Do:      stall.Remedy,
		}
	}

	shortage := o.shortage.Load()
	if shortage == nil || !decide.UnderWay(r) {
		return nil
	}
	own := *shortage
	return &own
}
