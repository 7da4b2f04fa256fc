package upgrade

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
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
	defer o.binaries.Lock()()
	o.started.Runs()
	defer o.started.Trial.End()
	defer o.staging.Close()
	defer o.life.Begin(ctx)()
	o.binaries.RemoveLeftovers()
	o.trial.RejectDisabled(o.c.Disabled)
	leaveFleet := func() {}
	if o.fleet != nil {
		leaveFleet = sync.OnceFunc(o.fleet.Join(ctx))
	}
	defer leaveFleet()
	defer o.leaveWhenDone(ctx)()

	looping, cancel := context.WithCancel(record.ForLoop(ctx))
	background, retire := context.WithCancel(looping)
	defer retire()
	go func() {
		select {
		case <-o.shutdown.Requested():
			cancel()
		case <-o.asOld.Retired(): // this process's heartbeats would hide a crash of its successor
			retire()
			leaveFleet()
		case <-looping.Done():
		}
	}()
	go o.health.MeasureStart(background, o.started.At)
	go o.events.Run(background)
	defer runInBackground(background, o.canary.Run)()
	defer runInBackground(background, o.integrity.Run)()
	defer runInBackground(background, o.successor.Run)()
	defer runInBackground(background, o.bake.Run)()
	defer runInBackground(background, o.feed.Run)()
	go o.old.Report(background, o.self, o.asOld, o.record, o.notices)
	go o.notices.WatchDamage(background, func() []api.Alarm { return o.Snapshot().Alarms })
	go o.notices.WatchLocal(background, func() (tracking.Run, *tracking.Waiting) {
		r := o.snapshot.Load().Run
		return r, localWait(o.life, o.shortage.Load(), &r)
	})
	defer cancel()
	o.integrity.AwaitRecovery(looping)
	err := o.loop(looping)
	o.turn.AwaitCommitted()
	if err == nil {
		err = o.shutdown.Park(ctx)
	}
	if !o.c.inCatchUp { // after CatchUp, the server keeps running
		o.old.Stop(o.started.OnTrial())
	}
	if err != nil {
		return fmt.Errorf("upgrade: %w", err)
	}
	o.started.RunEnds()
	o.turn.LogInterrupted()
	o.turn.Undrain()
	o.rolling.Undrain()
	return nil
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
	s := o.started
	log := o.c.Logger
	log.Info("started", "product", s.Identity.Product, "version", s.Identity.Version,
		"program", s.Program.Path, "boot", s.BootID, "upgraded_from", s.UpgradedFrom)
	if s.PutBackFrom != "" {
		log.Warn("the new binary failed, and was rolled back to this one", "in_place_of", s.PutBackFrom, "which", s.PutBackWhy)
	} else if s.Stuck != "" {
		log.Error("automatic rollback failed, this unhealthy binary keeps serving", "which", s.Stuck)
	}
	if o.c.disabledBy != nil {
		log.Warn("upgrades are disabled until the server is restarted", "because", o.c.disabledBy)
	}
	if o.c.AllowUnsigned {
		log.Warn("unsigned archives are allowed", "until", "a signed release was installed")
	}
	if err := s.MarkNotified(); err != nil {
		log.Warn("cannot acknowledge the automatic rollback in the journal, the next start reports it again", "error", err)
	}
}

// startupGrace is how long a binary on trial postpones reading the record, unless it is ready earlier. Clients have
// been waiting since the restart, so their responses take priority over disk access.
const startupGrace = 250 * time.Millisecond

// loop takes steps until ctx is done, and retries failed steps with back-off. Its only error is a *turn.FatalError.
func (o *Orchestrator) loop(ctx context.Context) error {
	reader := o.record.NewReader()
	failures := 0
	for ctx.Err() == nil {
		if o.started.UpgradedFrom != "" && reader.Cold() {
			_ = o.health.ReadyWithin(ctx, startupGrace)
		}
		o.trial.WatchBake(ctx)
		o.bake.Wake()
		timeout, err := o.step(ctx, reader)
		if err == nil {
			failures = 0
			o.noteShortage(nil)
			reader.Await(ctx, timeout)
			continue
		}
		if errors.Is(err, tracking.ErrConflict) { // Invalidate would make a leader reread every report
			reader.InvalidateOwn()
		} else {
			reader.Invalidate()
		}
		if errors.As(err, new(*turn.FatalError)) {
			return err
		}
		if ctx.Err() != nil || errors.Is(err, tracking.ErrConflict) { // another writer was first
			continue
		}
		o.turn.Undrain() // clients must not wait while the step is retried
		o.rolling.Undrain()
		o.timers.interrupt()
		o.noteShortage(err)
		if errors.As(err, new(readError)) {
			o.rolling.Interrupt()
			o.trial.RecordUnreadable(ctx, err, o.snapshot.Load().Run)
		}
		repeated, delay := failures > 0, backoff.Delay(failures, 50*time.Millisecond, 5*time.Second)
		failures++
		if !repeated || o.c.Disabled == nil { // log only once if disabled, which lasts until a restart
			o.c.Logger.Warn("upgrade step failed, retrying", "after", delay, "error", err)
		}
		wait.For(ctx, delay)
	}
	return nil
}

