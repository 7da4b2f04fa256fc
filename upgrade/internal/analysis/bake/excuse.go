package bake

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// Setback describes the last automatic rollback of this member, for other members. Excused means that the release may
// not have been at fault, and Pending that this is still being determined.
func (m *Monitor) Setback() api.PeerSetback {
	b := m.c.Started.Journal.Now().Setback
	pending := b.Monitors(m.c.Started.Identity.Version, journal.Unready) ||
		b.Symptom == "" && !b.Excused && time.Since(b.At) < limits.ExcuseWait
	return api.PeerSetback{Version: b.Version, At: b.At, Excused: b.Excused, Pending: pending}
}

// recordUnready writes the readiness error to the journal once the new binary has been unready for limit in a row, and
// removes it when the streak ends. After a rollback run, which leaves no other trace in the journal, the previous
// binary uses it to detect that it fails in the same way.
func (m *Monitor) recordUnready(streak unreadyStreak, limit time.Duration) {
	s := m.c.Started
	noted := s.Journal.Now().Setback.Version == s.Identity.Version
	fails := streak.blamable >= limit || noted && streak.cause != nil
	if noted == fails {
		return
	}
	_ = s.Journal.Note(func(j *journal.Journal) { // on error, the release cannot be excused
		j.Setback = journal.Setback{}
		if fails {
			j.NoteSetback(s.Identity.Version, journal.NotReady(streak.cause))
		}
	})
}

// excuseIfSameFailure runs in the previous binary after an automatic rollback. If this binary does not become ready
// either, it marks the rolled-back release as not at fault, so that it may be retried. If the release was rolled back
// for crashing, it only waits for the observation period to pass and then ends it, since a crash of this binary is
// counted at its next start.
func (m *Monitor) excuseIfSameFailure(ctx context.Context) {
	s := m.c.Started
	b := s.Journal.Now().Setback
	same := false
	switch version := s.Identity.Version; {
	case b.Monitors(version, journal.Unready):
		same = m.staysUnready(ctx, b)
	case b.Monitors(version, journal.Crashes):
		for time.Since(b.At) < b.Within && s.Journal.Now().Setback.At.Equal(b.At) && wait.For(ctx, maxTick) == nil {
		}
	default:
		return
	}
	if ctx.Err() != nil {
		return
	}
	_ = s.Journal.Note(func(j *journal.Journal) { // on error, the next start compares again
		if !j.Setback.At.Equal(b.At) {
			return
		}
		j.Setback.Symptom = ""
		if same {
			j.Excuse(b.Version)
		}
	})
	if same {
		m.c.Log.Warn("this binary is not ready either, so the rolled-back release may be retried", "version", b.Version)
	}
}

// staysUnready reports whether this restored binary is not ready for longer than a slow start would explain. That
// suggests that the environment was at fault, rather than the release. If its error matches that of the rolled-back
// release in b, the limit is a multiple of its last startup time. Otherwise it is the whole time that a new binary gets.
func (m *Monitor) staysUnready(ctx context.Context, b journal.Setback) bool {
	s := m.c.Started
	changed, unready := s.At, true // a binary that is starting is not ready
	if b.At.After(changed) {
		changed = b.At
	}
	for end := time.Now().Add(limits.ExcuseTimeout); time.Now().Before(end); wait.For(ctx, time.Second) {
		err := m.c.Health.Ready(ctx)
		limit := b.Within
		if err != nil && b.Took > 0 && b.HadReadyError(err) {
			limit = min(max(limits.ExcuseStartFactor*b.Took, limits.ExcuseStableTime), limit)
		}
		switch lasted := time.Since(changed); {
		case ctx.Err() != nil, !unready && err == nil && lasted >= limits.ExcuseStableTime:
			return false
		case unready && s.Progressing(b.Within):
			changed = time.Now()
			unready = err != nil
		case unready && lasted >= limit:
			return true
		case unready != (err != nil):
			changed = time.Now()
			unready = err != nil
		}
	}
	return false
}
