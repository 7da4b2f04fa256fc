package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"

	"github.com/leaderlast/leaderlast/cluster"
)

const (
	probeInterval  = 250 * time.Millisecond
	probeTimeout   = time.Second
	recheckTimeout = 100 * time.Millisecond // of the probe that Members repeats for an unreachable member
)

// A membership is a cluster.Membership. etcd does not export which peers it can reach, so this probes their raft ports.
type membership struct {
	etcd     *etcdserver.EtcdServer
	client   *http.Client
	answered sync.Map // by etcd's member ID: whether the last probe succeeded
}

// newMembership probes the other members with client until etcd stops.
func newMembership(etcd *etcdserver.EtcdServer, client *http.Client) *membership {
	m := &membership{etcd: etcd, client: client}
	go m.probeUntilStopped()
	return m
}

// probeUntilStopped keeps m.answered up to date.
func (m *membership) probeUntilStopped() {
	for {
		var probes sync.WaitGroup
		for _, peer := range m.etcd.Cluster().Members() {
			if peer.ID == m.etcd.MemberID() {
				continue
			}
			probes.Go(func() {
				reachable := m.probe(peer.PeerURLs[0], probeTimeout)
				m.answered.Store(peer.ID, reachable)
			})
		}
		probes.Wait()

		select {
		case <-time.After(probeInterval):
		case <-m.etcd.StoppingNotify():
			return
		}
	}
}

// probe reports whether the raft port at url responds within timeout.
func (m *membership) probe(url string, timeout time.Duration) bool {
	client := &http.Client{Transport: m.client.Transport, Timeout: timeout}
	res, err := client.Get(url + rafthttp.ProbingPrefix)
	if err != nil {
		return false
	}
	defer res.Body.Close()

	_, err = io.Copy(io.Discard, res.Body)
	return err == nil && res.StatusCode == http.StatusOK
}

func (m *membership) Self() cluster.MemberID { return cluster.MemberID(m.etcd.Cfg.Name) }

func (m *membership) Members(ctx context.Context) ([]cluster.Member, error) {
	leader := m.etcd.Leader()

	var members []cluster.Member
	for _, peer := range m.etcd.Cluster().Members() {
		member := cluster.Member{
			ID:         cluster.MemberID(cmp.Or(peer.Name, peer.ID.String())), // it has no name before its first start
			Voter:      !peer.IsLearner,
			Leader:     peer.ID == leader,
			Replicated: true,
		}
		if len(peer.ClientURLs) > 0 {
			member.Addr = peer.ClientURLs[0]
		}

		answered, _ := m.answered.Load(peer.ID)
		switch {
		case peer.ID == m.etcd.MemberID():
			member.ID = m.Self()
			member.Healthy = true
		case answered == true:
			member.Healthy = true
		default:
			// It may have restarted since the last probe.
			member.Healthy = m.probe(peer.PeerURLs[0], recheckTimeout)
		}
		members = append(members, member)
	}

	slices.SortFunc(members, func(a, b cluster.Member) int { return cmp.Compare(a.ID, b.ID) })
	return members, context.Cause(ctx)
}

// Sync is a linearizable read of any key. Learners refuse that only over gRPC.
func (m *membership) Sync(ctx context.Context) error {
	_, err := read(ctx, m.etcd, &pb.RangeRequest{Key: []byte("sync")})
	return err
}

func (m *membership) TransferLeadership(ctx context.Context, to cluster.MemberID) error {
	self := uint64(m.etcd.MemberID())
	if ctx.Err() != nil || m.etcd.Lead() != self {
		return context.Cause(ctx) // nil if another member leads already
	}

	otherVoters := map[cluster.MemberID]uint64{}
	for _, peer := range m.etcd.Cluster().Members() {
		if !peer.IsLearner && uint64(peer.ID) != self {
			otherVoters[cluster.MemberID(peer.Name)] = uint64(peer.ID)
		}
	}
	if len(otherVoters) == 0 {
		return fmt.Errorf("etcd has no other voter: %w", errors.ErrUnsupported)
	}
	if to == m.Self() {
		return nil
	}
	successor := otherVoters[to]
	if successor == 0 {
		return fmt.Errorf("cannot transfer leadership to %s, which is not a voter", to)
	}

	// MoveLeader does not notice a failure, so it needs a timeout.
	limited, cancel := context.WithTimeout(ctx, m.etcd.Cfg.ReqTimeout())
	defer cancel()
	err := m.etcd.MoveLeader(limited, self, successor)

	// An error does not matter if this member has lost the leadership anyway.
	if err != nil && m.etcd.Lead() == self {
		return fmt.Errorf("transfer leadership to %s: %w", to, cmp.Or(context.Cause(ctx), err))
	}
	return nil
}
