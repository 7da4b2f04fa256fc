package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/leaderlast/leaderlast/cluster"
)

// A Sim is an in-memory cluster for tests. It has no goroutines, clock or automatic elections, and changes only when
// the test calls its methods. It works with testing/synctest if it is created inside the bubble. All methods are safe
// for concurrent use.
type Sim struct {
	mu       sync.Mutex // never held while waiting
	members  []cluster.Member
	transfer func(from, to cluster.MemberID) (cluster.MemberID, error)
	changed  chan struct{} // closed at the next change
}

// NewSim returns a cluster of healthy voters, the first of which leads. Their
// addresses are "http://" and the ID.
func NewSim(ids ...cluster.MemberID) *Sim {
	s := &Sim{changed: make(chan struct{})}
	for _, id := range ids {
		s.Add(cluster.Member{ID: id, Addr: "http://" + string(id), Voter: true, Healthy: true})
	}
	if len(ids) > 0 {
		s.Lead(ids[0])
	}
	return s
}

// Member returns the Membership of the member id, even if that member is unhealthy or has not been added yet. All
// members have the same view.
func (s *Sim) Member(id cluster.MemberID) cluster.Membership { return simMember{s, id} }

// Handles returns the Membership of every member, sorted by ID.
func (s *Sim) Handles() []cluster.Membership {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []cluster.Membership
	for _, m := range s.members {
		all = append(all, simMember{s, m.ID})
	}
	return all
}

// Add adds m to the cluster, or replaces the member with the same ID. If m.Leader is set, m becomes the only leader.
func (s *Sim) Add(m cluster.Member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i, found := slices.BinarySearchFunc(s.members, m.ID, func(m cluster.Member, id cluster.MemberID) int {
		return strings.Compare(string(m.ID), string(id))
	})
	if found {
		s.members[i] = m
	} else {
		s.members = slices.Insert(s.members, i, m)
	}
	if m.Leader {
		s.lead(m.ID)
	}
	s.wake()
}

// Remove removes the member id. Removing the leader leaves the cluster without one.
func (s *Sim) Remove(id cluster.MemberID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.members = slices.DeleteFunc(s.members, func(m cluster.Member) bool { return m.ID == id })
	s.wake()
}

// SetHealthy marks the member id as healthy or unhealthy. An unhealthy leader remains the leader until [Sim.Lead] or
// [Sim.Elect] replaces it.
func (s *Sim) SetHealthy(id cluster.MemberID, healthy bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := s.index(id); i >= 0 {
		s.members[i].Healthy = healthy
	}
	s.wake()
}

// Lead makes the member id the leader. With "", the cluster has no leader.
func (s *Sim) Lead(id cluster.MemberID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lead(id)
	s.wake()
}

// Elect simulates an election, and returns the leader. A healthy leader stays, and otherwise the healthy voter with the
// lowest ID wins. If the healthy voters do not form a quorum, the cluster has no leader and Elect returns "".
func (s *Sim) Elect() cluster.MemberID {
	s.mu.Lock()
	defer s.mu.Unlock()
	var next cluster.MemberID
	voters, healthyVoters := 0, 0
	for _, m := range s.members {
		if !m.Voter {
			continue
		}
		voters++
		if !m.Healthy {
			continue
		}
		healthyVoters++
		if next == "" || m.Leader {
			next = m.ID
		}
	}
	if healthyVoters < cluster.Quorum(voters) {
		next = ""
	}
	s.lead(next)
	s.wake()
	return next
}

// RefuseTransfers makes the leader's attempts to transfer leadership to another member fail with err, and change
// nothing. A nil err allows them again.
func (s *Sim) RefuseTransfers(err error) {
	if err == nil {
		s.SetTransfer(nil)
		return
	}
	s.SetTransfer(func(from, _ cluster.MemberID) (cluster.MemberID, error) { return from, err })
}

