package fleet

import (
	"context"
	"encoding/json"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// reportSources identifies the state from which a peer report is built.
type reportSources struct {
	journal uint64 // see journal.Store.Changes
	feed    peerapi.Feed
	atPath  string
}

// maxReportAge is how long a peer report may miss a change that reportSources does not cover, such as the removal of
// the feed's state file.
const maxReportAge = 10 * time.Second

// refreshPeerReport rebuilds this member's status report, unless it is still current. If it has changed, the control
// loop publishes it in the shared record, where other members read it.
func (m *Member) refreshPeerReport(ctx context.Context) {
	// The sources are read before the report is built, so that the next call notices a change in between.
	sources := reportSources{journal: m.started.Journal.Changes(), feed: m.FeedState(), atPath: m.AtPath(ctx)}
	if sources == m.reported && time.Now().Before(m.reportExpires) {
		return
	}

	report := m.Report(ctx)
	m.reported = sources
	m.reportExpires = peerReportExpiry(&report)

	m.mu.Lock()
	m.keepPublishedEnd(m.peer.Bake, report.Bake)
	m.keepPublishedEnd(m.peer.Observation, report.Observation)
	m.peer = report
	m.mu.Unlock()

	if text, err := json.Marshal(report); err == nil {
		m.setPresence(func(p *runstate.Presence) { p.Peer = string(text) })
	}
}

// peerReportExpiry returns when report must be rebuilt even if its reportSources are unchanged. The result is zero,
// which means at once, if the report has a part that changes independently of them.
func peerReportExpiry(report *peerapi.Report) time.Time {
	changesWithTime := report.Bake != nil || report.Setback.Pending
	dependsOnOtherFiles := len(report.Old) > 0 || report.Data != nil
	if changesWithTime || dependsOnOtherFiles {
		return time.Time{}
	}
	return time.Now().Add(maxReportAge)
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

// Reports reads the reports of the other healthy members from the record, and returns them by ID. It implements
// peer.Relay.
func (m *Member) Reports(ctx context.Context, members []cluster.Member) map[string]peerapi.Report {
	ids := m.healthyPeers(members)
	found := map[string]peerapi.Report{}

	// One read of all reports pays off only if several are needed. The loop below reads fewer one by one, so that a
	// follower that asks only for the leader's report does not load them all.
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
		if report, ok := decodePeerReport(id, stored); ok {
			found[id] = report
		}
	}
	return found
}

// decodePeerReport extracts the status report of the member id from its entry in the record. ok is false if the entry
// holds no valid report of that member.
func decodePeerReport(id string, stored runstate.Report) (report peerapi.Report, ok bool) {
	if err := json.Unmarshal([]byte(stored.Presence.Peer), &report); err != nil || report.Member != id {
		return peerapi.Report{}, false
	}

	// A hung engine sets Unready too, which does not mean that the application has stopped serving.
	report.Ready = !stored.Presence.Unready || stored.Presence.Hung
	report.At = stored.At
	return report, true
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
