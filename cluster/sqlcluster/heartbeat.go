package sqlcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
)

// pollResult is what a poll brings.
type pollResult struct {
	Started float64 // when the server was, in seconds

	Record point
	Keys   []string // that have changed; nil if that is not known

	Members point
	All     bool                       // Changed is the whole fleet
	Changed map[cluster.MemberID]*bool // whether each is healthy; nil if it is gone
	Leader  cluster.MemberID
	Leaves  int64 // how often Leave has been called

	Healthy *bool // what the row of this member says; nil if it has none
	Duty    bool  // this member has somebody to judge, or a leader to replace
}

// round polls, and does what the answer asks of the member m, which may be nil. In an idle fleet that is one statement.
func (p *poller) round(m *membership) error {
	ctx := context.Background() // a round serves many, and each statement has its deadline
	for range 10 {
		if !m.isLive() {
			_, err := p.poll(ctx, nil)
			return err
		}
		n, err := p.poll(ctx, m)
		switch {
		case err != nil:
			return err
		case !m.entered || n.Healthy == nil || !*n.Healthy:
			// With m.ctx, so that it does not begin after the end of that. Who has left since the poll is covered by n.Leaves.
			if err := m.enter(m.ctx, n.Leaves, p.promised); err != nil && m.isLive() {
				return err
			}
		case n.Duty:
			// The heartbeat has arrived. If this fails, the next one brings the duty again.
			if m.reapMembers(m.ctx) == nil {
				_, err = p.poll(ctx, m)
			}
			return err
		default:
			if n.Leader == m.id && time.Since(m.swept) > sweepEvery*p.promised {
				m.swept = time.Now()
				go archives{m.Fleet}.sweep(m.ctx)
			}
			return nil
		}
	}
	return errors.New("could not join yet, since other members keep leaving")
}

// poll sends the heartbeat of m, if that is not nil, and takes in what has changed. It never makes a row.
func (p *poller) poll(ctx context.Context, m *membership) (pollResult, error) {
	var id cluster.MemberID
	if m != nil {
		id = m.id
	}
	// Only this goroutine writes these fields, so it reads them without the lock.
	record, members := p.history.at, p.view.at
	promise := interval(p.config.Heartbeat, len(p.view.healthy))
	var answer []byte
	err := p.db.run(ctx, p.db.beats, &statement{
		// A member has been in touch since its last gap of more than two intervals, or since the server started.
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
		args: []any{string(id), (missedBeats * promise).Seconds(), record.Rev, record.Tag, members.Rev, members.Tag},
		into: []any{&answer},
	})
	if err != nil {
		return pollResult{}, err
	}
	var n pollResult
	if err := json.Unmarshal(answer, &n); err != nil {
		return pollResult{}, fmt.Errorf("read the answer to a heartbeat: %w", err)
	}
	evicted := m != nil && m.entered && n.Healthy == nil

	p.mu.Lock()
	defer p.mu.Unlock()
	p.promised = promise
	// The keys of an evicted member went with it. Another server may lack a commit that a Load has seen, and no poll.
	if n.Keys == nil || evicted || n.Started != p.started {
		p.history.restart(n.Record)
	} else {
		p.history.advance(n.Record, n.Keys)
	}
	p.started = n.Started
	if m != nil && n.Leader == id && p.view.leader != id {
		p.active = time.Now()
	}
	p.view.update(n)
	return n, nil
}

func (v *view) update(n pollResult) {
	v.at, v.leader = n.Members, n.Leader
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
