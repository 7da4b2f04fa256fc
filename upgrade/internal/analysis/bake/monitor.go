package bake

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const (
	maxTick   = 5 * time.Second
	slowTicks = 6 // ticks between the costly checks of the application's data and of other members
)

// A Config has the parts that a Monitor uses.
type Config struct {
	Self    string
	Started *guard.Started

	LastRun func() tracking.Run // returns the run that the control loop last saw
	Observe func(context.Context) (decide.View, error)
	// These are methods of turn.Checker.
	WhyNoRollback, Unreadable func(context.Context) (why string, known bool)
	Vouches                   func() bool

	Unserved   func() string // canary.Analyzer.Unserved
	MinHealthy time.Duration
	Rollback   func(context.Context, api.RollbackOptions) (string, error)
	Disabled   bool // the application has turned automatic rollback off

	Cluster cluster.Membership
	Record  *record.Record
	Health  *health.Monitor
	Peers   *peer.Others
	Notices *events.Notices
	Log     record.Logger
}

// A Monitor observes the running binary after its acceptance. It is safe for concurrent use.
type Monitor struct {
	c          Config
	wakeup     chan struct{} // wakes Run
	dataWakeup chan struct{} // wakes pollReadable

	peerChecks    int       // calls of findPeerRollback
	loggedOutcome string    // the last one that rollBackInRun has logged
	readySince    time.Time // see awaitSettings

	mu    sync.Mutex
	spent time.Duration // elapsed time not yet subtracted from the journal's Bake.Left
}

// New returns a Monitor that does nothing until Run.
func New(c Config) *Monitor {
	return &Monitor{
		c:          c,
		wakeup:     make(chan struct{}, 1),
		dataWakeup: make(chan struct{}, 1),
	}
}

// Wake makes the Monitor reread the journal, because a bake time (the monitoring after an upgrade) may have begun.
func (m *Monitor) Wake() {
	wait.Signal(m.wakeup)
	wait.Signal(m.dataWakeup)
}

// bake returns the current state of the bake time from the journal.
func (m *Monitor) bake() journal.Bake { return m.c.Started.Journal.Now().Bake }

// Status returns the state of this member's bake time while that is running, after it has failed, and while its alarm
// lasts. Otherwise it returns nil.
func (m *Monitor) Status() *api.StatusBake {
	bake := m.bake()
	run := m.c.LastRun()
	status := &api.StatusBake{Version: bake.Version, Crashes: bake.Crashes, Alarm: bake.Alarm}
	if returned(bake, &run) {
		status.Alarm = m.describeReturn(bake)
		status.Returned = true
		return status
	}

	failed := bake.Failed != ""
	if !bake.Active() && !failed {
		return nil
	}
	if bake.IsWatch() && bake.Alarm == "" { // the run reports a failure in a watch
		return nil
	}

	if failed && status.Alarm == "" {
		status.Alarm = m.describeLocalRollback(bake)
	}
	if bake.Watches(m.c.Started.Identity.Version) && !bake.IsWatch() {
		left := max(m.upToDate(bake).Left, 0)
		status.Until = time.Now().Add(left).UTC()
	}
	return status
}

// upToDate returns bake with the time subtracted that has passed since it was saved.
func (m *Monitor) upToDate(bake journal.Bake) journal.Bake {
	m.mu.Lock()
	defer m.mu.Unlock()
	bake.Left -= m.spent
	return bake
}

// edit applies change to bake in the journal, unless that observation has ended meanwhile. change must not read the
// journal, which is locked.
func (m *Monitor) edit(bake journal.Bake, change func(*journal.Bake)) {
	// Try the change on a copy, to avoid a write that changes nothing.
	changed := bake
	change(&changed)
	if changed == bake {
		return
	}

	err := m.c.Started.Journal.Note(func(j *journal.Journal) {
		if j.Bake.Run == bake.Run {
			change(&j.Bake)
		}
	})
	if err != nil {
		m.c.Log.Warn("cannot record the bake time in the journal", "error", err)
	}
}

// Run monitors each bake time of this process until ctx is done. After a rollback, it also checks whether the restored
// binary fails too.
func (m *Monitor) Run(ctx context.Context) {
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { m.pollReadable(ctx) })

	var lastSetback time.Time
	for ctx.Err() == nil {
		// Each automatic rollback gets one comparison.
		setback := m.c.Started.Journal.Now().Setback
		if !setback.At.Equal(lastSetback) {
			lastSetback = setback.At
			background.Go(func() { m.excuseIfSameFailure(ctx) })
		}

		// A member that has undone a rollback has an alarm, but no observation that would send it.
		if m.bake().Restored {
			m.notify(ctx)
		}

		if bake := m.bake(); bake.Active() && m.c.Started.IsServer() {
			m.runObservation(ctx, bake)
			continue
		}

		select {
		case <-m.wakeup:
		case <-ctx.Done():
		}
	}
}

