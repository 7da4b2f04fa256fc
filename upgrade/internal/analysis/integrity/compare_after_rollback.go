package integrity

import (
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// A binary that a rollback restores may not understand what the newer one has written to the log. Its state then
// differs, but so does that of a replica which the rollback has healed. The difference counts as damage until an operator
// accepts it. Even then, such a replica outvotes no later release.

// comparesAfterRollback reports whether a rollback has restored the binary of s, and wants its replica compared.
func comparesAfterRollback(s *guard.Started) bool {
	rollback := s.Journal.Now().Rollback
	return rollback.Compares && rollback.Analysis.Version == s.Identity.Version
}

// VerifyRollback is like Verify, for a binary that a rollback has restored.
func (m *Monitor) VerifyRollback(ctx context.Context) (until time.Time, warning string) {
	if m.observer == nil || !comparesAfterRollback(m.c.Started) {
		return time.Time{}, ""
	}

	return m.poll(limits.RollbackCheckTime, func() string {
		ctx, cancel := wait.Within(ctx, limits.RollbackCheckTime)
		defer cancel()
		return m.compareAfterRollback(ctx)
	})
}

// observeLocalRollback begins the comparison for a binary that this machine has restored without a run.
func (m *Monitor) observeLocalRollback(ctx context.Context, v *decide.View) {
	if !v.ComparesAfterLocalRollback(m.c.Started.PutBackFrom) {
		return
	}

	m.poll(limits.ChecksumTimeout, func() string {
		ctx, cancel := wait.Within(ctx, limits.ChecksumTimeout)
		defer cancel()

		m.catchUp(ctx)
		if m.Damaged() != "" { // that is the newer binary's, and verifyRecovery decides on it
			return ""
		}

		if warning := m.compareAfterRollback(ctx); warning != "" {
			m.c.Log.Warn("this replica may differ from the others after its rollback", "which", warning)
		}
		return ""
	})
}

// compareAfterRollback marks this restored replica as damaged if it differs from the replicas that still run the newer
// version. If no intact one is left, this member is the last, and is compared with the other restored replicas.
func (m *Monitor) compareAfterRollback(ctx context.Context) (warning string) {
	voters := m.askVoters(ctx, peer.Question{Results: true})
	newer := m.onOtherVersion(voters)
	if slices.ContainsFunc(newer, func(r peer.Reply) bool { return r.Corrupts }) {
		return "" // the newer version damages replicas, so it is no reference
	}
	newer = slices.DeleteFunc(newer, isDamaged)

	m.checking.Lock()
	m.checkRejections(ctx)
	m.checking.Unlock()

	if len(newer) == 0 {
		return m.compareWithRestored(ctx, voters)
	}
	return m.compareWithNewer(ctx, newer)
}

// compareWithNewer marks this restored replica as damaged if it differs from newer, the intact voters that still run
// the newer version.
func (m *Monitor) compareWithNewer(ctx context.Context, newer []peer.Reply) (warning string) {
	result, err := m.compareIfSupported(ctx, m.runsOtherVersion)
	if m.decideByChecksums(result) {
		return ""
	}

	// Only the replay of the log can still show lost writes.
	compared := m.compareReplay(newer)
	m.compareWithPredecessor()
	if m.Damaged() != "" {
		return ""
	}
	if err != nil || !compared {
		return m.warnUncompared(err)
	}
	return ""
}

// compareWithRestored runs on the last member of a rollback. It compares this replica with those of voters, which were
// restored earlier. The replicas that differ get marked as damaged.
func (m *Monitor) compareWithRestored(ctx context.Context, voters []peer.Reply) (warning string) {
	// After an error, the other evidence may still decide, so the error is reported only if nothing else is found.
	result, checksumErr := m.compareIfSupported(ctx, anyVoter)

	// An operator can accept only a difference from the newer version. The restored replicas must still agree with each
	// other, so the majority decides among them.
	differing := slices.Concat(result.different, result.changedByRollback)
	if len(differing) > 0 && m.differenceAccepted() {
		m.markMinority(ctx, voters, result.equal, differing)
		return ""
	}

	if m.decideByChecksums(result) { // the checksums have cleared this replica, or its damage is recorded
		return ""
	}

	// No intact replica confirms this one. If the rollback has changed others, it may have changed this one too.
	if m.othersDiffered(ctx) {
		m.recordDamage("has changed the state of the other replicas, and may have changed this one", unknownEntry)
		return ""
	}

	// The checksums have decided nothing. Only the replay of the log can still show lost writes.
	m.compareWithPredecessor()
	if checksumErr != nil && m.Damaged() == "" {
		return m.warnUncompared(checksumErr)
	}
	return ""
}

// compareIfSupported is like compareWithRetries, but returns the zero comparison if the application has no checksums.
func (m *Monitor) compareIfSupported(ctx context.Context, include func(peer.Reply) bool) (comparison, error) {
	if !m.sums.Checksums() {
		return comparison{}, nil
	}
	return m.compareWithRetries(ctx, include)
}

// decideByChecksums reports whether result, a comparison of checksums after a rollback, either clears this replica or
// shows damage. It records that damage.
func (m *Monitor) decideByChecksums(result comparison) (decided bool) {
	if len(result.equal) > 0 && !result.matchUnreliable {
		return true // an intact replica confirms this one
	}
	if len(result.different) > 0 {
		m.recordDamage(differsFrom(result.different), unknownEntry)
		return true
	}
	return false
}

// warnUncompared logs that the comparison after a rollback has had no result, and returns the warning for the operator.
// err may be nil.
func (m *Monitor) warnUncompared(err error) (warning string) {
	m.c.Log.Warn("cannot compare the replicas after the rollback", "error", err)
	return "its state could not be compared with that of the other members within " + limits.RollbackCheckTime.String()
}

// differenceAccepted reports whether an operator has accepted that the rollback in progress changes the state.
func (m *Monitor) differenceAccepted() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.restored && m.accepted
}

