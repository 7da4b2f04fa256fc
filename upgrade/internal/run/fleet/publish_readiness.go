package fleet

import (
	"context"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const presenceInterval = time.Second

// readinessInterval returns the time between calls of the Ready hook, which may cost a database query. The interval
// grows with the fleet, as the duration of a run does, so each member makes about the same number of calls per run in a
// fleet of any size.
func readinessInterval(v *decide.View) time.Duration {
	busy := time.Duration(len(v.Members)) * 100 * time.Millisecond
	if v.Run.Status == tracking.Working || len(v.Run.Fleet.CatchingUp) > 0 {
		return busy
	}
	return max(time.Minute, 2*busy)
}

// Observe adds this member's fleet state to v.Local, from which the control loop decides its next step: the version
// that it could roll back to, whether rollback is forbidden, the status to publish, and its progress toward the fleet's
// target version.
func (m *Member) Observe(v *decide.View) {
	local := &v.Local
	stored := m.started.Journal.Now()

	setFallbackVersion(local, &stored)
	local.IrreversibleUnshared = m.mustShareIrreversible(*v)
	local.BarredVersion = stored.Barred()
	local.Outcomes = stored.Fleet.Outcomes

	m.mu.Lock()
	defer m.mu.Unlock()
	local.Presence = m.presence
	local.ArchiveUnshared = m.shared != v.Run.ID
	run, lines := m.Output.Get()
	local.Presence.OutputOf = run
	local.Presence.Output = strings.Join(lines, "\n")
	m.observeCatchUp(v)
}

// setFallbackVersion sets local.Fallback to the version that this member could roll back to, if there is one. The
// journal forbids that rollback with NoWayBack during a trial, and with Shut afterward.
func setFallbackVersion(local *decide.Local, stored *journal.Journal) {
	rollback := stored.Target()
	switch {
	case local.OnTrial && !stored.NoWayBack:
		local.Fallback = stored.OldVersion
	case rollback != nil && !rollback.Shut && stored.Idle():
		local.Fallback = rollback.OldVersion
	}
}

// presenceLoop keeps this member's readiness and status up to date until ctx is done. The control loop publishes them
// in the member's report. presenceLoop also notifies the application when the binary becomes outdated.
func (m *Member) presenceLoop(ctx context.Context) {
	var (
		lastReadyCheck time.Time
		retryWasDue    bool
		notifiedReason string // why the binary is outdated, as last sent to the application
	)
	began := time.Now()
	for ctx.Err() == nil {
		view := m.lastView()

		m.mu.Lock()
		ready := !m.presence.Unready
		m.mu.Unlock()
		if !ready || time.Since(lastReadyCheck) >= readinessInterval(&view) {
			ready = m.checkReadiness(ctx)
			lastReadyCheck = time.Now()
		}
		pause := presenceInterval
		if !ready {
			pause = pauseWhileUnready(began)
		}

		m.refreshPeerReport(ctx)
		duplicate := m.Record.Contested()
		m.setPresence(func(p *runstate.Presence) { p.Duplicate = duplicate })

		// An idle control loop would not notice that it may retry a rolled-back release.
		if retryDue := m.rolledBackRetryDue(); retryDue != retryWasDue {
			retryWasDue = retryDue
			m.Record.Wake()
		}

		if why := view.Outdated(); why != "" && why != notifiedReason {
			if m.Notices.Send(ctx, outdatedNotice(&view)) {
				notifiedReason = why
			}
		}
		wait.For(ctx, pause)
	}
}

// pauseWhileUnready returns the time between readiness checks of an unready server, which have been running since
// began. The pause is short at first, because a starting server is usually ready soon.
func pauseWhileUnready(began time.Time) time.Duration {
	return min(presenceInterval, max(time.Since(began)/4, health.MaxAge/5))
}

// rolledBackRetryDue reports whether this member may now retry a release whose rollback was excused.
func (m *Member) rolledBackRetryDue() bool {
	setback := m.started.Journal.Now().Setback
	return setback.Excused && m.started.Clock.Since(setback.At) >= limits.RetryGap
}

// checkReadiness calls the Ready hook, stores the result in this member's status, and reports whether it has passed.
func (m *Member) checkReadiness(ctx context.Context) bool {
	err := m.Health.Ready(ctx)
	m.setPresence(func(p *runstate.Presence) {
		p.Unready = err != nil
		if err == nil || m.notReady == nil { // keep the first error of a series
			m.notReady = err
		}
	})
	return err == nil
}

// outdatedNotice returns the notification that this member's binary is too old for the shared data.
func outdatedNotice(v *decide.View) api.Notice {
	return api.Notice{
		ID: events.NoticeID(v.Self, v.Local.Version, v.Run.Fleet.Oldest), Type: "fleet.outdated", Version: v.Local.Version,
		Reason: reasons.Outdated, Text: v.Outdated() + "; it should get no clients until it has caught up",
	}
}

// setPresence applies edit to this member's status. If the status changes, it wakes the control loop to publish it.
func (m *Member) setPresence(edit func(*runstate.Presence)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	was := m.presence
	edit(&m.presence)
	if m.presence != was {
		m.Record.Wake()
	}
}
