package enginetest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/clustertest"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

const peerToken = "Bearer the members' own"

// hangLimit is the timeout for waits that may hang. It is long because a few megabytes take half a minute under the
// race detector on a busy machine.
const hangLimit = 3 * time.Minute

// A Crowd is an in-process cluster whose members communicate over HTTP and never restart. Each has its own server,
// archive store and Orchestrator, and all share one record. The first member leads.
//
// Use a synctest bubble if members query each other, because they wait at most two seconds for a response.
type Crowd struct {
	T       testing.TB
	Sim     *clustertest.Sim
	Record  *trackingtest.Memory
	Members map[string]*Member
	Edit    func(id string, c *upgrade.Config) // edits the Config of every member that boots
	Key     archive.PrivateKey

	pipes     *Pipes // nil in a benchmark, which measures loopback
	transport *http.Transport
}

// A Member is one server of a Crowd.
type Member struct {
	*upgrade.Orchestrator
	peerapi.Operations
	id      string
	Path    string // path of its binary
	Srv     *httptest.Server
	Blobs   archive.Store
	Wire    *Wire // its requests to others
	Handler atomic.Pointer[httpapi.Handler]
	Stop    func()
	done    chan struct{}
	boots   int
}

// NewCrowd starts a Crowd with the given members.
func NewCrowd(t testing.TB, ids ...string) *Crowd {
	t.Helper()
	return CrowdWith(t, nil, ids...)
}

// CrowdWith is like NewCrowd, but calls edit on each member's Config.
func CrowdWith(t testing.TB, edit func(id string, c *upgrade.Config), ids ...string) *Crowd {
	t.Helper()
	key, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	c := &Crowd{T: t, Sim: clustertest.NewSim(), Record: trackingtest.NewMemory(), Members: map[string]*Member{}, Edit: edit, Key: key}
	c.transport = &http.Transport{}
	if _, benchmark := t.(*testing.B); !benchmark {
		c.pipes = &Pipes{}
		c.transport.DialContext = c.pipes.Dial
	}
	t.Cleanup(c.transport.CloseIdleConnections)
	for i, id := range ids {
		c.Join(id, i == 0)
	}
	for _, id := range ids {
		c.Boot(c.Members[id])
	}
	return c
}

// Join adds a member to the cluster without starting its engine. It responds with 404 until Boot.
func (c *Crowd) Join(id string, leads bool) *Member {
	c.T.Helper()
	m := &Member{id: id, Path: filepath.Join(hosttest.FastDir(c.T), "kvd"), Blobs: &archivetest.Memory{}, Wire: &Wire{}}
	WriteBinary(c.T, m.Path, "old")
	m.Wire.next = c.transport
	m.Srv = c.serve(id, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if h := m.Handler.Load(); h != nil {
			h.ServeHTTP(w, r)
			return
		}
		http.NotFound(w, r) // a server that does not know of upgrades
	}))
	c.T.Cleanup(m.Srv.Close)
	c.Members[id] = m
	c.Sim.Add(cluster.Member{ID: cluster.MemberID(id), Addr: m.Srv.URL, Voter: true, Healthy: true, Leader: leads})
	return m
}

// serve starts an HTTP server for member id, in memory or, in a benchmark, on loopback.
func (c *Crowd) serve(id string, h http.Handler) *httptest.Server {
	if c.pipes == nil {
		return httptest.NewServer(h)
	}
	s := &httptest.Server{Listener: c.pipes.Listen(id + ":80"), Config: &http.Server{Handler: h}}
	s.Start()
	return s
}

