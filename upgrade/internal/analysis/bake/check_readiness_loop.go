package bake

import (
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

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

	awaitsRecovery := state.awaitsRecovery()
	latest := m.bake()
	if m.upToDate(latest).Left <= 0 && !awaitsRecovery {
		m.finish(latest)
	}
}

// awaitsRecovery reports whether a current period of unreadiness extends the bake time, to see whether the binary
// recovers. It does so until that period has lasted twice the limit.
func (s *tickState) awaitsRecovery() bool {
	return s.streak.total != 0 && s.streak.total <= 2*s.unreadyLimit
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

	streak.addFailure(readyErr, elapsed)

	// If the cluster's shared record is unreadable too, the time so far is not blamed on the release.
	ctx, cancel := wait.Within(ctx, limits.ReadyTimeout)
	defer cancel()
	if _, err := m.c.Record.Revision(ctx); err != nil {
		streak.blamable = 0
	}
}

// addFailure extends the streak by a failed check, which came elapsed after the previous check. The time before the
// first failure does not count, so that one adds only a nanosecond, which marks the streak as begun.
func (s *unreadyStreak) addFailure(cause error, elapsed time.Duration) {
	if s.cause == nil {
		elapsed = time.Nanosecond
	}
	s.cause = cause
	s.total += elapsed
	s.blamable += elapsed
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