// An unreadyStreak is an unbroken period in which the binary is not ready.
type unreadyStreak struct {
	cause    error
	total    time.Duration
	blamable time.Duration // the part since the record was last unreadable
}

// A tickState is what runObservation keeps from one tick to the next.
type tickState struct {
	interval     time.Duration // between two ticks
	unreadyLimit time.Duration // a streak of this length is a fault
	streak       unreadyStreak
	recent       unreadyWindow

	faulty   bool // the last tick has found a fault
	flapping bool // the last tick has found intermittent readiness
	ticks    int  // since faulty or flapping last changed
}

// newTickState returns the state at the beginning of the observation bake.
func newTickState(bake journal.Bake) *tickState {
	state := &tickState{interval: time.Second, unreadyLimit: limits.MaxUnready}
	if !bake.IsWatch() { // a short bake time needs shorter periods
		state.interval = min(max(bake.Time/20, 50*time.Millisecond), maxTick)
		state.unreadyLimit = min(bake.Time/limits.UnreadyDivisor, limits.MaxUnready)
	}
	state.recent.window = 2 * state.unreadyLimit
	return state
}

// runObservation monitors the binary until its observation, whose initial state is first, is over.
func (m *Monitor) runObservation(ctx context.Context, first journal.Bake) {
	started := m.c.Started
	m.resetSpent()
	state := newTickState(first)
	lastTick := time.Now()
	clockSteps := started.Clock.Stepped()

	for ctx.Err() == nil {
		clockSteps = m.adjustForClockStep(clockSteps)
		started.OutliveStopSignal()

		current := started.Journal.Now()
		elapsed := min(time.Since(lastTick), 3*maxTick) // the process may have been frozen
		lastTick = time.Now()

		bake := current.Bake
		if !bake.Active() || bake.Run != first.Run {
			return
		}

		switch {
		case !current.Idle():
			// This member has begun a turn of another run, so the observation stands still.
		case m.isObsolete(bake):
			m.edit(bake, func(b *journal.Bake) { *b = journal.Bake{} })
		case bake.Restarted != "":
			m.awaitSettings(ctx, bake)
		case bake.IsWatch():
			m.tickWatch(ctx, bake, state, elapsed)
		default:
			m.tickBakeTime(ctx, bake, state, elapsed)
		}

		wait.For(ctx, state.interval)
		state.ticks++
	}
}

// isObsolete reports whether the binary of bake was replaced manually, or was committed while this machine was
// suspended.
func (m *Monitor) isObsolete(bake journal.Bake) bool {
	run := m.c.LastRun()
	replaced := bake.Failed == "" && bake.Version != m.c.Started.Identity.Version
	committed := run.Chain() == bake.Run && !run.Committed.IsZero()
	return replaced || committed
}

// tickWatch is one tick of the observation outside a bake time. elapsed is the time since the last tick.
func (m *Monitor) tickWatch(ctx context.Context, bake journal.Bake, state *tickState, elapsed time.Duration) {
	state.interval = time.Second // a bake time may have preceded the watch
	m.countDown(bake, elapsed)
	m.noteHealth(bake, m.hasStayedHealthy())
	m.rollBackInRun(ctx, bake)

	// An alarm from the bake time lasts until the binary has been ready for a whole window, and no longer crashes.
	if bake.Alarm != "" {
		m.checkReady(ctx, bake, &state.streak, elapsed)
		recentlyUnready := state.recent.add(state.streak.cause, elapsed)
		if recentlyUnready == 0 && !bake.Crashing {
			m.edit(bake, func(b *journal.Bake) { b.Alarm = "" })
		}
	}

	observation := m.upToDate(m.bake()).Observation()
	if !observation.Observed {
		m.finish(bake)
	}
}

