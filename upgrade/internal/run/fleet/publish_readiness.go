package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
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

	// Find the version that this member could roll back to. NoWayBack and Shut both forbid the rollback.
	rollback := stored.Target()
	switch {
	case local.OnTrial && !stored.NoWayBack:
		local.Fallback = stored.OldVersion
	case rollback != nil && !rollback.Shut && stored.Idle():
		local.Fallback = rollback.OldVersion
	}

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
		if !ready { // poll faster, because a starting server is usually ready soon
			pause = min(pause, max(time.Since(began)/4, health.MaxAge/5))
		}

		m.refreshPeerReport(ctx)
		duplicate := m.Record.Contested()
		m.setPresence(func(p *tracking.Presence) { p.Duplicate = duplicate })

		// An idle control loop would not notice that it may retry a rolled-back release.
		setback := m.started.Journal.Now().Setback
		retryDue := setback.Excused && m.started.Clock.Since(setback.At) >= limits.RetryGap
		if retryDue != retryWasDue {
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

// checkReadiness calls the Ready hook, stores the result in this member's status, and reports whether it has passed.
func (m *Member) checkReadiness(ctx context.Context) bool {
	err := m.Health.Ready(ctx)
	m.setPresence(func(p *tracking.Presence) {
		p.Unready = err != nil
		if err == nil || m.notReady == nil { // keep the first error of a series
			m.notReady = err
		}
	})
	return err == nil
}

// firstReadTimeout is how long a starting member stays out of service while it does not know whether it is outdated. It
// serves after that time, or as soon as the backend fails, so that an outage blocks no start.
const firstReadTimeout = 3 * time.Second

// InService returns nil if the fleet allows this member to serve clients, and otherwise the reason why it must not.
func (m *Member) InService() error {
	if m.started.Isolated() {
		return errors.New(m.id + " runs a new binary that has not been able to use the fleet's database")
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if why := m.view.Outdated(); why != "" {
		return &api.Refusal{Kind: api.NotReady, Reason: reasons.Outdated, Member: m.id, Message: why,
			Remedy: "wait until it has caught up; the status shows if it cannot"}
	}
	if m.view.Self == "" && time.Now().Before(m.joiningUntil) {
		return errors.New(m.id + " is joining its fleet")
	}
	return nil
}

// CheckGate returns a warning for the pre-upgrade checks if the application never asks whether its binary has become
// too old for the shared data. Nothing would then take the member out of service.
func (m *Member) CheckGate() []api.Check {
	if m.started.Gate.Used.Load() || m.beforeStart.Load() {
		return nil
	}
	return []api.Check{{
		ID: api.CheckGate, Member: m.id, Severity: api.Warning, Skippable: true, Result: api.Fail, At: time.Now().UTC(),
		Title: "This server would go on working if it became outdated.",
		Seen:  "it has no Health route, and has not called Started.Outdated",
		Why:   "after a commit or NoWayBack, an older binary may damage the shared data",
		Fix: api.Fix{Text: "set Health for a load balancer, or call Started.Outdated before each job; " +
			"and call CatchUp before the application opens the data"},
	}}
}

// NotServing returns the reason why this member serves no clients, "" if it does, and how many members must serve.
// It does not call the application.
func (m *Member) NotServing() (reason string, needed int) {
	err := m.InService()
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.view.Outdated() != "":
		reason = reasons.Outdated
	case m.hung.Load():
		reason = reasons.NotRunning
	case err != nil || m.presence.Unready:
		reason = reasons.ServerNotReady
	}
	return reason, max(1, m.view.MinAvailable)
}

// Unreachable records that the fleet's record could not be read. A starting member then stops waiting for it.
func (m *Member) Unreachable() {
	m.judgeSuspect(databaseUnreachable)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.joiningUntil = time.Time{}
}

// The results of an attempt to read the fleet's record, for judgeSuspect.
const (
	databaseReached     = true
	databaseUnreachable = false
)

// judgeSuspect decides whether to blame a release that was rolled back because it never reached the fleet's database.
// reached reports whether the restored binary's first attempt succeeded. If so, the journal marks the release as
// failed. Otherwise the cause was an outage, and the release may be tried again.
func (m *Member) judgeSuspect(reached bool) {
	if j := m.started.Journal.Now(); j.Fleet.Suspect.Program == "" || !j.Idle() {
		return
	}
	_ = m.started.Journal.Note(func(j *journal.Journal) { // retried with the next write
		suspect := j.Fleet.Suspect
		if !reached {
			j.Excuse(suspect.Version)
		} else if j.New != suspect.Program { // if they are equal, a crash prevented the rollback
			j.Blame(suspect)
		}
		j.Fleet.Suspect = journal.FailedBinary{}
	})
	if !reached {
		m.log.Warn("the database is unreachable for this binary too, so the rolled-back release is not marked as failed")
	}
}

// outdatedNotice returns the notification that this member's binary is too old for the shared data.
func outdatedNotice(v *decide.View) api.Notice {
	return api.Notice{
		ID: events.NoticeID(v.Self, v.Local.Version, v.Run.Fleet.Oldest), Type: "fleet.outdated", Version: v.Local.Version,
		Reason: reasons.Outdated, Text: v.Outdated() + "; it should get no clients until it has caught up",
	}
}

// reportSources identifies the state from which a peer report is built.
type reportSources struct {
	journal uint64 // see journal.Store.Changes
	feed    api.PeerFeed
	atPath  string
}

// maxReportAge is how long a peer report may miss a change that reportSources does not cover, such as the removal of
// the feed's state file.
const maxReportAge = 10 * time.Second

// refreshPeerReport rebuilds this member's status report, unless it is still current. If it has changed, the control
// loop publishes it in the shared record, where other members read it.
func (m *Member) refreshPeerReport(ctx context.Context) {
	// Read the sources first, so that the next call notices a change during Report.
	sources := reportSources{journal: m.started.Journal.Changes(), feed: m.FeedState(), atPath: m.AtPath(ctx)}
	if sources == m.reported && time.Now().Before(m.reportExpires) {
		return
	}

	report := m.Report(ctx)
	m.reported = sources

	// Some parts of a report can change although the sources above do not. A report with such a part expires at once.
	changesWithTime := report.Bake != nil || report.Setback.Pending
	dependsOnOtherFiles := len(report.Old) > 0 || report.Data != nil
	if changesWithTime || dependsOnOtherFiles {
		m.reportExpires = time.Time{}
	} else {
		m.reportExpires = time.Now().Add(maxReportAge)
	}

	m.mu.Lock()
	m.keepPublishedEnd(m.peer.Bake, report.Bake)
	m.keepPublishedEnd(m.peer.Observation, report.Observation)
	m.peer = report
	m.mu.Unlock()

	if text, err := json.Marshal(report); err == nil {
		m.setPresence(func(p *tracking.Presence) { p.Peer = string(text) })
	}
}

// keepPublishedEnd gives next the end time of published, unless the change is worth a write. The end of an observation
// shifts slightly all the time, and by minutes while its run is working. Either may be nil. The caller holds m.mu.
func (m *Member) keepPublishedEnd(published, next *api.StatusBake) {
	if published == nil || next == nil {
		return
	}
	if published.Until.IsZero() || next.Until.IsZero() {
		return
	}
	shift := next.Until.Sub(published.Until).Abs()
	if m.view.Run.Status == tracking.Working || shift < time.Minute {
		next.Until = published.Until
	}
}

// setPresence applies edit to this member's status. If the status changes, it wakes the control loop to publish it.
func (m *Member) setPresence(edit func(*tracking.Presence)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	was := m.presence
	edit(&m.presence)
	if m.presence != was {
		m.Record.Wake()
	}
}

// Reports reads the reports of the other healthy members from the record, and returns them by ID. It implements
// peer.Relay.
func (m *Member) Reports(ctx context.Context, members []cluster.Member) map[string]api.PeerReport {
	ids := m.healthyPeers(members)
	found := map[string]api.PeerReport{}

	// Read all reports at once only if several are needed, and otherwise one by one below. A follower that needs only
	// the leader's report must not read them all.
	var all decide.View
	if len(ids) > 2 {
		var err error
		if all, err = m.Record.ReadAll(ctx); err != nil {
			return found
		}
	}

	for _, id := range ids {
		stored, alreadyRead := all.Reports[id]
		if !alreadyRead {
			stored, _ = m.Record.Report(ctx, id) // an error counts as no answer
		}

		var report api.PeerReport
		if err := json.Unmarshal([]byte(stored.Presence.Peer), &report); err != nil || report.Member != id {
			continue
		}
		// A hung engine sets Unready too, which does not mean that the application has stopped serving.
		report.Ready = !stored.Presence.Unready || stored.Presence.Hung
		report.At = stored.At
		found[id] = report
	}
	return found
}

// healthyPeers returns the IDs of the healthy members, except this one.
func (m *Member) healthyPeers(members []cluster.Member) (ids []string) {
	for _, other := range members {
		if other.Healthy && string(other.ID) != m.id {
			ids = append(ids, string(other.ID))
		}
	}
	return ids
}
