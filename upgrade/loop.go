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

// Run does this member's part in upgrades until ctx is done, and then returns nil.
// Without it nothing moves. Call it once, and wait for it before main returns.
//
// It returns an error only if the server cannot go on: Stop was called, and neither the
// new program nor the old one could be started. The process must end then. If somebody
// else restarts the process, Run waits for ctx.
func (o *Orchestrator) Run(ctx context.Context) error {
	o.announce()
	defer o.binaries.Lock()()
	o.started.Trial.Runs()
	o.started.LeaveSignals()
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

	looping, cancel := context.WithCancel(record.ForLoop(ctx))
	background, retire := context.WithCancel(looping)
	defer retire()
	go func() {
		select {
		case <-o.shutdown.Requested():
			cancel()
		case <-o.asOld.Retired(): // its heartbeats would hide a crash of its successor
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
	go o.notices.WatchLocal(background, func() (tracking.Run, *tracking.Waiting) {
		r := o.snapshot.Load().Run
		return r, localWait(o.life, o.shortage.Load(), r)
	})
	defer cancel()
	err := o.loop(looping)
	if err == nil {
		err = o.shutdown.Park(ctx)
	}
	if !o.c.inCatchUp { // after CatchUp the server goes on
		o.old.Stop(o.started.OnTrial())
	}
	if err != nil {
		return fmt.Errorf("upgrade: %w", err)
	}
	o.turn.LogInterrupted()
	o.turn.Undrain()
	o.rolling.Undrain()
	return nil
}

// runInBackground calls run in a goroutine. await waits for its end, since it writes files; but not for a disk
// or a hook that hangs.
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

// announce logs how this process has started, and notes that the application knows of an automatic
// rollback by now.
func (o *Orchestrator) announce() {
	s, log := o.started, o.c.Logger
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
	if err := s.Told(); err != nil {
		log.Warn("cannot acknowledge the automatic rollback in the journal, the next start reports it again", "error", err)
	}
}

// startupGrace is how long a binary on trial leaves the record alone, unless it is ready earlier.
// Clients have waited since the restart, and their answers go before any wait for the disk.
const startupGrace = 250 * time.Millisecond

// loop does one step after the other until ctx is done. It returns only a *turn.FatalError.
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
		if errors.Is(err, tracking.ErrConflict) { // a leader would read every report again
			reader.InvalidateOwn()
		} else {
			reader.Invalidate()
		}
		if errors.As(err, new(*turn.FatalError)) {
			return err
		}
		if ctx.Err() != nil || errors.Is(err, tracking.ErrConflict) { // somebody else has written first
			continue
		}
		o.turn.Undrain() // clients do not wait for our problems
		o.rolling.Undrain()
		o.timers.interrupt()
		o.noteShortage(err)
		if errors.As(err, new(readError)) {
			o.rolling.Interrupt()
			o.trial.RecordUnreadable(ctx, err, o.snapshot.Load().Run)
		}
		repeated, delay := failures > 0, backoff.Delay(failures, 50*time.Millisecond, 5*time.Second)
		failures++
		if !repeated || o.c.Disabled == nil { // that cause lasts until a restart
			o.c.Logger.Warn("upgrade step failed, retrying", "after", delay, "error", err)
		}
		wait.For(ctx, delay)
	}
	return nil
}