// markMinority handles restored replicas that differ from each other, which the operator has not accepted. It marks the
// differing voters as damaged if most members agree with this one, and otherwise this one.
func (m *Monitor) markMinority(ctx context.Context, voters []peer.Reply, equal, differing []string) {
	agreeing := append([]string{string(m.c.Cluster.Self())}, equal...)
	if len(agreeing) <= len(differing) {
		m.recordOutvoted(differing)
		return
	}

	// The outvoted members record their own damage when they get this question.
	var minority []cluster.Member
	for _, reply := range voters {
		if slices.Contains(differing, string(reply.Member.ID)) {
			minority = append(minority, reply.Member)
		}
	}
	m.c.Peers.Question(ctx, minority, peer.Question{OutvotedBy: agreeing})
}

// recordOutvoted marks this replica as damaged because it differs from those of others, which run the same version.
func (m *Monitor) recordOutvoted(others []string) {
	if !m.differenceAccepted() {
		m.recordDamage(differsFrom(others), unknownEntry)
		return
	}

	// This replaces the accepted difference from the newer version.
	m.mu.Lock()
	defer m.mu.Unlock()
	m.damage = &damage{Binary: m.binary, Text: m.c.Started.Identity.Version + " " + differsFrom(others)}
	m.save()
	m.c.Wake()
}

// othersDiffered reports whether the rollback has changed the state of another voter.
func (m *Monitor) othersDiffered(ctx context.Context) bool {
	voters := m.askVoters(ctx, peer.Question{})
	return slices.ContainsFunc(voters, func(r peer.Reply) bool { return r.Disputed })
}

// rollbackFinding returns the finding for a replica that the running binary has changed after its rollback. It follows
// from the damage file, so that a restart keeps the run held. The caller holds m.mu.
func (m *Monitor) rollbackFinding() rule.Finding {
	if !m.causedDamage() || m.damage.Rollback == "" || m.damage.Accepted {
		return rule.Finding{}
	}

	text := m.damage.Rollback
	if time.Now().Before(m.postponed) {
		text += "; its snapshots wait until " + m.postponed.UTC().Format("15:04 UTC")
	}
	return rule.Finding{Verdict: rule.Degraded, Text: text}
}

// observeAcceptance notes that an operator has accepted the state that a rollback has left. It forgets that state once
// another release has run on all members. The caller holds m.mu.
func (m *Monitor) observeAcceptance(v *decide.View) {
	acceptedFindings := decide.AcceptedFindings(&v.Run, v.Local.Version)
	m.accepted = finding.Covers(acceptedFindings, finding.Replica)
	if !m.changedByRollback() {
		return
	}

	if m.accepted && m.causedDamage() && !m.damage.Accepted {
		m.damage.Accepted = true
		m.save()
		m.c.Wake()
	}

	replaced := !m.causedDamage() && !v.Local.OnTrial && v.Run.Status == tracking.Finished
	if m.damage.Accepted && replaced {
		m.clearDamage()
	}
}

// changedByRollback reports whether the known damage is a difference that a rollback has caused. The caller holds m.mu.
func (m *Monitor) changedByRollback() bool {
	return m.damage != nil && m.damage.Rollback != ""
}

// disputed reports whether this replica may still have the state that a rollback has changed.
func (m *Monitor) disputed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.changedByRollback() {
		return false
	}

	// The change is gone once another binary has rebuilt the state from a snapshot that does not contain it.
	healed := !m.causedDamage() && !m.damage.Snapshotted && m.observer.Rebuilt()
	return !healed
}

// corrupts reports whether the running release has damaged this replica, rather than found it damaged.
func (m *Monitor) corrupts() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.causedDamage() && !m.damage.Following && m.damage.Rollback == ""
}
