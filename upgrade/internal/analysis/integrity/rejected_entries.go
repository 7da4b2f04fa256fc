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

	succeeded, failed := m.takeNewResults()

	// The baseline judges only those rejections that no witness can confirm or contradict.
	unwitnessed := m.checkRejections(ctx)
	vsBaseline := m.c.Canary.AddEntries(counts(succeeded, failed), counts(succeeded, unwitnessed))
	if m.disputed() {
		// A rollback has changed this replica's state. A release that heals it may rightly reject other entries.
		m.c.Canary.ExcuseRejections()
	}

	switch vsBaseline.Verdict {
	case rule.Fine:
		// m.settled counts the rejections that were checked so far. All of them now count as harmless (clean).
		m.clean = m.settled
	case rule.Failed:
		// The damage may have begun with the first rejection after the harmless ones.
		firstSuspect := m.clean + 1
		m.recordDamage(vsBaseline.Text, firstSuspect)
	}

	m.postponeSnapshots()
	m.report(vsBaseline)
}

// takeNewResults returns how many log entries have succeeded and failed since its last call. The caller holds
// m.checking.
func (m *Monitor) takeNewResults() (succeeded, failed uint64) {
	var total results
	total.succeeded, total.failed = m.observer.Counts()
	succeeded = total.succeeded - m.counted.succeeded
	failed = total.failed - m.counted.failed
	m.counted = total
	return succeeded, failed
}

// counts expresses the results of applying log entries as request counts, for canary analysis.
func counts(succeeded, failed uint64) traffic.Counts {
	return traffic.Counts{Begun: int64(succeeded + failed), Good: int64(succeeded), Failed: int64(failed)}
}

// checkRejections asks the other voters (witnesses) about the log entries that this member has newly rejected, and
// records a failure if one of them has applied such an entry. It returns how many errors they could neither confirm nor
// contradict. An error field counts only between members. The caller holds m.checking.
func (m *Monitor) checkRejections(ctx context.Context) (unwitnessed uint64) {
	_, failedTotal := m.observer.Counts()
	rejectedTotal := m.observer.Rejected()
	if rejectedTotal == m.settled && failedTotal == m.failures {
		return 0 // every rejection has been checked already
	}

	if !m.knowsOwnRole() {
		return 0 // the role determines the witnesses, so the check has to wait
	}

	own := m.observer.Rejections()
	witnesses, lagging := m.rejectionsOfWitnesses(ctx, own.All())

	// Each result is the log index of an entry that this member has rejected, or 0 if there is no such entry.
	appliedByWitness, rejectedByWitness := own.Compare(witnesses...)
	switch {
	case appliedByWitness > 0:
		// A witness has applied the entry, so this member was wrong to reject it.
		m.recordWrongRejection(appliedByWitness)
	case rejectedByWitness > m.shared:
		// A witness confirms a new rejection, so it does not count. m.shared is the last index that was confirmed.
		m.shared = rejectedByWitness
	case lagging:
		// The others have not reached the entry yet, so the next call asks again.
		return 0
	default:
		// No witness confirms or contradicts the rejections since the last check.
		unwitnessed = failedTotal - m.failures
	}

	m.settled = rejectedTotal
	m.failures = failedTotal
	return unwitnessed
}

// knowsOwnRole reports whether Observe has been called. Until then, it is unknown which members are witnesses.
func (m *Monitor) knowsOwnRole() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.binary != ""
}

// recordWrongRejection records a failure, because this member has rejected the log entry at index, which another member
// has applied. Every rejection that is not known to be harmless becomes suspect. The caller holds m.checking.
func (m *Monitor) recordWrongRejection(index uint64) {
	failure := rule.Finding{Verdict: rule.Failed, Text: rejectedEntry(index, "other members")}
	firstSuspect := m.clean + 1
	m.recordFinding(failure, firstSuspect)
}

// rejectionsOfWitnesses returns the log entries that the witnesses have rejected, for comparison with own, the indexes
// that this member has rejected. lagging reports that there are witnesses, but none has reached the last of own yet.
func (m *Monitor) rejectionsOfWitnesses(ctx context.Context, own []uint64) (_ []replica.Rejections, lagging bool) {
	if len(own) == 0 {
		return nil, false
	}
	witnesses := undisputedRejections(m.witnessesOfRejections(ctx))
	latest := own[len(own)-1]
	caughtUp := slices.ContainsFunc(witnesses, func(w replica.Rejections) bool { return w.Last >= latest })
	return witnesses, len(witnesses) > 0 && !caughtUp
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
	followsUpgradedLeader := m.following
	upgradeInProgress := m.working
	restoredByRollback := m.restored
	leftOnOldBinary := m.mixed != ""
	m.mu.Unlock()

	judgedAsNewBinary := m.c.Started.Journal.Now().Analysis.ID != "" && m.c.Canary.Judging()
	inRunOrTrial := upgradeInProgress || m.c.Started.OnTrial()
	switch {
	case followsUpgradedLeader, judgedAsNewBinary && inRunOrTrial:
		// A new binary is being tested, on the leader or on this member. Witnesses of any version count.
		return m.askWitnesses(ctx, peer.Question{})

	case restoredByRollback:
		// Only newer members count, because members with the same old binary would reject the same entries.
		return m.onOtherVersion(m.askWitnesses(ctx, peer.Question{}))

	case leftOnOldBinary:
		// Only newer members count here too, and only while one of them leads, and so writes the entries.
		newer := m.onOtherVersion(m.askWitnesses(ctx, peer.Question{}))
		if slices.ContainsFunc(newer, func(r peer.Reply) bool { return r.Member.Leader }) {
			return newer
		}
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