// step observes, decides, and does one step. It returns the timeout for record.Reader.Await.
func (o *Orchestrator) step(ctx context.Context, reader *record.Reader) (time.Duration, error) {
	if err := reader.Subscribe(ctx); err != nil {
		return 0, o.readFailed(ctx, err)
	}
	v, err := o.observeBy(ctx, reader.Read)
	if err != nil {
		return 0, o.readFailed(ctx, err)
	}
	o.updateSnapshot(v)
	o.turn.CollectOutput(ctx, v)
	unproven := o.rolling.Observe(ctx, &v) // first, since it takes the cuts of a rolling restart
	o.turn.ReportCuts(ctx)
	if o.fleet != nil {
		o.fleet.Follow(ctx, v)
		o.fleet.Observe(&v)
	}
	if v.Run.Status != tracking.None && v.Leads() {
		o.record.AddToHistory(ctx, v.Run)
	}
	eventsDue := o.events.Observe(ctx, v)
	o.staging.CancelObsolete(v.Run)
	if !unproven || v.Local.OnTrial { // this releases the old process of a hand-over
		o.trial.RecordRead()
	}
	o.turn.NoteEnded(v.Run)
	if err := o.trial.Observe(ctx, &v); err != nil {
		return 0, o.readFailed(ctx, err)
	}
	o.successor.Observe(&v)
	o.progress.Observe(ctx, v)
	v.Local.Standing = o.standing()
	// The time of a trial counts only while the record can be read, and a stalled replica reports no change.
	if v.Local.Trial != nil || v.Local.Standing.Stalled || v.PollsRestart() {
		reader.InvalidateRun()
	}

	s := o.decide(ctx, &v)
	reader.SetPolling(v.Polling(s))
	if s.Do == decide.ActNothing {
		return decide.Soonest(decide.Soonest(s.Wait, o.peers.NudgeGranted(ctx, v)), eventsDue), nil
	}
	err = o.do(ctx, v, s)
	// What this machine cannot do must not keep it from coordinating: limits still run out, and
	// cancellations still take effect.
	if err != nil && s.Do != decide.ActSwap && ctx.Err() == nil &&
		!errors.Is(err, tracking.ErrConflict) && !errors.As(err, new(*turn.FatalError)) {
		if c := v.Coordinate(); c.Do == decide.ActSwap {
			err = errors.Join(err, o.do(ctx, v, c))
		}
	}
	return -1, err
}

// decide returns the next step. Some things are too costly to observe each time, so it asks for them
// only if the step depends on them, and then decides again.
func (o *Orchestrator) decide(ctx context.Context, v *decide.View) decide.Step {
	o.turn.ObserveBusy(v)
	s := decide.Next(*v)
	changes := s.Do == decide.ActPrepare || s.Do == decide.ActAsk && !v.Local.Drained
	// A server that is not ready gets no new binary.
	if changes && !health.Waives(v.Run) && v.Outdated() == "" {
		if err := o.health.Ready(ctx); err != nil {
			v.Local.Unwell = err.Error()
			s = decide.Next(*v)
		}
	}
	if (changes && v.Local.Unwell == "" || s.Do == decide.ActCatchUp) && o.turn.AskBusy(ctx, v) {
		s = decide.Next(*v)
	}
	restarts := s.Do == decide.ActPrepare || s.Do == decide.ActAsk && !v.Local.Drained || v.Permits(s)
	if v.Automatic() && restarts && !o.feed.Confirm(ctx, *v) {
		return decide.Step{Wait: time.Second}
	}
	if witnesses, transfer := v.Witnesses(s); len(witnesses) > 0 {
		o.progress.Confirm(ctx, v, witnesses, o.successor.Question(*v, transfer))
		s = decide.Next(*v)
	}
	if witnesses := v.RestartWitnesses(s); len(witnesses) > 0 {
		o.progress.Confirm(ctx, v, witnesses, peer.Question{})
		s = decide.Next(*v)
	}
	// The final result of a run calls no member down that serves.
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

// do has the part that owns it do the step s, which was decided from v.
func (o *Orchestrator) do(ctx context.Context, v decide.View, s decide.Step) error {
	switch s.Do {
	case decide.ActSweep:
		return o.staging.Sweep(ctx)
	case decide.ActCatchUp:
		return o.fleet.CatchUp(ctx, v)
	case decide.ActShut:
		return o.fleet.Shut(v)
	case decide.ActReopen:
		return o.fleet.Reopen()
	case decide.ActRestartSwap, decide.ActRestartAsk, decide.ActRestartUndrain, decide.ActRestart:
		return o.rolling.Do(ctx, v, s)
	}
	err := o.turn.Do(ctx, v, s)
	if err == nil && s.Do == decide.ActSwap && s.Run.ID != v.Run.ID && len(v.Members) > decide.LargeCluster {
		o.peers.Nudge(ctx, v.Members) // idle members would learn late of the new run
	}
	return err
}

// noteShortage remembers whether the last step has failed for lack of disk space or of file
// descriptors, for Status. The record cannot show that: it may be what cannot be written.
func (o *Orchestrator) noteShortage(err error) {
	var remedy string
	switch {
	case durable.NoRoom(err):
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
	// The first message stays: each try names another temporary file.
	if was := o.shortage.Load(); was == nil || was.Do != w.Do {
		o.shortage.Store(w)
	}
}
