package main

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	etcdmembers "go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/lease"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/clustertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/certtest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
)

func TestStore(t *testing.T) {
	t.Parallel()
	all := planEmbedded(t)
	for _, e := range all {
		e.election = 10 * time.Second // the suite expects no election, however busy the machine is
	}
	startAll(t, all)
	trackingtest.TestStore(t, func(t *testing.T) (a, b tracking.Store) {
		return store{all[0].etcd, t.Name() + ":"}, store{all[1].etcd, t.Name() + ":"}
	})

	t.Run("a replica with other revisions", func(t *testing.T) {
		all[0].etcd.KV().Put([]byte("only here"), nil, lease.NoLease)
		for i := range 4 {
			s := store{all[i%2].etcd, "skewed:"}
			value, rev, err := s.Load(t.Context(), "key")
			if check(t, err); len(value) != i {
				t.Fatalf("%s has applied %d of %d swaps", all[i%2].id, len(value), i)
			}
			_, err = s.Swap(t.Context(), "key", rev, append(value, 'x'))
			check(t, err)
		}
	})
}

func TestRestart(t *testing.T) {
	t.Parallel()
	trackingtest.TestRestart(t, func(t *testing.T) (tracking.Store, func() tracking.Store) {
		e := planEmbedded(t)[0]
		restart := func() tracking.Store {
			e.close()
			return store{startSingle(t, e).etcd, "upgrade/"}
		}
		return restart(), restart
	})
}

func TestMembership(t *testing.T) {
	t.Parallel()
	all := startAll(t, planEmbedded(t))
	find := func(id cluster.MemberID) *embedded {
		return all[slices.IndexFunc(all, func(e *embedded) bool { return e.id == string(id) })]
	}
	clustertest.TestCluster(t, func(t *testing.T) clustertest.Cluster {
		for _, e := range all { // the previous clause may have transferred leadership
			eventually(t, func() error { return e.Sync(t.Context()) })
		}
		return clustertest.Cluster{
			Members: []cluster.Membership{all[0].membership, all[1].membership, all[2].membership},
			Write: func(ctx context.Context, via cluster.MemberID) error {
				return put(ctx, find(via).etcd, "key", "value")
			},
			Stop: func(id cluster.MemberID) func() cluster.Membership {
				find(id).close()
				return func() cluster.Membership {
					if err := find(id).start(); err != nil {
						t.Error(err)
					}
					return find(id).membership
				}
			},
			CutOff: func(id cluster.MemberID) func() {
				e := find(id)
				e.isolated.Store(e)
				for _, other := range all {
					e.etcd.CutPeer(other.etcd.MemberID())
					other.etcd.CutPeer(e.etcd.MemberID())
				}
				return func() {
					e.isolated.Store(nil)
					for _, other := range all {
						e.etcd.MendPeer(other.etcd.MemberID())
						other.etcd.MendPeer(e.etcd.MemberID())
					}
				}
			},
			Stall: func(id cluster.MemberID) func() {
				tx := find(id).etcd.Backend().BatchTx() // applying a write needs this lock
				tx.LockOutsideApply()
				return tx.Unlock
			},
		}
	})
}

func TestLearner(t *testing.T) {
	t.Parallel()
	all, ctx := planEmbedded(t), t.Context()
	voter, learner := startSingle(t, all[0]), all[1]
	urls := types.MustNewURLs([]string{"https://" + learner.etcdAddr})
	_, err := voter.etcd.AddMember(ctx, *etcdmembers.NewMemberAsLearner("", urls, "", nil))
	check(t, err)
	members, err := voter.Members(ctx)
	if check(t, err); len(members) != 2 || members[0].ID.Check() != nil || members[0].Healthy {
		t.Errorf("before its first start: %+v", members)
	}
	learner.members, learner.join = voter.members+",m2="+learner.etcdAddr, true
	eventually(t, learner.start)
	want := cluster.Member{ID: "m2", Addr: "https://" + learner.upgradeAddr, Healthy: true, Replicated: true}
	eventually(t, func() error {
		if members, _ := voter.Members(ctx); members[1] != want {
			return fmt.Errorf("members: %+v", members)
		}
		return learner.Sync(ctx)
	})
	_, err = store{learner.etcd, "upgrade/"}.Swap(ctx, "key", "", nil)
	check(t, err)
	if err := voter.TransferLeadership(ctx, "m2"); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("transfer to a learner: %v", err)
	}
}

