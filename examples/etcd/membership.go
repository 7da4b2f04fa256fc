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

const probeInterval, probeTimeout, recheckTimeout = 250 * time.Millisecond, time.Second, 100 * time.Millisecond

// A membership is a cluster.Membership. etcd does not export which peers it can reach, so this probes their raft ports.
type membership struct {
	etcd     *etcdserver.EtcdServer
	client   *http.Client
	answered sync.Map // by etcd's member ID: whether the last probe succeeded
}

// newMembership probes the other members with client until etcd stops.
func newMembership(etcd *etcdserver.EtcdServer, client *http.Client) *membership {
	m := &membership{etcd: etcd, client: client}
	go func() {
		for {
			var probes sync.WaitGroup
			for _, peer := range etcd.Cluster().Members() {
				if peer.ID != etcd.MemberID() {
					probes.Go(func() { m.answered.Store(peer.ID, m.probe(peer.PeerURLs[0], probeTimeout)) })
				}
			}
			probes.Wait()
			select {
			case <-time.After(probeInterval):
			case <-etcd.StoppingNotify():
				return
			}
		}
	}()
	return m
}

func (m *membership) probe(url string, timeout time.Duration) bool {
	res, err := (&http.Client{Transport: m.client.Transport, Timeout: timeout}).Get(url + rafthttp.ProbingPrefix)
	if err != nil {
		return false
	}
	defer res.Body.Close()
	_, err = io.Copy(io.Discard, res.Body)
	return err == nil && res.StatusCode == http.StatusOK
}

func (m *membership) Self() cluster.MemberID { return cluster.MemberID(m.etcd.Cfg.Name) }

func (m *membership) Members(ctx context.Context) (all []cluster.Member, err error) {
	leader := m.etcd.Leader()
	for _, peer := range m.etcd.Cluster().Members() {
		answered, _ := m.answered.Load(peer.ID)
		member := cluster.Member{
			ID:    cluster.MemberID(cmp.Or(peer.Name, peer.ID.String())), // it has no name before its first start
			Voter: !peer.IsLearner, Leader: peer.ID == leader, Healthy: answered == true, Replicated: true,
		}
		if peer.ID == m.etcd.MemberID() {
			member.ID = m.Self()
			member.Healthy = true
		}
		if !member.Healthy { // it may have restarted since the last probe
			member.Healthy = m.probe(peer.PeerURLs[0], recheckTimeout)
		}
		if len(peer.ClientURLs) > 0 {
			member.Addr = peer.ClientURLs[0]
		}
		all = append(all, member)
	}
	slices.SortFunc(all, func(a, b cluster.Member) int { return cmp.Compare(a.ID, b.ID) })
	return all, context.Cause(ctx)
}

// Sync is a linearizable read of any key. Learners refuse that only over gRPC.
func (m *membership) Sync(ctx context.Context) error {
	_, err := read(ctx, m.etcd, &pb.RangeRequest{Key: []byte("sync")})
	return err
}

func (m *membership) TransferLeadership(ctx context.Context, to cluster.MemberID) error {
	self := uint64(m.etcd.MemberID())
	if ctx.Err() != nil || m.etcd.Lead() != self {
		return context.Cause(ctx)
	}
	others := map[cluster.MemberID]uint64{}
	for _, peer := range m.etcd.Cluster().Members() {
		if !peer.IsLearner && uint64(peer.ID) != self {
			others[cluster.MemberID(peer.Name)] = uint64(peer.ID)
		}
	}
	switch {
	case len(others) == 0:
		return fmt.Errorf("etcd has no other voter: %w", errors.ErrUnsupported)
	case to == m.Self():
		return nil
	case others[to] == 0:
		return fmt.Errorf("cannot transfer leadership to %s, which is not a voter", to)
	}
	limited, cancel := context.WithTimeout(ctx, m.etcd.Cfg.ReqTimeout()) // MoveLeader does not notice a failure
	defer cancel()
	if err := m.etcd.MoveLeader(limited, self, others[to]); err != nil && m.etcd.Lead() == self {
		return fmt.Errorf("transfer leadership to %s: %w", to, cmp.Or(context.Cause(ctx), err))
	}
	return nil
}
