package sqlcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

// membership implements cluster.Membership.
type membership struct {
	*Fleet
	ctx        context.Context // the context passed to Join
	id         cluster.MemberID
	keys       []string
	refused    error // the permanent error that prevented joining, if any
	firstRound int   // number of the first poller round that sends its heartbeat

	// These belong to the poller's goroutine.
	entered bool      // it has written its row
	swept   time.Time // when it last swept the archives
}

// Join adds the member id to the fleet, and returns its view of the membership. It returns at once, and sends
// heartbeats in the background until ctx is done. keys lists the keys of [Fleet.Record] to delete when the member
// leaves or is evicted. A Fleet can join only once.
func (f *Fleet) Join(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership {
	m := &membership{Fleet: f, ctx: ctx, id: id, keys: slices.Clone(keys), swept: time.Now()}
	m.refused = errors.Join(f.db.invalid, id.Check())
	for _, key := range keys {
		m.refused = errors.Join(m.refused, tracking.Check(key, nil))
	}
	if m.refused == nil {
		m.refused = f.poller.join(m)
	}
	return m
}

// Leave immediately removes the member id and its keys from the fleet. If it was the leader, another member takes over.
// An unknown id is not an error. Cancel the context of the member's [Fleet.Join] first, or it will join again.
func (f *Fleet) Leave(ctx context.Context, id cluster.MemberID) error {
	err := id.Check()
	if err == nil {
		err = f.remove(ctx, id)
	}
	if err != nil {
		return fmt.Errorf("sqlcluster: remove member %s: %w", id, err)
	}
	return nil
}

// isLive reports whether m is non-nil and still sends heartbeats.
func (m *membership) isLive() bool { return m != nil && m.ctx.Err() == nil }

// check returns an error if m could not join, has stopped its heartbeats, or ctx is done.
func (m *membership) check(ctx context.Context) error {
	if !m.isLive() && ctx.Err() == nil {
		return fmt.Errorf("member %s has stopped its heartbeats: %w", m.id, context.Cause(m.ctx))
	}
	return errors.Join(m.refused, context.Cause(ctx))
}

func (m *membership) Self() cluster.MemberID { return m.id }

func (m *membership) Members(ctx context.Context) ([]cluster.Member, error) {
	members, err := m.list(ctx)
	if err != nil {
		return nil, fmt.Errorf("sqlcluster: list the members: %w", err)
	}
	slices.SortStableFunc(members, func(a, b cluster.Member) int { return cmp.Compare(a.ID, b.ID) })
	return members, nil
}

// list returns the members from the latest poll, unsorted. It waits for a poll that includes m itself.
func (m *membership) list(ctx context.Context) ([]cluster.Member, error) {
	p := m.poller
	p.mu.Lock()
	defer p.mu.Unlock()

	if err := m.awaitListed(ctx); err != nil {
		return nil, err
	}

	members := make([]cluster.Member, 0, len(p.view.healthy))
	for id, healthy := range p.view.healthy {
		members = append(members, cluster.Member{ID: id, Voter: true, Leader: id == p.view.leader, Healthy: healthy})
	}
	return members, nil
}

// awaitListed waits until a completed poll lists m as a member. If a poll lacks m, then m was evicted, and the poller
// joins it again. The caller holds the poller's mutex, which is released while waiting.
func (m *membership) awaitListed(ctx context.Context) error {
	p := m.poller
	round := m.firstRound // the number of the first poll that sends m's heartbeat
	for {
		if err := m.check(ctx); err != nil {
			return err
		}
		if err := p.await(ctx, round); err != nil {
			return err
		}
		if _, listed := p.view.healthy[m.id]; listed { // the map has an entry for every member
			return nil
		}
		round = p.ended + 1 // the next poll to complete
	}
}

// Sync sends a heartbeat now, which brings the view up to date.
func (m *membership) Sync(ctx context.Context) error {
	err := m.check(ctx)
	if err == nil {
		err = m.poller.refresh(ctx)
	}
	if err != nil {
		return fmt.Errorf("sqlcluster: send a heartbeat: %w", err)
	}
	return nil
}

func (m *membership) TransferLeadership(ctx context.Context, to cluster.MemberID) error {
	if to.Check() != nil {
		to = "" // no preferred successor
	}
	err := m.check(ctx)
	if err == nil {
		err = m.transferLeader(ctx, to)
	}
	if err == nil {
		err = m.poller.refresh(ctx)
	}
	if err != nil {
		return fmt.Errorf("sqlcluster: transfer the leadership: %w", err)
	}
	return nil
}
