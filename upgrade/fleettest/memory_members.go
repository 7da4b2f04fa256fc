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

// A member is a Memory's entry for one fleet member.
type member struct {
	keys    []string
	beating bool
	silent  time.Duration // time since its last heartbeat, excluding outages of the backend
}

// Join adds the member id to the fleet, and keeps it healthy until ctx is done. See [upgrade.Fleet]. It panics if it is
// called twice.
func (h *Handle) Join(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership {
	h.m.change(func() {
		if h.ctx != nil {
			panic(fmt.Sprintf("fleettest: a process that has joined as %q joins again as %q", h.id, id))
		}
		h.ctx, h.id, h.keys = ctx, id, slices.Clone(keys)
		h.m.joined = append(h.m.joined, h)
	})
	context.AfterFunc(ctx, func() { h.m.change(func() {}) }) // note the moment at which the heartbeats stop
	return membership{h}
}

// Leave removes the member id and its entries in the shared record. If that member's process still sends heartbeats, it
// joins again.
func (h *Handle) Leave(ctx context.Context, id cluster.MemberID) error {
	return h.do(ctx, "leave", func() error {
		h.m.remove(id)
		h.m.settle()
		return nil
	})
}

// settle applies the time that has passed since its last call: it counts missed heartbeats, evicts members, and
// replaces an unhealthy leader. It is called whenever heartbeats start or stop, so each member was in one state for all
// that time.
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

// beat records a heartbeat of h, and adds its member again if that was removed.
func (m *Memory) beat(h *Handle) {
	mb := m.members[h.id]
	if mb == nil {
		mb = &member{}
		m.members[h.id] = mb
	}
	if h.row != nil && h.row != mb {
		// The member's keys were deleted with it, so make its next Wait report any key as changed.
		h.rejoins++
		m.wake()
	}
	h.row = mb
	*mb = member{keys: h.keys, beating: true}
}

// remove deletes the member id and its keys in the record. m.mu must be held.
func (m *Memory) remove(id cluster.MemberID) {
	if mb := m.members[id]; mb != nil {
		for _, key := range mb.keys {
			delete(m.values, key)
		}
		delete(m.members, id)
	}
}

// healthy reports whether id is a member whose last heartbeat is recent enough.
func (m *Memory) healthy(id cluster.MemberID) bool {
	mb := m.members[id]
	return mb != nil && mb.silent < m.config.Silence
}

// successor returns the next leader: the longest-joined reachable member other than not, or "" if there is none.
func (m *Memory) successor(not cluster.MemberID) cluster.MemberID {
	for _, h := range m.joined {
		if !h.unreachable && h.id != not {
			return h.id
		}
	}
	return ""
}

// A membership is the cluster.Membership that Join returns.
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

// Sync only checks that the backend is reachable, because all members read the same memory and cannot lag.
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