// tickBakeTime is one tick of a bake time. It checks readiness and crashes, and on a failure raises the alarm and
// requests a rollback. elapsed is the time since the last tick.
func (m *Monitor) tickBakeTime(ctx context.Context, bake journal.Bake, state *tickState, elapsed time.Duration) {
	runsRelease := bake.Failed == "" // otherwise this member has rolled back
	m.countDown(bake, elapsed)
	if runsRelease {
		m.noteHealth(bake, m.hasStayedHealthy())
	}

	found := m.findSymptoms(ctx, bake, state, elapsed)
	if runsRelease {
		m.recordUnready(state.streak, state.unreadyLimit)
	}
	if state.handlingDue(found) {
		m.handleSymptoms(ctx, found)
	}
	m.notify(ctx)

	// A streak that began within the bake time extends it until the outcome is known.
	undecided := state.streak.total != 0 && state.streak.total <= 2*state.unreadyLimit
	latest := m.bake()
	if m.upToDate(latest).Left <= 0 && !undecided {
		m.finish(latest)
	}
}

// findSymptoms checks the binary's readiness, adds the result to state, and returns what is wrong on this member.
func (m *Monitor) findSymptoms(
	ctx context.Context, bake journal.Bake, state *tickState, elapsed time.Duration,
) symptoms {
	m.checkReady(ctx, bake, &state.streak, elapsed)

	streak := state.streak
	limit := state.unreadyLimit
	found := symptoms{
		fault:  m.fault(bake, streak, limit),
		outage: streak.total >= limit && streak.blamable < limit,
	}

	// The margin of a tick lets an unbroken streak become a fault first.
	recentlyUnready := state.recent.add(streak.cause, elapsed)
	if recentlyUnready > limit+state.interval {
		found.flapping = fmt.Sprintf("%s was not ready on %s for more than half of the last %v: %v",
			bake.Version, m.c.Self, state.recent.window, state.recent.cause)
	}
	return found
}

// handlingDue notes what this tick has found, and reports whether to handle it now. That is costly, so it happens when
// the symptoms change, and otherwise every slowTicks ticks.
func (s *tickState) handlingDue(found symptoms) bool {
	faulty := found.fault != ""
	flapping := found.flapping != ""
	if faulty != s.faulty || flapping != s.flapping {
		s.faulty = faulty
		s.flapping = flapping
		s.ticks = 0
	}

	// A new fault is handled at every tick, because just after a start, the record or the members may not respond yet.
	newFault := faulty && s.ticks < slowTicks
	return newFault || s.ticks%slowTicks == 0
}

// adjustForClockStep postpones the expiry of the bake time by any forward step of the wall clock, so that a clock jump
// does not end the monitoring early. It returns the sum of all steps so far, which the next call takes as before.
func (m *Monitor) adjustForClockStep(before time.Duration) (total time.Duration) {
	total = m.c.Started.Clock.Stepped()
	step := total - before

	bake := m.bake()
	if step > time.Second && bake.Run != "" {
		m.edit(bake, func(b *journal.Bake) { b.Lapses = b.Lapses.Add(step) })
		m.c.Record.Wake() // the watchdog may have exited since the step
	}
	return total
}

// countDown subtracts elapsed from the remaining time, and occasionally saves the result in the journal. While the
// upgrade is still in progress, it keeps the observation at its full length.
func (m *Monitor) countDown(bake journal.Bake, elapsed time.Duration) {
	inRun := m.runInProgress(bake)
	saveAfter := min(bake.Time/10, time.Minute)
	if bake.IsWatch() {
		saveAfter = time.Minute
	}

	// Collect the time in memory until it is worth a write.
	m.mu.Lock()
	m.spent += elapsed
	if inRun {
		m.spent = 0
	}
	var toSave time.Duration
	if m.spent >= saveAfter {
		toSave = m.spent
		m.spent = 0
	}
	m.mu.Unlock()

	expires := time.Now().Add(bake.Time + limits.MaxDowntime).UTC()
	serving := m.c.Started.Observed() && !m.leaving()
	m.edit(bake, func(b *journal.Bake) {
		// If the next start finds Running still set, it counts a crash.
		if serving && b.CountsEveryExit() && !m.c.Started.Ending() {
			b.Running = true
		}

		// Only the countdown of a bake time has a fixed expiry. Otherwise it moves along, once a minute.
		expiryMoves := inRun || b.IsWatch()
		if expiryMoves && expires.Sub(b.Lapses) > time.Minute {
			b.Lapses = expires
		}

		if inRun && !b.IsWatch() {
			b.Left = b.Time
		} else {
			b.Left -= toSave
		}
	})
}

// runInProgress reports whether the run that installed the binary of bake has yet to end.
func (m *Monitor) runInProgress(bake journal.Bake) bool {
	if bake.IsWatch() { // the control loop notes the end of its run
		return !bake.Observation().Late
	}

	run := m.c.LastRun()
	return run.Chain() == bake.Run && run.Status == tracking.Working
}