func compact(t *testing.T, e *embedded) {
	_, err := e.etcd.Compact(t.Context(), &pb.CompactionRequest{Revision: e.etcd.KV().Rev(), Physical: true})
	check(t, err)
}

func TestWaitAfterCompaction(t *testing.T) {
	t.Parallel()
	e := startSingle(t, planEmbedded(t)[0])
	s := store{e.etcd, "upgrade/"}
	ctx, cancel := context.WithTimeout(t.Context(), demoPatience)
	defer cancel()
	_, since, err := s.Wait(ctx, "")
	check(t, err)
	_, err = s.Swap(ctx, "key", "", nil)
	check(t, errors.Join(err, put(ctx, e.etcd, "other", "")))
	compact(t, e)
	if keys, _, err := s.Wait(ctx, since); err != nil || !slices.Equal(keys, []string{"key"}) {
		t.Errorf("got %q, %v", keys, err)
	}
}

func TestChecksum(t *testing.T) {
	t.Parallel()
	e := startSingle(t, planEmbedded(t)[0])
	r := replica{e.etcd, e.dir}
	sum := func(at int64) string {
		_, sum, err := r.checksum(t.Context(), revision(at))
		check(t, err)
		return string(sum)
	}
	for i := range pageSize + 1 {
		check(t, put(t.Context(), e.etcd, fmt.Sprint(i), "value"))
	}
	at := e.etcd.KV().Rev()
	before := sum(at)
	compact(t, e)
	check(t, put(t.Context(), e.etcd, "99", "VALUE")) // the last key
	if sum(at) != before {
		t.Error("a compaction or a later write has changed the sum")
	}
	if sum(at+1) == before {
		t.Error("the sum ignores the second page")
	}
	if _, _, err := r.checksum(t.Context(), revision(at-1)); err == nil {
		t.Error("a compacted revision has a sum")
	}
}

// The sum is that of one unpaged read, wherever the last page ends. Members of different releases compare it.
func TestChecksumIgnoresPages(t *testing.T) {
	t.Parallel()
	e := startSingle(t, planEmbedded(t)[0])
	want, n := sha256.New(), 0
	for _, keys := range []int{0, pageSize - 1, pageSize, pageSize + 1} {
		for ; n < keys; n++ {
			check(t, put(t.Context(), e.etcd, fmt.Sprintf("%03d", n), "value"))
			fmt.Fprintf(want, "8 5 data/%03dvalue", n)
		}
		scheme, sum, err := replica{e.etcd, e.dir}.checksum(t.Context(), revision(e.etcd.KV().Rev()))
		if check(t, err); scheme != "sha256-v1" || string(sum) != string(want.Sum(nil)) {
			t.Errorf("%d keys: %s %x", keys, scheme, sum)
		}
	}
}

func TestVerifyCertificate(t *testing.T) {
	o := planEmbedded(t)[0].options
	check(t, o.verifyCertificate())
	certtest.NeedsBothUsages(t, o.tls.TrustedCAFile, o.tls.CertFile, o.tls.KeyFile, o.verifyCertificate)
	o.tls.TrustedCAFile = planEmbedded(t)[0].tls.TrustedCAFile
	if err := o.verifyCertificate(); !errors.As(err, new(x509.UnknownAuthorityError)) {
		t.Errorf("the wrong CA: %v", err)
	}
}

func TestReadable(t *testing.T) {
	t.Parallel()
	e := startSingle(t, planEmbedded(t)[0])
	r := replica{e.etcd, e.dir}
	check(t, errors.Join(r.register("same"), os.WriteFile(r.versionFile("older"), []byte("3.6.18"), 0o600)))
	eventually(t, func() error { // etcd sets its cluster version after the start
		if r.readable(t.Context(), "older") == nil {
			return errors.New("an older minor version may read the data")
		}
		return nil
	})
	check(t, r.readable(t.Context(), "same"))
	if r.readable(t.Context(), "unknown") == nil {
		t.Error("an unknown release may read the data")
	}
}
