package integrity

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// markerKey is the key of the record whose write marks the log position of a comparison.
const markerKey = "checksum"

const comparePause = 5 * time.Second // between two attempts to compare the checksums

// A comparison is the result of comparing this member's checksum with those of other voters (witnesses) that use the
// same scheme.
type comparison struct {
	equal     []string         // the witnesses with the same checksum
	different []string         // those with another checksum
	upgraded  []cluster.Member // those of different that run this member's version
	unanimous bool             // those of different agree with each other

	// Replicas that a rollback has changed are never in different.
	changedByRollback []string // such replicas with another checksum
	matchUnreliable   bool     // such a replica is in equal
}

// A verification is the last check of a binary on trial.
type verification struct {
	done    chan struct{}
	until   time.Time
	warning string // for the transcript; set before done is closed
}

// ended reports whether the check has a result. v may be nil.
func (v *verification) ended() bool {
	if v == nil {
		return false
	}
	select {
	case <-v.done:
		return true
	default:
		return false
	}
}

// Verify starts the final check of the replica at the end of a trial, and is called again to poll it. It compares the
// state of a canary with that of the old members, and the state of the last voter with that of the upgraded ones. Its
// findings go to canary analysis.
//
// until is the latest end of the check, or zero once it is done. warning is returned only once.
func (m *Monitor) Verify(ctx context.Context, canary bool) (until time.Time, warning string) {
	if m.observer == nil || !m.c.Canary.Judging() {
		return time.Time{}, ""
	}
	const limit = limits.ChecksumTries * (limits.ChecksumTimeout + comparePause)
	return m.poll(limit, func() string { return m.verify(ctx, canary) })
}

// poll starts check in the background at its first call. While check runs, poll returns its deadline, which is limit
// after that call. Afterwards until is zero, and warning is the result of check.
func (m *Monitor) poll(limit time.Duration, check func() string) (until time.Time, warning string) {
	m.mu.Lock()
	firstCall := m.verifying == nil
	if firstCall {
		m.verifying = &verification{done: make(chan struct{}), until: time.Now().Add(limit)}
	}
	current := m.verifying
	m.mu.Unlock()

	if firstCall {
		m.startVerification(current, check)
	}
	if !current.ended() {
		return current.until, ""
	}
	return time.Time{}, current.takeWarning()
}

// startVerification runs check in the background, and stores its result in v. It waits up to a second for that, because
// the report need not mention a check that ends so soon, as most do.
func (m *Monitor) startVerification(v *verification, check func() string) {
	go func() {
		v.warning = check()
		m.report(rule.Finding{}) // pass on the findings that check has recorded
		close(v.done)
		m.c.Wake()
	}()

	select {
	case <-v.done:
	case <-time.After(time.Second):
	}
}

// takeWarning returns the warning of an ended verification, and clears it so that it is reported only once.
func (v *verification) takeWarning() string {
	warning := v.warning
	v.warning = ""
	return warning
}

// verify is the last check of the replicated state before a new binary is accepted. It compares rejected log entries,
// and optionally checksums, with other members.
func (m *Monitor) verify(ctx context.Context, canary bool) (warning string) {
	m.checking.Lock()
	m.checkRejections(ctx)
	m.checking.Unlock()

	if !m.sums.Checksums() || m.Damaged() != "" {
		return ""
	}

	witnesses := m.askWitnesses(ctx, peer.Question{})
	lastVoter := !slices.ContainsFunc(witnesses, m.runsOtherVersion)
	if lastVoter {
		return m.compareLastVoter(ctx)
	}
	if canary {
		return m.compareWithOldMembers(ctx)
	}
	return ""
}

// runsOtherVersion reports whether the member that sent reply is not known to run this member's version. In an upgrade
// that is an old member, and after a rollback a newer one.
func (m *Monitor) runsOtherVersion(reply peer.Reply) bool {
	return reply.Version != m.c.Started.Identity.Version
}

// anyVoter includes every voter in a comparison.
func anyVoter(peer.Reply) bool { return true }