// resetSpent discards the time that countDown has not saved yet.
func (m *Monitor) resetSpent() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.spent = 0
}

// checkReady calls the application's Ready hook. A failure adds elapsed to streak, the current period of unreadiness,
// and a success resets it.
func (m *Monitor) checkReady(ctx context.Context, bake journal.Bake, streak *unreadyStreak, elapsed time.Duration) {
	// Readiness says nothing about the release if the previous binary was not ready either, or after a rollback.
	if !bake.WasReady || bake.Failed != "" {
		*streak = unreadyStreak{}
		return
	}

	readyErr := m.c.Health.Ready(ctx)
	if readyErr == nil || ctx.Err() != nil {
		*streak = unreadyStreak{}
		return
	}

	if streak.cause == nil {
		elapsed = time.Nanosecond // the streak may have begun just now
	}
	streak.cause = readyErr
	streak.total += elapsed
	streak.blamable += elapsed

	// If the cluster's shared record is unreadable too, the time so far is not blamed on the release.
	ctx, cancel := wait.Within(ctx, limits.ReadyTimeout)
	defer cancel()
	if _, err := m.c.Record.Revision(ctx); err != nil {
		streak.blamable = 0
	}
}

// fault returns why the release has failed its bake time on this member, or "" if it has not.
func (m *Monitor) fault(bake journal.Bake, streak unreadyStreak, unreadyLimit time.Duration) string {
	switch {
	case bake.Failed != "":
		return m.describeLocalRollback(bake)
	case bake.Crashing && bake.CrashFailure().Why != "":
		return fmt.Sprintf("%s %s on %s", bake.Version, bake.CrashFailure().Why, m.c.Self)
	case streak.total >= unreadyLimit:
		return fmt.Sprintf("%s has not been ready on %s for %v: %v", bake.Version, m.c.Self, unreadyLimit, streak.cause)
	}
	return m.totalFailure(bake)
}

// describeLocalRollback returns the alarm text for a release that failed its bake time, and was rolled back on this
// machine.
func (m *Monitor) describeLocalRollback(bake journal.Bake) string {
	running := m.c.Started.Identity.Version
	return fmt.Sprintf("%s %s on %s, which rolled back to %s", bake.Version, bake.Failed, m.c.Self, running)
}

// notify sends the bake time's alarm to the application, unless it was already sent.
func (m *Monitor) notify(ctx context.Context) {
	bake := m.bake()
	run := m.c.LastRun()
	alarm := bake.Alarm
	if returned(bake, &run) {
		alarm = m.describeReturn(bake)
	}
	if alarm == "" {
		return
	}

	// The ID is stable, so that the application is not notified twice.
	id := events.NoticeID(bake.Run, m.c.Self, bake.Failed)
	if bake.Notified == id {
		return
	}

	notice := api.Notice{ID: id, Type: "bake.alarm", Version: bake.Version, Reason: reasons.Baking, Text: alarm}
	if m.c.Notices.Send(ctx, notice) {
		m.edit(bake, func(b *journal.Bake) { b.Notified = id })
	}
}

// finish ends the bake time and logs its result, or ends the observation if bake is a watch.
func (m *Monitor) finish(bake journal.Bake) {
	if bake.Run != "" && !bake.IsWatch() {
		m.logResult(bake)
	}

	m.edit(bake, func(b *journal.Bake) {
		switch {
		case b.Failed == "" && !b.IsWatch():
			// The watch continues. Its Left is the negative of the time since the run.
			b.Left = min(b.Left, 0) - b.Time
			b.Time = 0
		case b.Failed == "" && b.Crashes == 0:
			*b = journal.Bake{}
		default:
			// A failure, and the number of crashes, stay in the journal until the next upgrade.
			b.Over = true
		}
	})
	m.resetSpent()
	m.c.Record.Wake()
}

// logResult logs how a bake time has ended, unless this member has rolled back with an alarm.
func (m *Monitor) logResult(bake journal.Bake) {
	switch {
	case bake.Alarm == "" && !bake.Crashing:
		m.c.Log.Info("bake.passed", "run", bake.Run, "version", bake.Version, "crashes", bake.Crashes)
	case bake.Failed == "":
		m.c.Log.Warn("the bake time has ended with an alarm",
			"run", bake.Run, "version", bake.Version, "alarm", bake.Alarm)
	}
}
