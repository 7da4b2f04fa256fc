package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

var builds = &servertest.Builds{Product: "raftkv", Package: "."}

func TestMain(m *testing.M) { servertest.Main(m, runtime.GOMAXPROCS(0), builds) }

// certify writes into dir the certificates of the member with index i, whose raft port is l.
func certify(t *testing.T, ca *democerts.Authority, i int, l net.Listener, dir string) {
	t.Helper()
	ca.Addresses = []net.IP{l.Addr().(*net.TCPAddr).IP}
	if err := ca.Write(dir, raft.ServerID(fmt.Sprint("m", i+1))); err != nil {
		t.Fatal(err)
	}
}

type member struct {
	*servertest.Server // nil if the member runs in the test's process
	addr               string
}

// ask sends a request, and returns the answer.
func (m *member) ask(ctx context.Context, method, key, value string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return send(ctx, method, m.addr, key, value)
}

// write sets a key on the current leader.
func write(ctx context.Context, members []*member, key, value string) error {
	var err error
	for ctx.Err() == nil {
		for _, m := range members {
			if _, err = m.ask(ctx, http.MethodPut, key, value); err == nil {
				return nil
			}
		}
		time.Sleep(5 * time.Millisecond) // poll until there is a leader
	}
	return fmt.Errorf("%w, after: %w", context.Cause(ctx), err)
}

// Three members upgrade themselves, the leader last, while clients write, and nothing
// that was acknowledged is lost.
func TestRoll(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	ca, err := democerts.New()
	if err != nil {
		t.Fatal(err)
	}
	var members []*member
	var all []string
	for i := range 3 {
		m := &member{Server: servertest.New(t)}
		m.addr = m.Addr
		m.Label = fmt.Sprint("m", i+1)
		m.Tool = m.Path("raftkv")
		m.Install(builds, "1.0.0")
		members = append(members, m)

		peers := proctest.Listen(t)
		freeport.Release(peers)
		certify(t, ca, i, peers, m.Dir)
		all = append(all, fmt.Sprintf("%s=%s", m.Label, peers.Addr()))
	}
	first := members[0]
	first.Release = builds.Archive(t, "1.1.0")

	for _, m := range members {
		m.Start(m.Command("./raftkv", "-id", m.Label, "-http", m.Addr, "-members", strings.Join(all, ","),
			"-tls-ca", democerts.CAFile, "-tls-cert", democerts.CertFile, "-tls-key", democerts.KeyFile))
	}

	begun, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := write(begun, members, "/first", "yes"); err != nil {
		t.Fatal(err)
	}
	for i, m := range members {
		for got := ""; got != "yes"; { // it may not even listen yet
			if got, err = m.ask(begun, http.MethodGet, "/first", ""); begun.Err() != nil {
				t.Fatalf("m%d does not serve: %q, %v", i+1, got, err)
			}
		}
	}
	var wrote atomic.Int64
	writing, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for n := int64(1); write(writing, members, fmt.Sprint("/", n), fmt.Sprint(n)) == nil; n++ {
			wrote.Store(n)
			time.Sleep(5 * time.Millisecond) // all members have one disk here
		}
	}()
	read := make([]int, len(members))
	var readers sync.WaitGroup
	for i, m := range members {
		readers.Go(func() {
			for writing.Err() == nil {
				got, err := m.ask(writing, http.MethodGet, "/first", "")
				if writing.Err() == nil && (err != nil || got != "yes") {
					t.Errorf("m%d answered %q after %d reads, %v", i+1, got, read[i], err)
					return
				}
				read[i]++
				time.Sleep(5 * time.Millisecond)
			}
		})
	}
	text := first.Run("RELEASE --yes", 0)
	stop()
	<-ended
	readers.Wait()
	if !strings.Contains(text, "finished: raftkv 1.1.0") || !strings.Contains(text, "hands over leadership") {
		t.Errorf("the upgrade:\n%s", text)
	}
	want, err := os.ReadFile(builds.Binary(t, "1.1.0"))
	if err != nil {
		t.Fatal(err)
	}
	last := wrote.Load()
	if last == 0 {
		t.Error("nothing was written meanwhile")
	}
	for i, m := range members {
		if got, err := os.ReadFile(m.Tool); err != nil || !bytes.Equal(got, want) {
			t.Errorf("m%d has another program: %v", i+1, err)
		}
		for end := time.Now().Add(30 * time.Second); time.Now().Before(end); { // it follows the leader
			if got, err := m.ask(t.Context(), http.MethodGet, fmt.Sprint("/", last), ""); err == nil && got != "" {
				break
			}
		}
		for n := int64(1); n <= last; n++ {
			if got, err := m.ask(t.Context(), http.MethodGet, fmt.Sprint("/", n), ""); err != nil || got != fmt.Sprint(n) {
				t.Fatalf("m%d has %q for write %d of %d, %v", i+1, got, n, last, err)
			}
		}
	}
	t.Logf("%d writes, %d reads of each member\n%s", last, read, text)
}