// compareLastVoter compares this replica's checksum with those of the other voters, which were all upgraded before it,
// and has the replicas that differ marked as damaged. It returns a warning if this replica differs from all others, or
// the comparison fails.
func (m *Monitor) compareLastVoter(ctx context.Context) (warning string) {
	result, err := m.compareWithRetries(ctx, anyVoter)
	if err != nil {
		m.c.Log.Warn("cannot compare the checksums of the replicas", "error", err)
		return "its state could not be compared with that of the other members"
	}

	differsFromAll := len(result.different) > 0 && len(result.equal) == 0
	if !differsFromAll {
		// If any checksums differ, the majority decides which replicas are damaged.
		m.markOutvoted(ctx, result)
		return ""
	}

	// This member's old binary may have mishandled what the upgraded leader wrote, and a rollback would not undo that.
	// So the difference is damage to this replica, rather than a finding against the release.
	text := "has another state than " + strings.Join(result.different, " and ") + " after its upgrade"
	m.mu.Lock()
	defer m.mu.Unlock()
	m.damage = &damage{
		Binary:      m.binary,
		Text:        m.c.Started.Identity.Version + " " + text,
		Snapshotted: true, // the damage may predate this process, so any snapshot may contain it
		Following:   true,
	}
	m.save()
	return text
}

// markOutvoted marks this replica, or those of result.upgraded, as damaged if most of the compared members agree on
// another checksum.
func (m *Monitor) markOutvoted(ctx context.Context, result comparison) {
	agreeing := append([]string{string(m.c.Cluster.Self())}, result.equal...)

	switch {
	case len(agreeing) > len(result.different):
		// The outvoted members record their own damage when they get this question.
		ctx, cancel := wait.Within(ctx, limits.ChecksumTimeout)
		defer cancel()
		m.c.Peers.Question(ctx, result.upgraded, peer.Question{OutvotedBy: agreeing})
	case len(agreeing) < len(result.different) && result.unanimous:
		m.recordDamage(differsFrom(result.different), unknownEntry)
	}
}

// differsFrom describes the damage of a replica whose checksum differs from that of the members ids.
func differsFrom(ids []string) string {
	return "has computed another state than " + strings.Join(ids, " and ")
}

// compareWithOldMembers compares this replica's checksum with those of the members on the old binary. If the comparison
// fails, or shows a difference for which the release may be at fault, it records a finding. For any other difference it
// returns a warning.
func (m *Monitor) compareWithOldMembers(ctx context.Context) (warning string) {
	result, err := m.compareWithRetries(ctx, m.runsOtherVersion)
	if ctx.Err() != nil {
		return ""
	}
	if err != nil {
		m.c.Log.Warn("cannot compare the checksums of the replicas", "error", err)
		const text = "could not compare its state with that of the other members"
		m.recordFinding(rule.Finding{Verdict: rule.Degraded, Text: text, Keys: finding.Uncompared}, unknownEntry)
		return ""
	}

	switch {
	case len(result.different) > 0 && len(result.equal) > 0:
		// An old member that agrees with this one shows that the release is not at fault.
		others := strings.Join(result.different, " and ")
		return "the state of " + others + " differs from that of the other members, and needs a repair"
	case len(result.different) > 0:
		// No old member agrees with this one.
		m.recordFinding(findingOfDifference(result), unknownEntry)
	case len(result.changedByRollback) > 0:
		// A rollback has changed the only replicas that differ, so they are no evidence against the release.
		others := strings.Join(result.changedByRollback, " and ")
		return "its state differs from that of " + others + ", which a rollback has changed"
	}
	return ""
}

// findingOfDifference judges a replica that agrees with none of the old members in result. It fails only if enough of
// them agree with each other.
func findingOfDifference(result comparison) rule.Finding {
	differs := "has another state than " + strings.Join(result.different, " and ")
	if !result.unanimous {
		return rule.Finding{Verdict: rule.Degraded, Text: differs + ", which also differ from each other"}
	}
	if len(result.different) < limits.ChecksumWitnesses {
		text := differs + ", and no second old member can show which is right"
		return rule.Finding{Verdict: rule.Degraded, Text: text}
	}
	return rule.Finding{Verdict: rule.Failed, Text: differsFrom(result.different)}
}

