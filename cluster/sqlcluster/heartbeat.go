package sqlcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
)

// A pollResult is the database's response to a poll.
type pollResult struct {
	Started float64 // start time of the database server, in Unix seconds

	Record point
	Keys   []string // changed keys of the record; nil if unknown

	Members point
	All     bool                       // Changed is the whole fleet
	Changed map[cluster.MemberID]*bool // whether each is healthy; nil if it is gone
	Leader  cluster.MemberID
	Leaves  int64 // how often Leave has been called

	Healthy *bool // this member's health in its row; nil if it has no row
	Duty    bool  // this member must call reapMembers
}

// round polls the database once, and then does what the result requires of the local member m: joining the fleet,
// handling missed heartbeats of others or, as the leader, deleting obsolete archives. m may be nil. In an idle
// fleet, a round is one statement.
func (p *poller) round(m *membership) error {
	ctx := context.Background() // a round serves many callers, and each statement has its own deadline
	const maxJoinAttempts = 10
	for range maxJoinAttempts {
		if !m.isLive() {
			_, err := p.poll(ctx, nil) // m is nil or has stopped, so poll without a heartbeat
			return err
		}
		result, err := p.poll(ctx, m)
		if err != nil {
			return err
		}

		listedHealthy := result.Healthy != nil && *result.Healthy // Healthy is nil if m has no row
		if m.entered && listedHealthy {
			// m has joined, and is still listed as healthy.
			return p.maintainFleet(ctx, m, result)
		}

		// m is new, was evicted or was marked as unhealthy, so it must join. Joining does nothing if a member has left
		// since the poll, because that may have been m itself. The next poll shows whether joining has worked.
		if err := m.enterUnlessStopped(result.Leaves, p.promised); err != nil {
			return err
		}
	}
	return errors.New("could not join yet, since other members keep leaving")
}

// enterUnlessStopped calls enter with the context of m, which keeps a stopped member from joining. It ignores the error
// if m has stopped.
func (m *membership) enterUnlessStopped(leaves int64, interval time.Duration) error {
	if err := m.enter(m.ctx, leaves, interval); err != nil && m.isLive() {
		return err
	}
	return nil
}

// maintainFleet does the work for the whole fleet that the result of a poll assigns to m, a healthy member.
func (p *poller) maintainFleet(ctx context.Context, m *membership, result pollResult) error {
	// Duty means that m must replace a lost leader or, as the leader, handle the missed heartbeats of others.
	if result.Duty {
		if m.reapMembers(m.ctx) != nil {
			return nil // the heartbeat itself has succeeded, and the next poll sets Duty again
		}
		_, err := p.poll(ctx, m) // fetches what reapMembers has changed
		return err
	}

	// From time to time, the leader deletes obsolete archives.
	if result.Leader == m.id && time.Since(m.swept) > sweepEvery*p.promised {
		m.swept = time.Now()
		go archives{m.Fleet}.sweep(m.ctx)
	}
	return nil
}

