package integrity

import (
	"context"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// tick checks the log entries of the last second against the other members, and against the previous binary's baseline.
// It records any damage, and reports the finding to canary analysis.
func (m *Monitor) tick(ctx context.Context) {
	m.checking.Lock()
	defer m.checking.Unlock()

	var total results
	total.succeeded, total.failed = m.observer.Counts()
	succeeded := total.succeeded - m.counted.succeeded
	failed := total.failed - m.counted.failed
	m.counted = total

	// The baseline judges only those rejections that no witness can confirm or contradict.
	unwitnessed := m.checkRejections(ctx)
	vsBaseline := m.c.Canary.AddEntries(counts(succeeded, failed), counts(succeeded, unwitnessed))
	if m.disputed() { // a release that heals this state may rightly reject other entries
		m.c.Canary.ExcuseRejections()
	}

	switch vsBaseline.Verdict {
	case rule.Fine:
		m.clean = m.settled // all rejections that were checked so far are harmless
	case rule.Failed:
		firstSuspect := m.clean + 1
		m.recordDamage(vsBaseline.Text, firstSuspect)
	}

	m.postponeSnapshots()
	m.report(vsBaseline)
}

// counts expresses the results of applying log entries as request counts, for canary analysis.
func counts(succeeded, failed uint64) traffic.Counts {
	return traffic.Counts{Begun: int64(succeeded + failed), Good: int64(succeeded), Failed: int64(failed)}
}

// checkRejections asks the other voters (witnesses) about the log entries that this member has newly rejected, and
// records a failure if one of them has applied such an entry. It returns how many rejections they could neither confirm
// nor contradict. The caller holds m.checking.
func (m *Monitor) checkRejections(ctx context.Context) (unwitnessed uint64) {
	_, failed := m.observer.Counts()
	if failed == m.settled {
		return 0 // every rejection has been checked already
	}

	m.mu.Lock()
	roleKnown := m.binary != "" // Observe has been called
	m.mu.Unlock()
	if !roleKnown {
		return 0
	}

	own := m.observer.Rejections()
	var witnesses []replica.Rejections
	caughtUp := false
	if len(own.Indexes) > 0 {
		witnesses = undisputedRejections(m.witnessesOfRejections(ctx))
		latest := own.Indexes[len(own.Indexes)-1]
		caughtUp = slices.ContainsFunc(witnesses, func(w replica.Rejections) bool { return w.Last >= latest })
	}

	// Both results are log indexes, or 0: of a rejected entry that a witness has applied, and of one that a witness has
	// rejected too.
	diverged, shared := own.Compare(witnesses...)
	switch {
	case diverged > 0:
		failure := rule.Finding{Verdict: rule.Failed, Text: rejectedEntry(diverged, "other members")}
		firstSuspect := m.clean + 1
		m.recordFinding(failure, firstSuspect)
	case shared > m.shared:
		// An entry that another member also rejects does not count.
		m.shared = shared
	case len(witnesses) > 0 && !caughtUp:
		// The others have not reached the entry yet, so the next call asks again.
		return 0
	default:
		unwitnessed = failed - m.settled
	}

	m.settled = failed
	return unwitnessed
}

// undisputedRejections returns the rejections in replies, except those of replicas that a rollback has changed.
func undisputedRejections(replies []peer.Reply) []replica.Rejections {
	var rejections []replica.Rejections
	for _, reply := range replies {
		if reply.Rejections != nil && !reply.Disputed {
			rejections = append(rejections, *reply.Rejections)
		}
	}
	return rejections
}

// rejectedEntry describes the damage of a replica that has rejected the entry at index, unlike witnesses.
func rejectedEntry(index uint64, witnesses string) string {
	return fmt.Sprintf("rejected log entry %d, which %s applied", index, witnesses)
}

// witnessesOfRejections returns the replies of the voters with which this member's rejected log entries are compared.
// It returns nil if the member's present role needs no such comparison.
func (m *Monitor) witnessesOfRejections(ctx context.Context) []peer.Reply {
	m.mu.Lock()
	following := m.following
	working := m.working
	restored := m.restored
	leftOnOldBinary := m.mixed != ""
	m.mu.Unlock()

	// Any witness counts for a new binary that is being judged, and for an old one that follows an upgraded leader.
	upgraded := m.c.Started.Journal.Now().Analysis.ID != "" && m.c.Canary.Judging()
	underTest := working || m.c.Started.OnTrial()
	judged := upgraded && underTest
	if following || judged {
		return m.askWitnesses(ctx, peer.Question{})
	}
	if !restored && !leftOnOldBinary {
		return nil
	}

	// This binary is an old one, which a rollback has restored or an unfinished upgrade has left. Only newer members
	// count, because members with the same old binary would reject the same entries.
	newer := m.onOtherVersion(m.askWitnesses(ctx, peer.Question{}))
	newerLeads := slices.ContainsFunc(newer, func(r peer.Reply) bool { return r.Member.Leader })
	if restored || newerLeads {
		return newer
	}
	return nil
}

// Rejections returns which recent log entries this member has rejected, or nil if its replica is not observed.
func (m *Monitor) Rejections() *replica.Rejections {
	if m.observer == nil {
		return nil
	}
	r := m.observer.Rejections()
	return &r
}
