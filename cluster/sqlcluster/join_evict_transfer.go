package sqlcluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/wait"
)

// This file has the statements that change the membership. Each first increments the counter in the fleet's row, whose
// lock serializes them.

// SQL conditions on a member m, as seen by the member me with the ID $2. They count only the time in which the
// heartbeats of me were arriving.
const (
	isOther      = `m.fleet = $1 AND m.id <> $2`
	isSilent     = `greatest(m.seen, me.since) + m.silent_after < me.seen`
	isOverdue    = `greatest(m.seen, me.since) + greatest(m.silent_after, m.evict_after) < me.seen`
	needsReaping = isOther + ` AND (m.healthy AND ` + isSilent + ` OR ` + isOverdue + `)`
	lacksLeader  = `NOT EXISTS (SELECT FROM @members m, me WHERE m.fleet = $1 AND m.id = here.leader AND NOT (` + isSilent + `))`
)

// isCurrent is an SQL condition that the fleet's row f has not changed between the start of the statement and its lock
// on f. Without it, a statement could act on a stale list of members.
const isCurrent = `f.fleet = $1 AND f.rev = here.rev`

// removeKeys is SQL that deletes the record keys of the members in the statement's CTE named gone.
const removeKeys = `,
	emptied AS (DELETE FROM @record WHERE fleet = $1 AND key = ANY (ARRAY(SELECT unnest(keys) FROM gone)))`

// enter joins the fleet: it inserts or updates the row of m as healthy, and makes m the leader if there is none.
// interval is the time between the heartbeats of m.
//
// leaveCount is the fleet's count of Leave calls at the last poll. If that count has changed since, m itself may have
// left, so enter does nothing and returns nil.
func (m *membership) enter(ctx context.Context, leaveCount int64, interval time.Duration) error {
	var wroteRow bool

	// The statement has these steps:
	//   - head advances the fleet's revision with a new tag ($3), and makes m ($2) the leader if there is none. It
	//     matches no row, and so disables the other steps, unless the count of Leave calls is still $4.
	//   - entered writes the row of m, with its keys ($5) and the seconds without a heartbeat after which it is
	//     unhealthy ($6) and evicted ($7).
	//   - logChange adds m to the change log that the other members poll.
	err := m.db.run(ctx, m.db.beats, &statement{
		text: `,
		head AS (UPDATE @fleets f SET rev = f.rev + 1, tag = $3, leader = CASE f.leader WHEN '' THEN $2::text ELSE f.leader END
			FROM here WHERE f.fleet = $1 AND f.leaves = $4::bigint RETURNING f.rev, f.tag),
		entered AS (INSERT INTO @members (fleet, id, keys, healthy, since, seen, silent_after, evict_after)
			SELECT $1, $2, string_to_array($5::text, ' '), true, now(), now(), make_interval(secs => $6::float8),
				make_interval(secs => $7::float8) FROM head
			ON CONFLICT (fleet, id) DO UPDATE SET keys = excluded.keys, healthy = true, evict_after = excluded.evict_after)` +
			logChange("members", "ARRAY[$2]") + `
		SELECT EXISTS (TABLE head) FROM here`,
		args: []any{string(m.id), newTag(), leaveCount, strings.Join(m.keys, " "),
			(missedBeats * interval).Seconds(), m.config.Evict.Seconds()},
		into: []any{&wroteRow},
	})
	if err == nil && wroteRow {
		m.entered = true
	}
	return err
}

// reapMembers handles missed heartbeats. It makes m the leader if the leader has timed out or is gone. As the leader, m
// marks timed-out members as unhealthy, and evicts those past their Config.Evict.
func (m *membership) reapMembers(ctx context.Context) error {
	return m.db.run(ctx, m.db.beats, &statement{
		// A concurrent heartbeat saves its member, because PostgreSQL re-evaluates the conditions on a changed row.
		text: `,
		me AS (SELECT since, seen FROM @members WHERE fleet = $1 AND id = $2 AND healthy),
		head AS (UPDATE @fleets f SET rev = f.rev + 1, tag = $3, leader = $2 FROM here
			WHERE ` + isCurrent + ` AND EXISTS (TABLE me) AND (here.leader = $2 OR ` + lacksLeader + `) RETURNING f.rev, f.tag),
		gone AS (DELETE FROM @members m USING me, head WHERE ` + isOther + ` AND ` + isOverdue + ` RETURNING m.id, m.keys),
		silent AS (UPDATE @members m SET healthy = false FROM me, head
			WHERE ` + isOther + ` AND m.healthy AND ` + isSilent + ` AND NOT (` + isOverdue + `) RETURNING m.id)` +
			removeKeys + logChange("members", "ARRAY(SELECT id FROM gone UNION ALL TABLE silent)") + `
		SELECT true FROM here`,
		args: []any{string(m.id), newTag()}, into: []any{new(bool)},
	})
}

// remove deletes a member and its keys. If it was the leader, the healthy member with the latest heartbeat takes over.
func (f *Fleet) remove(ctx context.Context, id cluster.MemberID) error {
	return f.untilCurrent(ctx, `,
		head AS (UPDATE @fleets f SET rev = f.rev + 1, tag = $3, leaves = f.leaves + 1, leader = CASE WHEN f.leader <> $2 THEN f.leader
				ELSE coalesce((SELECT id FROM @members m WHERE `+isOther+` AND healthy ORDER BY seen DESC LIMIT 1), '') END
			FROM here WHERE `+isCurrent+` RETURNING f.rev, f.tag),
		gone AS (DELETE FROM @members USING head WHERE fleet = $1 AND id = $2 RETURNING keys)`+
		removeKeys+logChange("members", "ARRAY[$2]")+`
		SELECT CASE WHEN EXISTS (TABLE head) THEN 'done' ELSE 'again' END FROM here`, string(id), newTag())
}

// transferLeader makes another healthy member the leader, if m leads. It prefers to, provided that its heartbeat is
// current.
func (m *membership) transferLeader(ctx context.Context, to cluster.MemberID) error {
	return m.untilCurrent(ctx, `,
		heir AS (SELECT id FROM @members m WHERE `+isOther+` AND healthy
			ORDER BY id = $4 AND seen + silent_after > now() DESC, seen DESC LIMIT 1),
		head AS (UPDATE @fleets f SET rev = f.rev + 1, tag = $3, leader = heir.id FROM here, heir
			WHERE `+isCurrent+` AND here.leader = $2 AND $4 <> $2 RETURNING f.rev, f.tag)`+logChange("members", "'{}'")+`
		SELECT CASE WHEN leader <> $2 THEN 'done' WHEN NOT EXISTS (TABLE heir) THEN 'alone'
			WHEN $4 = $2 OR EXISTS (TABLE head) THEN 'done' ELSE 'again' END FROM here`, string(m.id), newTag(), string(to))
}

// untilCurrent runs a statement that changes the membership, and retries with backoff while it returns "again" because
// of a concurrent change.
func (f *Fleet) untilCurrent(ctx context.Context, text string, args ...any) error {
	ctx, cancel := wait.Within(ctx, f.db.work.limit)
	defer cancel()
	for try := 0; ; try++ {
		var outcome string
		if err := f.db.run(ctx, f.db.beats, &statement{text: text, args: args, into: []any{&outcome}}); err != nil {
			return err
		}
		switch outcome {
		case "done":
			return nil
		case "alone":
			return fmt.Errorf("no other member is healthy: %w", errors.ErrUnsupported)
		}
		if err := wait.For(ctx, jitter(backoff.Delay(try, time.Millisecond, 512*time.Millisecond))); err != nil {
			return err
		}
	}
}
