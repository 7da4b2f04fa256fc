package bake

import (
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
)

// An unreadyStreak is an unbroken period in which the binary is not ready.
type unreadyStreak struct {
	cause    error
	total    time.Duration
	blamable time.Duration // the part since the record was last unreadable
}

// A tickState is what the Monitor keeps from one tick of an observation to the next.
type tickState struct {
	run        string // journal.Bake.Run
	lastTick   time.Time
	clockSteps time.Duration // see adjustForClockStep

	interval     time.Duration // between two ticks
	unreadyLimit time.Duration // a streak of this length is a fault
	streak       unreadyStreak
	recent       unreadyWindow

	finding consequence.Finding // of the last tick
	ticks   int                 // since finding last changed
}

// beginTicks returns the state at the beginning of the observation bake.
func (m *Monitor) beginTicks(bake journal.Bake) *tickState {
	m.resetSpent()
	state := &tickState{
		run:          bake.Run,
		lastTick:     time.Now(),
		clockSteps:   m.c.Started.Clock.Stepped(),
		interval:     time.Second,
		unreadyLimit: limits.MaxUnready,
	}
	if !bake.IsWatch() { // a short bake time needs shorter periods
		state.interval = min(max(bake.Time/20, 50*time.Millisecond), maxTick)
		state.unreadyLimit = min(bake.Time/limits.UnreadyDivisor, limits.MaxUnready)
	}
	state.recent.window = 2 * state.unreadyLimit
	return state
}

// tick checks the observed binary once. It clears m.ticks when the observation is over.
func (m *Monitor) tick(ctx context.Context) response.Finding {
	started := m.c.Started
	state := m.ticks
	state.clockSteps = m.adjustForClockStep(state.clockSteps)

	current := started.Journal.Now()
	elapsed := min(time.Since(state.lastTick), 3*maxTick) // the process may have been frozen
	state.lastTick = time.Now()

	bake := current.Bake
	switch {
	case !bake.Active() || bake.Run != state.run:
		m.ticks = nil
	case !current.Idle():
		// This member has begun a turn of another run, so the observation stands still.
	case m.isObsolete(bake):
		m.edit(bake, func(b *journal.Bake) { *b = journal.Bake{} })
	case bake.Restarted != "":
		m.awaitSettings(ctx, bake)
	case bake.IsWatch():
		return m.tickWatch(ctx, bake, state, elapsed)
	default:
		return m.tickBakeTime(ctx, bake, state, elapsed)
	}
	return response.Finding{}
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
func (m *Monitor) tickWatch(
	ctx context.Context, bake journal.Bake, state *tickState, elapsed time.Duration,
) response.Finding {
	state.interval = wait.Routine // a bake time may have preceded the watch
	m.countDown(bake, elapsed)
	m.noteHealth(bake, m.hasStayedHealthy())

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
	return m.findingInWatch(bake)
}

// tickBakeTime is one tick of a bake time. It checks readiness and crashes. elapsed is the time since the last tick.
func (m *Monitor) tickBakeTime(
	ctx context.Context, bake journal.Bake, state *tickState, elapsed time.Duration,
) response.Finding {
	runsRelease := bake.Failed == "" // otherwise this member has rolled back
	m.countDown(bake, elapsed)
	if runsRelease {
		m.noteHealth(bake, m.hasStayedHealthy())
	}

	found := m.findSymptoms(ctx, bake, state, elapsed)
	if runsRelease {
		m.recordUnready(state.streak, state.unreadyLimit)
	}

	var finding response.Finding
	if state.handlingDue(found) {
		finding = m.findingInBakeTime(ctx, found)
	}

	// The alarm has to be up to date before it is sent, and before the bake time ends.
	updateAlarm := finding.Then
	finding.Then = func(ctx context.Context, outcome response.Outcome) {
		if updateAlarm != nil {
			updateAlarm(ctx, outcome)
		}
		m.notify(ctx)
		m.finishBakeTimeIfOver(state)
	}
	return finding
}

// finishBakeTimeIfOver ends a bake time that has no time left.
func (m *Monitor) finishBakeTimeIfOver(state *tickState) {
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
	found := m.fault(bake, streak, limit)
	found.outage = streak.total >= limit && streak.blamable < limit

	// The margin of a tick lets an unbroken streak become a fault first.
	recentlyUnready := state.recent.add(streak.cause, elapsed)
	if found.finding == consequence.None && recentlyUnready > limit+state.interval {
		found.finding = consequence.Flapping
		found.text = fmt.Sprintf("%s was not ready on %s for more than half of the last %v: %v",
			bake.Version, m.c.Self, state.recent.window, state.recent.cause)
	}
	return found
}

// handlingDue notes what this tick has found, and reports whether to handle it now. That is costly, so it happens when
// the symptoms change, and otherwise every slowTicks ticks.
func (s *tickState) handlingDue(found symptoms) bool {
	if found.finding != s.finding {
		s.finding = found.finding
		s.ticks = 0
	}

	// A new fault is handled at every tick, because just after a start, the record or the members may not respond yet.
	faulty := found.finding != consequence.None && found.finding != consequence.Flapping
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

// fault returns how the release has failed its bake time on this member. The result is zero if it has not.
func (m *Monitor) fault(bake journal.Bake, streak unreadyStreak, unreadyLimit time.Duration) symptoms {
	switch {
	case bake.Failed != "": // this member has rolled back, and the others must follow
		return symptoms{finding: consequence.KeepsCrashing, text: m.describeLocalRollback(bake)}
	case bake.Crashing && bake.CrashFailure().Why != "":
		text := fmt.Sprintf("%s %s on %s", bake.Version, bake.CrashFailure().Why, m.c.Self)
		return symptoms{finding: consequence.KeepsCrashing, text: text}
	case streak.total >= unreadyLimit:
		text := fmt.Sprintf("%s has not been ready on %s for %v: %v", bake.Version, m.c.Self, unreadyLimit, streak.cause)
		return symptoms{finding: consequence.StaysUnready, text: text}
	}

	if text := m.totalFailure(bake); text != "" {
		return symptoms{finding: consequence.Unserved, text: text}
	}
	return symptoms{}
}