// compareWithRetries compares the replicas' checksums, making up to limits.ChecksumTries attempts.
func (m *Monitor) compareWithRetries(ctx context.Context, include func(peer.Reply) bool) (comparison, error) {
	for try := 1; ; try++ {
		result, err := m.compare(ctx, include)
		if err == nil || try == limits.ChecksumTries {
			return result, err
		}
		if wait.For(ctx, comparePause) != nil {
			return result, err
		}
	}
}

// compare has this member and the other voters selected by include compute checksums of their state at the same log
// position, and compares them. The result is zero if no other voter uses the same checksum scheme.
func (m *Monitor) compare(ctx context.Context, include func(peer.Reply) bool) (comparison, error) {
	ctx, cancel := wait.Within(ctx, limits.ChecksumTimeout)
	defer cancel()

	// The write of a random marker to the record will identify the log position. Every member must expect it first.
	marker := guard.NewID(16)
	witnesses, announceErr := m.announceMarker(ctx, marker, include)
	if len(witnesses) == 0 {
		return comparison{}, announceErr
	}
	m.sums.Expect(marker)

	if err := m.writeMarker(ctx, marker); err != nil {
		return comparison{}, fmt.Errorf("mark a log position: %w", err)
	}
	own, err := m.sums.Checksum(ctx, marker)
	if err != nil {
		return comparison{}, fmt.Errorf("this member: %w", err)
	}

	answers, askErr := m.askForChecksums(ctx, witnesses, marker)
	result := m.tally(own, answers)
	conclusive := len(result.equal) > 0 || len(result.different) >= limits.ChecksumWitnesses
	if conclusive { // the missing answers would change nothing
		return result, nil
	}
	return result, errors.Join(announceErr, askErr)
}

// announceMarker tells the other voters to expect marker in the log. It returns those that have checksums and that
// include selects, and the errors of those that have not answered.
func (m *Monitor) announceMarker(ctx context.Context, marker string,
	include func(peer.Reply) bool) (witnesses []cluster.Member, unanswered error) {
	for _, reply := range m.askWitnesses(ctx, peer.Question{Expect: marker}) {
		unanswered = errors.Join(unanswered, reply.Err)
		if reply.Checksums && include(reply) {
			witnesses = append(witnesses, reply.Member)
		}
	}
	return witnesses, unanswered
}

// askForChecksums asks witnesses for their checksums at the log position of marker. It returns the answers, and the
// errors of those that have not answered.
func (m *Monitor) askForChecksums(ctx context.Context, witnesses []cluster.Member,
	marker string) (answers []peer.Reply, unanswered error) {
	for _, reply := range m.c.Peers.Question(ctx, witnesses, peer.Question{Checksum: marker}) {
		if reply.Err != nil {
			unanswered = errors.Join(unanswered, reply.Err)
			continue
		}
		answers = append(answers, reply)
	}
	return answers, unanswered
}

// writeMarker writes marker to the record, which puts it into the log.
func (m *Monitor) writeMarker(ctx context.Context, marker string) error {
	_, revision, err := m.c.Store.Load(ctx, markerKey)
	if err != nil {
		return err
	}
	_, err = m.c.Store.Swap(ctx, markerKey, revision, []byte(marker))
	return err
}

// tally groups the witnesses by how the checksums in their replies compare with own.
func (m *Monitor) tally(own replica.Checksum, replies []peer.Reply) comparison {
	var result comparison
	var differentSums [][]byte
	for _, reply := range replies {
		id := string(reply.Member.ID)
		switch {
		case reply.Checksum.Scheme != own.Scheme:
			m.c.Log.Info("checksums of different schemes are not compared",
				"member", id, "scheme", reply.Checksum.Scheme, "own", own.Scheme)
		case bytes.Equal(reply.Checksum.Sum, own.Sum):
			result.equal = append(result.equal, id)
			if reply.Disputed { // a rollback has changed that replica, so it confirms nothing
				result.matchUnreliable = true
			}
		case reply.Disputed:
			result.changedByRollback = append(result.changedByRollback, id)
		default:
			result.different = append(result.different, id)
			differentSums = append(differentSums, reply.Checksum.Sum)
			if !m.runsOtherVersion(reply) {
				result.upgraded = append(result.upgraded, reply.Member)
			}
		}
	}

	result.unanimous = len(slices.CompactFunc(differentSums, bytes.Equal)) == 1
	return result
}
