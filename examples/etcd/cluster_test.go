package main

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"

	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
)

var builds = &servertest.Builds{Product: "etcdkv", Package: ".", Variables: []string{"main.fault"}}

func TestMain(m *testing.M) { servertest.Main(m, 4, builds) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually repeats f until it succeeds.
func eventually(t *testing.T, f func() error) {
	t.Helper()
	for end := time.Now().Add(demoPatience); ; time.Sleep(100 * time.Millisecond) {
		if err := f(); err == nil || time.Now().After(end) {
			check(t, err)
			return
		}
	}
}

// An embedded is a real etcd member in the test's process.
type embedded struct {
	options
	*membership
	close    func()
	isolated *atomic.Pointer[embedded] // the member of its cluster that is cut off
	probes   http.Transport
}

// planEmbedded returns three members that have not started.
func planEmbedded(t *testing.T) (all []*embedded) {
	nodes, err := planNodes(t.TempDir())
	check(t, err)
	isolated := new(atomic.Pointer[embedded])
	for _, n := range nodes {
		e := &embedded{isolated: isolated, close: func() {}}
		e.options, err = parseFlags(append(n.args, "-admin-addr", ""))
		check(t, err)
		e.probes.TLSClientConfig, err = e.tls.ClientConfig()
		check(t, err)
		t.Cleanup(func() { e.close() })
		all = append(all, e)
	}
	return all
}

// startAll forms a cluster of the members, or restarts it.
func startAll(t *testing.T, all []*embedded) []*embedded {
	for _, e := range all {
		check(t, e.start())
	}
	for _, e := range all {
		select {
		case <-e.etcd.ReadyNotify():
		case <-time.After(demoPatience):
			t.Fatalf("%s is not ready", e.id)
		}
	}
	return all
}

// startSingle makes e a cluster of one.
func startSingle(t *testing.T, e *embedded) *embedded {
	e.members, e.election = e.id+"="+e.etcdAddr, 500*time.Millisecond
	return startAll(t, []*embedded{e})[0]
}

func (e *embedded) start() (err error) {
	var etcd *embed.Etcd
	if etcd, err = startEtcd(e.options); err == nil {
		e.membership = newMembership(etcd.Server, &http.Client{Transport: e})
		e.close = sync.OnceFunc(func() { etcd.Server.HardStop(); etcd.Close() }) // without a leadership transfer
	}
	return err
}

// RoundTrip drops the probes from and to a member that is cut off.
func (e *embedded) RoundTrip(r *http.Request) (*http.Response, error) {
	if cut := e.isolated.Load(); cut != nil && (cut == e || cut.etcdAddr == r.URL.Host) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return e.probes.RoundTrip(r)
}

func put(ctx context.Context, s *etcdserver.EtcdServer, key, value string) error {
	_, err := propose(ctx, s, s.Put, &pb.PutRequest{Key: []byte(dataPrefix + key), Value: []byte(value)})
	return err
}
