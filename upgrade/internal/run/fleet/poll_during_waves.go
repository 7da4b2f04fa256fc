package fleet

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// The polling intervals of a member in the next wave, and of a leader while a wave is in progress.
const (
	nextWaveInterval = time.Second
	leaderInterval   = 200 * time.Millisecond
)

// pollDuringWaves runs until ctx is done, and polls the record frequently whenever a run would otherwise wait for this
// member. Changes normally arrive with heartbeats, which can be most of a minute apart in a large fleet. That would
// delay every wave, a batch of members that upgrade together.
func (m *Member) pollDuringWaves(ctx context.Context) {
	var lastNudge *tracking.Revision // the last revision of this member's nudge key
	pause := nextWaveInterval
	for wait.For(ctx, pause) == nil {
		view := m.lastView()
		finishesStaging := view.Uploader() == m.id || view.Leads()
		waveInProgress := view.InWaves() && len(view.Run.Turns) > 0
		awaitsMembers := waveInProgress || awaitsFetches(&view)

		switch {
		case finishesStaging && view.StagedInStore() != nil:
			// The archive is in the store, so staging can end.
			pause = leaderInterval
			m.finishStaging(ctx, view.Run)
		case view.Leads() && awaitsMembers:
			// The leader must learn quickly that the members have finished their turns or fetches.
			pause = leaderInterval
			_, _, _ = m.backend.Record().Wait(ctx, "") // makes the backend check for changes and wake the loop
		case view.ComesNext():
			// This member gets a turn soon, and a nudge announces it before the next heartbeat would.
			pause = nextWaveInterval
			lastNudge = m.rereadIfNudged(ctx, lastNudge)
		default:
			// No poll is needed. Without lastNudge, the member rereads the record as soon as it comes next again.
			pause = nextWaveInterval
			lastNudge = nil
		}
	}
}

// rereadIfNudged has the control loop reread the record if this member's nudge key has another revision than last, or
// last is nil. It returns the revision to pass to the next call.
func (m *Member) rereadIfNudged(ctx context.Context, last *tracking.Revision) *tracking.Revision {
	_, revision, err := m.backend.Record().Load(ctx, nudgeKey(m.id))
	changed := last == nil || *last != revision
	if err != nil || !changed {
		return last
	}
	m.Reread()
	return &revision
}

// awaitsFetches reports whether the leader may be waiting for members to fetch the archive and run their checks. That
// happens in an active run whose members delay the download until their wave. The leader then polls more often.
func awaitsFetches(v *decide.View) bool {
	return v.FetchesByWave() && v.Run.Status == tracking.Working && v.Run.Wish == tracking.Go
}
