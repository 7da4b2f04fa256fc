package fleettest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
)

// A member is what a Memory knows of one.
type member struct {
	keys    []string
	beating bool
	silent  time.Duration // since its last heartbeat, without the time that the backend was away
}

// Join implements upgrade.Fleet. It panics if it is called twice.
func (h *Handle) Join(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership {
	h.m.change(func() {
		if h.ctx != nil {
			panic(fmt.Sprintf("fleettest: a process that has joined as %q joins again as %q", h.id, id))
		}
		h.ctx, h.id, h.keys = ctx, id, slices.Clone(keys)
		h.m.joined = append(h.m.joined, h)
	})
	context.AfterFunc(ctx, func() { h.m.change(func() {}) }) // silence begins then, not when somebody looks
	return membership{h}
}

// Leave implements upgrade.Fleet. A member whose process still sends heartbeats loses its keys, and joins again.
func (h *Handle) Leave(ctx context.Context, id cluster.MemberID) error {
	return h.do(ctx, "leave", func() error {
		h.m.remove(id)
		h.m.settle()
		return nil
	})
}

// settle does what the backend has done since the last call. Whatever starts or ends heartbeats calls it, so a member
// has been either beating or silent for all that time.
func (m *Memory) settle() {
	now := time.Now()
	passed := now.Sub(m.settled)
	m.settled = now
	m.joined = slices.DeleteFunc(m.joined, func(h *Handle) bool { return h.ctx.Err() != nil })
	if m.unreachable {
		return
	}
	for id, mb := range m.members {
		if !mb.beating {
			mb.silent += passed
		}
		mb.beating = false
		if mb.silent >= m.config.Evict {
			m.remove(id)
		}
	}
	for _, h := range m.joined {
		if !h.unreachable {
			m.beat(h)
		}
	}
	if !m.healthy(m.leader) {
		m.leader = m.successor("")
	}
}

// beat takes a heartbeat of h.
func (m *Memory) beat(h *Handle) {
	mb := m.members[h.id]
	if mb == nil {
		mb = &member{}
		m.members[h.id] = mb
	}
	if h.row != nil && h.row != mb {
		h.rejoins++
		m.wake()
	}
	h.row = mb
	*mb = member{keys: h.keys, beating: true}
}

func (m *Memory) remove(id cluster.MemberID) {
	if mb := m.members[id]; mb != nil {
		for _, key := range mb.keys {
			delete(m.values, key)
		}
		delete(m.members, id)
	}
}

func (m *Memory) healthy(id cluster.MemberID) bool {
	mb := m.members[id]
	return mb != nil && mb.silent < m.config.Silence
}

// successor returns the member of the oldest process that sends heartbeats, other than not: "" if there is none.
func (m *Memory) successor(not cluster.MemberID) cluster.MemberID {
	for _, h := range m.joined {
		if !h.unreachable && h.id != not {
			return h.id
		}
	}
	return ""
}

// A membership is what Join returns.
type membership struct{ h *Handle }

func (s membership) Self() cluster.MemberID { return s.h.id }

func (s membership) Members(ctx context.Context) (all []cluster.Member, err error) {
	m := s.h.m
	err = s.h.do(ctx, "members", func() error {
		if m.members[s.h.id] == nil {
			return fmt.Errorf("%s is no member, and its Join has ended", s.h.id)
		}
		for _, id := range slices.Sorted(maps.Keys(m.members)) {
			all = append(all, cluster.Member{ID: id, Voter: true, Leader: id == m.leader, Healthy: m.healthy(id)})
		}
		return nil
	})
	return all, err
}

func (s membership) Sync(ctx context.Context) error { return s.h.reach(ctx, "sync") }

func (s membership) TransferLeadership(ctx context.Context, to cluster.MemberID) error {
	m, self := s.h.m, s.h.id
	return s.h.do(ctx, "transfer leadership", func() error {
		if m.leader != self {
			return nil
		}
		next := m.successor(self)
		switch {
		case next == "":
			return fmt.Errorf("there is nobody to let go to: %w", errors.ErrUnsupported)
		case m.healthy(to):
			m.leader = to
		default:
			m.leader = next
		}
		return nil
	})
}
