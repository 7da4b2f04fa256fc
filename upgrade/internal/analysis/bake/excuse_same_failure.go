package bake

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// Setback describes the last automatic rollback of this member, for other members. Excused means that the release may
// not have been at fault, and Pending that this is still being determined.
func (m *Monitor) Setback() peerapi.Setback {
	setback := m.c.Started.Journal.Now().Setback
	comparesReadiness := setback.Monitors(m.c.Started.Identity.Version, journal.Unready)
	mayBeExcused := setback.Symptom == "" && !setback.Excused && time.Since(setback.At) < limits.ExcuseWait

	return peerapi.Setback{
		Version: setback.Version,
		At:      setback.At,
		Excused: setback.Excused,
		Pending: comparesReadiness || mayBeExcused,
	}
}

// recordUnready writes the readiness error to the journal once the new binary has been unready for limit in a row, and
// removes it when the streak ends. After a rollback run, which leaves no other trace in the journal, the previous
// binary uses it to detect that it fails in the same way.
func (m *Monitor) recordUnready(streak unreadyStreak, limit time.Duration) {
	store := m.c.Started.Journal
	version := m.c.Started.Identity.Version
	recorded := store.Now().Setback.Version == version
	streakContinues := recorded && streak.cause != nil
	failing := streak.blamable >= limit || streakContinues
	if failing == recorded {
		return
	}

	// On error, the release cannot be excused.
	_ = store.Note(func(j *journal.Journal) {
		j.Setback = journal.Setback{}
		if failing {
			j.NoteSetback(version, journal.NotReady(streak.cause))
		}
	})
}

// excuseIfSameFailure monitors the previous binary after an automatic rollback. If this binary does not become ready
// either, it marks the rolled-back release as not at fault, so that the release may be retried.
func (m *Monitor) excuseIfSameFailure(ctx context.Context) {
	store := m.c.Started.Journal
	version := m.c.Started.Identity.Version
	setback := store.Now().Setback // the last automatic rollback on this machine

	sameFailure := false
	switch {
	case setback.Monitors(version, journal.Unready):
		sameFailure = m.staysUnready(ctx, setback)
	case setback.Monitors(version, journal.Crashes):
		// The release kept crashing. If this binary crashes too, its next start counts that, so this process only
		// waits until the monitoring period is over.
		m.awaitEndOfSetback(ctx, setback)
	default:
		return // this binary is not being monitored
	}
	if ctx.Err() != nil {
		return
	}

	// Record the outcome. If the write fails, the next start monitors the binary again.
	_ = store.Note(func(j *journal.Journal) {
		if !j.Setback.At.Equal(setback.At) { // another rollback has happened meanwhile
			return
		}
		j.Setback.Symptom = "" // this ends the monitoring
		if sameFailure {
			j.Excuse(setback.Version)
		}
	})
	if sameFailure {
		m.c.Log.Warn("this binary is not ready either, so the rolled-back release may be retried",
			"version", setback.Version)
	}
}

// awaitEndOfSetback waits until the period in which crashes count for setback has passed, the journal has another
// setback, or ctx is done.
func (m *Monitor) awaitEndOfSetback(ctx context.Context, setback journal.Setback) {
	for time.Since(setback.At) < setback.Within {
		current := m.c.Started.Journal.Now().Setback
		if !current.At.Equal(setback.At) {
			return
		}
		if wait.For(ctx, maxTick) != nil {
			return
		}
	}
}

// staysUnready reports whether this restored binary is not ready for longer than a slow start would explain. That
// suggests that the environment was at fault, rather than the release of setback.
func (m *Monitor) staysUnready(ctx context.Context, setback journal.Setback) bool {
	wasReady := false // a binary that is starting is not ready

	// lastChange is when the readiness last changed. It begins at the start or the rollback, whichever was later.
	lastChange := m.c.Started.At
	if setback.At.After(lastChange) {
		lastChange = setback.At
	}

	deadline := time.Now().Add(limits.ExcuseTimeout)
	for time.Now().Before(deadline) {
		err := m.c.Health.Ready(ctx)
		if ctx.Err() != nil {
			return false
		}

		readyNow := err == nil
		lasted := time.Since(lastChange) // how long the binary has been in the state that wasReady describes
		switch {
		case wasReady && readyNow && lasted >= limits.ExcuseStableTime:
			return false // the binary is stably ready
		case !wasReady && m.c.Started.Progressing(setback.Within):
			// The application reports that it is still starting, so the time so far does not count.
			lastChange = time.Now()
		case !wasReady && lasted >= startupAllowance(setback, err):
			return true // the binary has been unready for longer than a start may take
		case readyNow != wasReady:
			lastChange = time.Now() // the readiness has just changed, so a new period begins
		}
		wasReady = readyNow

		wait.For(ctx, time.Second)
	}
	return false // the binary has kept alternating or starting until the deadline, which proves nothing
}

// startupAllowance returns how long the restored binary may be unready before that excuses the release of setback.
// readyErr is the latest result of its Ready hook.
func startupAllowance(setback journal.Setback, readyErr error) time.Duration {
	sameError := readyErr != nil && setback.HadReadyError(readyErr)
	if !sameError || setback.Took <= 0 {
		return setback.Within // the whole time that a new binary gets
	}

	// It fails with the error of the release, so a multiple of its last startup time is enough.
	slowStart := max(limits.ExcuseStartFactor*setback.Took, limits.ExcuseStableTime)
	return min(slowStart, setback.Within)
}