// step is one iteration of the control loop: it observes the state, chooses the next action and performs it. It returns
// how long the loop may then wait for a change, as the timeout for record.Reader.Await.
func (o *Orchestrator) step(ctx context.Context, reader *record.Reader) (time.Duration, error) {
	if err := reader.Subscribe(ctx); err != nil {
		return 0, o.readFailed(ctx, err)
	}
	v, err := o.observeBy(ctx, reader.Read)
	if err != nil {
		return 0, o.readFailed(ctx, err)
	}
	o.updateSnapshot(&v)
	o.turn.CollectOutput(ctx, &v)
	unproven := o.rolling.Observe(ctx, &v) // before ReportCuts, to claim work cut by a rolling restart
	o.turn.ReportCuts(ctx)
	if o.fleet != nil {
		o.fleet.Follow(ctx, &v)
		o.fleet.Observe(&v)
	}
	if v.Run.Status != tracking.None && v.Leads() {
		o.record.AddToHistory(ctx, &v.Run)
	}
	eventsDue := o.events.Observe(ctx, &v)
	o.staging.CancelObsolete(&v.Run)
	if !unproven || v.Local.OnTrial { // this releases the old process of a hand-over
		o.trial.RecordRead()
	}
	o.turn.NoteEnded(&v.Run)
	o.turn.ListLocalRollback(ctx, &v)
	if err := o.trial.Observe(ctx, &v); err != nil {
		return 0, o.readFailed(ctx, err)
	}
	o.turn.ObserveEscape(ctx, &v)
	o.successor.Observe(&v)
	o.bake.Observe(&v)
	o.progress.Observe(ctx, &v)
	v.Local.Standing = o.standing()
	// Reread the run at the next step: a trial's clock runs only while the record is readable, and a stalled replica
	// reports no changes.
	if v.Local.Trial != nil || v.Local.Standing.Stalled || v.PollsRestart() {
		reader.InvalidateRun()
	}

	s := o.decide(ctx, &v)
	reader.SetPolling(v.Polling(s))
	if s.Do == decide.ActNothing {
		return decide.Soonest(decide.Soonest(s.Wait, o.peers.NudgeGranted(ctx, &v)), eventsDue), nil
	}
	err = o.do(ctx, &v, s)
	// A local failure must not keep the leader from coordinating: time limits and cancellations must still take effect.
	failedLocally := err != nil && s.Do != decide.ActSwap && ctx.Err() == nil && !errors.Is(err, tracking.ErrConflict)
	if failedLocally && !errors.As(err, new(*turn.FatalError)) {
		if c := v.Coordinate(); c.Do == decide.ActSwap {
			err = errors.Join(err, o.do(ctx, &v, c))
		}
	}
	return -1, err
}

// decide returns the next step for v. Some inputs, such as the Ready hook and queries to other members, are too costly
// for every iteration. It gathers them only if the chosen step depends on them, and then chooses again.
func (o *Orchestrator) decide(ctx context.Context, v *decide.View) decide.Step {
	o.turn.ObserveBusy(v)
	s := decide.Next(*v)
	changes := s.Do == decide.ActPrepare || s.Do == decide.ActRequestRestart && !v.Local.Drained
	// A server that is not ready gets no new binary.
	if changes && !health.Waives(v.Run) && v.Outdated() == "" {
		if err := o.health.Ready(ctx); err != nil {
			v.Local.NotReadyReason = err.Error()
			s = decide.Next(*v)
		}
	}
	if changes && v.Local.NotReadyReason == "" || s.Do == decide.ActCatchUp {
		if o.turn.AskBusy(ctx, v) {
			s = decide.Next(*v)
		}
	}
	restarts := s.Do == decide.ActPrepare || s.Do == decide.ActRequestRestart && !v.Local.Drained || v.Permits(s)
	if v.Automatic() && restarts {
		if !o.feed.Confirm(ctx, *v) {
			return decide.Step{Wait: time.Second}
		}
	}
	if witnesses, transfer := v.Witnesses(s); len(witnesses) > 0 {
		o.progress.Confirm(ctx, v, witnesses, o.successor.Question(*v, transfer))
		s = decide.Next(*v)
	} else if voters := v.ReliedOn(s); len(voters) > 0 {
		o.progress.CountStopping(ctx, v, voters)
		s = decide.Next(*v)
	}
	if witnesses := v.RestartWitnesses(s); len(witnesses) > 0 {
		o.progress.Confirm(ctx, v, witnesses, peer.Question{})
		s = decide.Next(*v)
	}
	// Before a run ends, query the unhealthy members, so that its result does not list a serving member as down.
	ends := s.Run.Status == tracking.Failed || s.Run.Status == tracking.Finished
	if s.Do == decide.ActSwap && ends && v.Run.Status == tracking.Working {
		probed := *v
		o.probeUnhealthy(ctx, &probed, peer.IsReady)
		if again := decide.Next(probed); again.Do == s.Do && again.Run.Status == s.Run.Status {
			return again
		}
	}
	return s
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
	err := o.turn.Do(ctx, v, s)
	if err == nil && s.Do == decide.ActSwap && s.Run.ID != v.Run.ID && len(v.Members) > decide.LargeCluster {
		o.peers.Nudge(ctx, v.Members) // idle members would learn late of the new run
	}
	return err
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
	w := &tracking.Waiting{
		Reason: api.ReasonOutOfResources, Member: o.self, Because: []string{o.self}, Since: time.Now().UTC(),
		Message: o.self + " cannot continue: " + err.Error(), Do: remedy + "; it retries automatically",
	}
	// Keep the first message, because each attempt names a different temporary file.
	if was := o.shortage.Load(); was == nil || was.Do != w.Do {
		o.shortage.Store(w)
	}
}
