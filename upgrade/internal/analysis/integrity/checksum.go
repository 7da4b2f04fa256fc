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
	equal, other []string         // the witnesses with the same checksum, and with a different one
	upgraded     []cluster.Member // those with a different checksum that run this member's version
	unanimous    bool             // those with a different checksum agree with each other

	// Replicas that a rollback has changed are never in other.
	disputed       []string // those with a different checksum
	equalsDisputed bool     // one of them is in equal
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

// poll starts check at its first call, and returns the results that Verify describes. check returns a warning.
func (m *Monitor) poll(limit time.Duration, check func() string) (until time.Time, warning string) {
	m.mu.Lock()
	v := m.verifying
	begins := v == nil
	if begins {
		v = &verification{done: make(chan struct{}), until: time.Now().Add(limit)}
		m.verifying = v
	}
	m.mu.Unlock()
	if begins {
		go func() {
			v.warning = check()
			m.report(rule.Finding{})
			close(v.done)
			m.c.Wake()
		}()
		select {
		case <-v.done:
		case <-time.After(time.Second): // usually it ends sooner, and the report need not mention it
		}
	}
	if !v.ended() {
		return v.until, ""
	}
	warning, v.warning = v.warning, ""
	return time.Time{}, warning
}

// verify is the last check of the replicated state before a new binary is accepted. It compares rejected log entries,
// and optionally checksums, with other members.
func (m *Monitor) verify(ctx context.Context, canary bool) (warning string) {
	m.checking.Lock()
	m.checkRejections(ctx)
	m.checking.Unlock()

	switch {
	case !m.sums.Checksums() || m.Damaged() != "":
	case !slices.ContainsFunc(m.askWitnesses(ctx, peer.Question{}), m.isOld):
		return m.compareLastVoter(ctx)
	case canary:
		return m.compareWithOldMembers(ctx)
	}
	return ""
}

// isOld reports whether the member that sent r is not known to run this member's version.
func (m *Monitor) isOld(r peer.Reply) bool { return r.Version != m.c.Started.Identity.Version }

// compareLastVoter compares this replica's checksum with those of the upgraded members. The old binary may have
// mishandled what their leader wrote, and a rollback would not undo that. So a difference is damage, and no finding.
func (m *Monitor) compareLastVoter(ctx context.Context) (warning string) {
	switch c, err := m.compareWithRetries(ctx, func(peer.Reply) bool { return true }); {
	case err != nil:
		m.c.Log.Warn("cannot compare the checksums of the replicas", "error", err)
		return "its state could not be compared with that of the other members"
	case len(c.other) > 0 && len(c.equal) == 0:
		text := "has another state than " + strings.Join(c.other, " and ") + " after its upgrade"
		m.mu.Lock()
		defer m.mu.Unlock()
		m.damage = &damage{Binary: m.binary, Text: m.c.Started.Identity.Version + " " + text, Snapshotted: true, Following: true}
		m.save()
		return text
	default:
		m.markOutvoted(ctx, c)
		return ""
	}
}

// markOutvoted marks this replica, or those of c.upgraded, as damaged if most of the compared members agree on another
// checksum.
func (m *Monitor) markOutvoted(ctx context.Context, c comparison) {
	own := append([]string{string(m.c.Cluster.Self())}, c.equal...)
	switch {
	case len(own) > len(c.other):
		ctx, cancel := wait.Within(ctx, limits.ChecksumTimeout)
		defer cancel()
		m.c.Peers.Question(ctx, c.upgraded, peer.Question{OutvotedBy: own})
	case len(own) < len(c.other) && c.unanimous:
		m.recordDamage(differsFrom(c.other), 0)
	}
}

// differsFrom describes the damage of a replica whose checksum differs from that of the members ids.
func differsFrom(ids []string) string {
	return "has computed another state than " + strings.Join(ids, " and ")
}