// Boot starts a new Orchestrator and its HTTP API on m, and returns m once it runs.
func (c *Crowd) Boot(m *Member) *Member {
	c.T.Helper()
	started, err := BootAt(m.Path, identity("1.0.0"), guard.Process{})
	if err != nil {
		c.T.Fatal(err)
	}
	m.boots++
	GuardOf(started).BootID = fmt.Sprintf("%s/%d", m.id, m.boots)
	conf := Disk{Path: m.Path}.Config(started, func() error { return errors.New("nothing restarts here") })
	conf.Archives = m.Blobs
	conf.Cluster = c.Sim.Member(cluster.MemberID(m.id))
	conf.Tracking = c.Record.Handle()
	conf.PeerClient = &http.Client{Transport: m.Wire}
	conf.Keys = []archive.PublicKey{c.Key.Public()}
	conf.StageTimeout = hangLimit
	conf.Drain = nil
	if c.Edit != nil {
		c.Edit(m.id, &conf)
	}
	m.Blobs = conf.Archives
	m.Orchestrator, err = upgrade.New(conf)
	if err != nil {
		c.T.Fatal(err)
	}
	m.Operations = m.Internal()
	handler, err := httpapi.New(httpapi.Config{Upgrader: m.Orchestrator, Authorize: func(r *http.Request, right httpapi.Right) error {
		if right == httpapi.RightPeer && r.Header.Get("Authorization") != peerToken {
			return httpapi.ErrUnauthenticated
		}
		return nil
	}})
	if err != nil {
		c.T.Fatal(err)
	}
	m.Handler.Store(handler)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	m.done = done
	m.Stop = func() { cancel(); <-done }
	c.T.Cleanup(m.Stop)
	run := m.Orchestrator
	go func() { defer close(done); run.Run(ctx) }()
	<-(*Private[*lifecycle.State](run)).Begun()
	return m
}

// Release returns a signed archive of version, padded with size bytes.
func (c *Crowd) Release(version string, size int) archivetest.Packed {
	c.T.Helper()
	return archivetest.Pack(c.T, archivetest.Spec{
		Product: "kvd", Program: "kvd", Version: version, Key: c.Key, Stored: true,
		Files: map[string][]byte{"share/ballast": noise(size)},
	})
}

// noise returns size deterministic, incompressible bytes.
func noise(size int) []byte {
	b := make([]byte, 0, size+32)
	for sum := sha256.Sum256([]byte("noise")); len(b) < size; sum = sha256.Sum256(sum[:]) {
		b = append(b, sum[:]...)
	}
	return b[:size]
}

func (c *Crowd) Stage(id string, p archivetest.Packed) (api.Staged, error) {
	return c.Members[id].Stage(c.T.Context(), bytes.NewReader(p.Bytes),
		api.StageOptions{Size: int64(len(p.Bytes)), Digest: p.Digest})
}

// Run returns the run on record.
func (c *Crowd) Run() runstate.Run { return load(c.T, c.Record, runstate.KeyRun, runstate.DecodeRun) }

// Report returns the report of the member id on record.
func (c *Crowd) Report(id string) runstate.Report {
	return load(c.T, c.Record, runstate.MemberKey(id), runstate.DecodeReport)
}

// Until waits until ok returns true, checking after each change of the record. It fails the test after hangLimit.
func (c *Crowd) Until(what string, ok func() bool) {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(c.T.Context(), hangLimit)
	defer cancel()
	for {
		_, place, err := c.Record.Wait(ctx, "")
		if ok() {
			return
		}
		if err == nil {
			_, _, err = c.Record.Wait(ctx, place)
		}
		if err != nil {
			for id, m := range c.Members {
				c.T.Logf("%s asked %q, reports %+v, lacks %+v", id, m.Wire.Asked(), c.Report(id), c.Report(id).Lacks)
			}
			c.T.Fatalf("never: %s\nrun %s\n%v", what, c.Run().Status, c.Run().Log)
		}
	}
}

// Holds returns nil if the store of member id has the complete archive p and its unpacked files.
func (c *Crowd) Holds(id string, p archivetest.Packed) error {
	_, err := archive.Check(c.T.Context(), noPut{c.Members[id].Blobs}, p.Digest, p.Policy)
	return err
}

// noPut is an archive store that refuses writes.
type noPut struct{ archive.Store }

func (noPut) Put(context.Context, archive.Digest, io.Reader) (archive.Digest, error) {
	return "", errors.New("was not there")
}

// Empty reports whether the archive store of member id is empty.
func (c *Crowd) Empty(id string) bool {
	for range c.Members[id].Blobs.List(context.Background()) {
		return false
	}
	return true
}

// WriteBinary writes a fake binary for this platform to path. text distinguishes it from others.
func WriteBinary(t testing.TB, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, archivetest.Program(Platform(), text), 0o755); err != nil {
		t.Fatal(err)
	}
}