// SetTransfer lets f decide the outcome of the leader's calls of TransferLeadership. f returns the new leader ("" for
// none) and the error for the caller. It can thus pick another member than requested, move leadership but report an
// error, or report success and move nothing. f must not call methods of s.
//
// If f is nil, leadership goes to the requested member if that is a healthy voter, and otherwise to the healthy voter
// with the lowest ID. If there is none, the error wraps [errors.ErrUnsupported].
//
// A transfer of the leader to itself never moves leadership, and returns the error of f only if that wraps
// errors.ErrUnsupported. If f is nil, it succeeds if there is another voter, healthy or not.
func (s *Sim) SetTransfer(f func(from, to cluster.MemberID) (leader cluster.MemberID, err error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.transfer = f
}

// The following methods of Sim require s.mu to be held.

func (s *Sim) index(id cluster.MemberID) int {
	return slices.IndexFunc(s.members, func(m cluster.Member) bool { return m.ID == id })
}

// lead makes id the only leader of the simulated cluster. The caller holds s.mu.
func (s *Sim) lead(id cluster.MemberID) {
	for i := range s.members {
		s.members[i].Leader = s.members[i].ID == id
	}
}

// wake makes blocked calls of Sync check the cluster again. The caller holds s.mu.
func (s *Sim) wake() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// successor chooses the next leader if SetTransfer was not used: to if it is a healthy voter, and otherwise the first
// other healthy voter.
func (s *Sim) successor(from, to cluster.MemberID) (cluster.MemberID, error) {
	best := cluster.MemberID("")
	for _, m := range s.members {
		if m.ID != from && m.Voter && m.Healthy && (best == "" || m.ID == to) {
			best = m.ID
		}
	}
	if best == "" {
		return from, fmt.Errorf("nobody to let go to: %w", errors.ErrUnsupported)
	}
	return best, nil
}

// checkTransferSupported returns an error that wraps errors.ErrUnsupported if the leader can never step down.
func (s *Sim) checkTransferSupported(leader cluster.MemberID) error {
	err := error(nil)
	if s.transfer != nil {
		// By convention, a transfer to the leader itself only asks whether transfers are supported.
		_, err = s.transfer(leader, leader)
	} else if !slices.ContainsFunc(s.members, func(m cluster.Member) bool { return m.Voter && m.ID != leader }) {
		err = fmt.Errorf("there is no other voter: %w", errors.ErrUnsupported)
	}
	if errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("clustertest: transfer leadership of %s: %w", leader, err)
	}
	return nil
}

// A simMember is the view of one member.
type simMember struct {
	s  *Sim
	id cluster.MemberID
}

func (m simMember) Self() cluster.MemberID { return m.id }

func (m simMember) Members(ctx context.Context) ([]cluster.Member, error) {
	if ctx.Err() != nil {
		return nil, fmt.Errorf("clustertest: members: %w", context.Cause(ctx))
	}
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	return slices.Clone(m.s.members), nil
}

// Sync waits until the member is healthy and the cluster has a healthy leader.
func (m simMember) Sync(ctx context.Context) error {
	for {
		if ctx.Err() != nil {
			return fmt.Errorf("clustertest: sync %s: %w", m.id, context.Cause(ctx))
		}
		m.s.mu.Lock()
		i, changed := m.s.index(m.id), m.s.changed
		ok := i >= 0 && m.s.members[i].Healthy && slices.ContainsFunc(m.s.members, func(m cluster.Member) bool { return m.Leader && m.Healthy })
		m.s.mu.Unlock()
		if ok {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// TransferLeadership moves the simulated leadership if m leads. A transfer to m itself only reports whether transfers
// are supported.
func (m simMember) TransferLeadership(ctx context.Context, to cluster.MemberID) error {
	if ctx.Err() != nil {
		return fmt.Errorf("clustertest: transfer leadership of %s: %w", m.id, context.Cause(ctx))
	}
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	i := m.s.index(m.id)
	if i < 0 || !m.s.members[i].Leader {
		return nil
	}
	if to == m.id {
		return m.s.checkTransferSupported(m.id)
	}
	decide := m.s.transfer
	if decide == nil {
		decide = m.s.successor
	}
	leader, err := decide(m.id, to)
	m.s.lead(leader)
	m.s.wake()
	if err != nil {
		return fmt.Errorf("clustertest: transfer leadership of %s: %w", m.id, err)
	}
	return nil
}