// poll sends the heartbeat of the local member m, unless m is nil. The same statement fetches which keys and members
// have changed since the last poll, and poll caches that for Wait and Members. It never creates a member's row.
func (p *poller) poll(ctx context.Context, m *membership) (pollResult, error) {
	var id cluster.MemberID
	if m != nil {
		id = m.id
	}

	// Get the revisions that the last poll has seen, and the heartbeat interval to announce. Only this goroutine
	// writes these fields, so it reads them without the lock.
	recordAt := p.history.at
	membersAt := p.view.at
	beatInterval := interval(p.config.Heartbeat, len(p.view.healthy))

	// The text continues a WITH clause that defines "here", a single row with the counters of the fleet ($1).
	//
	// The step "me" is the heartbeat of the local member ($2). It sets two columns besides the time:
	//   - "silent_after" ($3) is how long the member may be silent before it is unhealthy, which is four intervals.
	//   - "since" is the start of uninterrupted heartbeats. A gap of half of silent_after resets it, and so does a
	//     restart of the server.
	//
	// The step "known" tells whether the change log has all changes of members since the last poll.
	//
	// The SELECT builds a pollResult as JSON:
	//   - Keys lists the record's changes after revision $4 with tag $5. It is null if the change log lacks some.
	//   - Changed lists the members' changes after revision $6 with tag $7, or all members if the log lacks some.
	//   - Duty means that the local member has to handle missed heartbeats.
	var answer []byte
	err := p.db.run(ctx, p.db.beats, &statement{
		text: `,
		me AS (UPDATE @members SET seen = now(), silent_after = make_interval(secs => $3::float8),
			since = CASE WHEN seen + silent_after / 2 < now() THEN now() ELSE greatest(since, pg_postmaster_start_time()) END
			WHERE fleet = $1 AND id = $2 AND EXISTS (TABLE here) RETURNING healthy, since, seen),
		known AS (SELECT tag = $7 OR ` + isLogged("members", "$6::bigint", "$7") + ` AS members FROM here)
		SELECT json_build_object(
			'Started', extract(epoch FROM pg_postmaster_start_time()),
			'Record', json_build_object('Rev', record_rev, 'Tag', record_tag),
			'Keys', CASE WHEN record_tag = $5 THEN '{}'
				WHEN ` + isLogged("record", "$4::bigint", "$5") + ` THEN ARRAY(` + namesAfter("record", "$4") + `) END,
			'Members', json_build_object('Rev', rev, 'Tag', tag),
			'All', NOT known.members,
			'Changed', CASE WHEN tag = $7 THEN NULL
				WHEN known.members THEN (SELECT json_object_agg(name, healthy)
					FROM (` + namesAfter("members", "$6") + `) changed LEFT JOIN @members ON fleet = $1 AND id = name)
				ELSE (SELECT json_object_agg(id, healthy) FROM @members WHERE fleet = $1) END,
			'Leader', leader,
			'Leaves', leaves,
			'Healthy', (SELECT healthy FROM me),
			'Duty', CASE WHEN leader = $2 THEN EXISTS (SELECT FROM @members m, me WHERE ` + needsReaping + `)
				ELSE ` + lacksLeader + ` END
		)::text FROM here, known`,
		args: []any{string(id), (missedBeats * beatInterval).Seconds(), recordAt.Rev, recordAt.Tag,
			membersAt.Rev, membersAt.Tag},
		into: []any{&answer},
	})
	if err != nil {
		return pollResult{}, err
	}

	var result pollResult
	if err := json.Unmarshal(answer, &result); err != nil {
		return pollResult{}, fmt.Errorf("read the answer to a heartbeat: %w", err)
	}
	p.cache(result, m, beatInterval)
	return result, nil
}

// cache stores the result of a poll for Wait and Members. m is the member whose heartbeat the poll has sent, or nil.
// promise is the interval between heartbeats that the poll has announced.
func (p *poller) cache(result pollResult, m *membership, promise time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.promised = promise

	if p.mayHaveMissedKeys(result, m) {
		p.history.restart(result.Record)
	} else {
		p.history.advance(result.Record, result.Keys)
	}
	p.started = result.Started

	// p.view still names the leader of the previous poll.
	becameLeader := m != nil && result.Leader == m.id && p.view.leader != m.id
	if becameLeader {
		p.active = time.Now() // speeds up the next polls
	}
	p.view.update(result)
}

// mayHaveMissedKeys reports whether keys may have changed since the previous poll without being listed in result. m is
// the member whose heartbeat the poll has sent, or nil. The caller holds p.mu.
func (p *poller) mayHaveMissedKeys(result pollResult, m *membership) bool {
	if result.Keys == nil {
		return true // the change log does not reach back to the previous poll
	}
	if m != nil && m.entered && result.Healthy == nil {
		return true // m has lost its row by eviction, which deletes its keys without logging them
	}
	// After a failover, the server has a new start time, and may lack a commit that only a Load has seen.
	return result.Started != p.started
}

// update applies the membership changes from a poll to v.
func (v *view) update(n pollResult) {
	v.at = n.Members
	v.leader = n.Leader
	if n.All || v.healthy == nil {
		v.healthy = make(map[cluster.MemberID]bool, len(n.Changed))
	}
	for id, healthy := range n.Changed {
		if healthy == nil {
			delete(v.healthy, id)
		} else {
			v.healthy[id] = *healthy
		}
	}
}