// compareWithOldMembers compares this replica's checksum with those of the members on the old binary. It records a
// finding if this replica differs or the comparison fails, and returns a warning if only another replica differs.
func (m *Monitor) compareWithOldMembers(ctx context.Context) (warning string) {
	c, err := m.compareWithRetries(ctx, m.isOld)
	others := strings.Join(c.other, " and ")
	switch {
	case ctx.Err() != nil:
	case err != nil:
		m.c.Log.Warn("cannot compare the checksums of the replicas", "error", err)
		const text = "could not compare its state with that of the other members"
		m.recordFinding(rule.Finding{Verdict: rule.Degraded, Text: text, Keys: finding.Uncompared}, 0)
	case len(c.other) == 0 && len(c.disputed) > 0:
		return "its state differs from that of " + strings.Join(c.disputed, " and ") + ", which a rollback has changed"
	case len(c.other) == 0:
	case len(c.equal) > 0:
		return "the state of " + others + " differs from that of the other members, and needs a repair"
	case c.unanimous && len(c.other) >= limits.ChecksumWitnesses:
		m.recordFinding(rule.Finding{Verdict: rule.Failed, Text: differsFrom(c.other)}, 0)
	case c.unanimous:
		text := "has another state than " + others + ", and no second old member can show which is right"
		m.recordFinding(rule.Finding{Verdict: rule.Degraded, Text: text}, 0)
	default:
		text := "has another state than " + others + ", which also differ from each other"
		m.recordFinding(rule.Finding{Verdict: rule.Degraded, Text: text}, 0)
	}
	return ""
}

// compareWithRetries compares the replicas' checksums, making up to limits.ChecksumTries attempts.
func (m *Monitor) compareWithRetries(ctx context.Context, include func(peer.Reply) bool) (c comparison, err error) {
	for try := 1; ; try++ {
		c, err = m.compare(ctx, include)
		if err == nil || try == limits.ChecksumTries || wait.For(ctx, comparePause) != nil {
			return c, err
		}
	}
}

// compare has this member and the other voters selected by include compute checksums of their state at the same log
// position, and compares them. It marks the position by writing a random value to the record. The result is zero if no
// other voter uses the same checksum scheme.
func (m *Monitor) compare(ctx context.Context, include func(peer.Reply) bool) (c comparison, err error) {
	ctx, cancel := wait.Within(ctx, limits.ChecksumTimeout)
	defer cancel()
	marker := guard.NewID(16)
	var asked []cluster.Member
	for _, r := range m.askWitnesses(ctx, peer.Question{Expect: marker}) {
		err = errors.Join(err, r.Err)
		if r.Checksums && include(r) {
			asked = append(asked, r.Member)
		}
	}
	if len(asked) == 0 {
		return c, err
	}
	m.sums.Expect(marker)
	_, rev, failure := m.c.Store.Load(ctx, markerKey)
	if failure == nil {
		_, failure = m.c.Store.Swap(ctx, markerKey, rev, []byte(marker))
	}
	if failure != nil {
		return c, fmt.Errorf("mark a log position: %w", failure)
	}
	own, failure := m.sums.Checksum(ctx, marker)
	if failure != nil {
		return c, fmt.Errorf("this member: %w", failure)
	}
	var others [][]byte
	for _, r := range m.c.Peers.Question(ctx, asked, peer.Question{Checksum: marker}) {
		id := string(r.Member.ID)
		switch {
		case r.Err != nil:
			err = errors.Join(err, r.Err)
		case r.Checksum.Scheme != own.Scheme:
			m.c.Log.Info("checksums of different schemes are not compared",
				"member", id, "scheme", r.Checksum.Scheme, "own", own.Scheme)
		case bytes.Equal(r.Checksum.Sum, own.Sum):
			c.equal = append(c.equal, id)
			c.equalsDisputed = c.equalsDisputed || r.Disputed
		case r.Disputed:
			c.disputed = append(c.disputed, id)
		default:
			c.other, others = append(c.other, id), append(others, r.Checksum.Sum)
			if !m.isOld(r) {
				c.upgraded = append(c.upgraded, r.Member)
			}
		}
	}
	c.unanimous = len(slices.CompactFunc(others, bytes.Equal)) == 1
	if len(c.equal) > 0 || len(c.other) >= limits.ChecksumWitnesses { // the missing answers would change nothing
		err = nil
	}
	return c, err
}
