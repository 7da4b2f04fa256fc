package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

// A runningMember is a member that runs in the test's process, from one start until it stops.
type runningMember struct {
	addr string
	stop func() error
}

// startMember starts the member id, with the data and certificates in dir. Before it serves, it joins by a request to
// another member, if join names one.
func startMember(t *testing.T, id, dir, addr, members, join string) (*runningMember, error) {
	t.Helper()
	self := &httpserver.Server{Config: httpserver.Config{Product: "raftkv", Version: "1.0.0", Dir: filepath.Join(dir, "upgrades")}}
	self.SyncTimeout = time.Hour // never serve stale data, however slow the machine is
	self.Upgrade.AllowUnsigned = true
	peers := raftcluster.TransportConfig{
		Server:   self,
		CAFile:   filepath.Join(dir, democerts.CAFile),
		CertFile: filepath.Join(dir, democerts.CertFile),
		KeyFile:  filepath.Join(dir, democerts.KeyFile),
	}

	// The store's file stays locked until a process ends, so each start of this member works on a copy of its data.
	s := &store{values: map[string]string{}}
	if err := s.open(id, dataOfNextStart(t, dir), members, peers); err != nil {
		return nil, err
	}
	if join != "" {
		res, err := http.Get("http://" + join + "/first")
		if err != nil {
			return nil, fmt.Errorf("%s cannot join: %w", id, err)
		}
		res.Body.Close()
	}
	l, err := self.Sockets.Listen(t.Context(), "tcp", addr)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- self.Serve(ctx, &http.Server{Handler: s}, l) }()
	return &runningMember{addr, func() error {
		cancel()
		return errors.Join(<-ended, s.raft.Shutdown().Error())
	}}, nil
}

// dataOfNextStart replaces the data directory in dir with a copy of itself, and returns its path.
func dataOfNextStart(t *testing.T, dir string) string {
	t.Helper()
	data := filepath.Join(dir, "data")
	old := filepath.Join(t.TempDir(), "data")
	err := errors.Join(os.MkdirAll(data, 0o700), os.Rename(data, old), os.CopyFS(data, os.DirFS(old)))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// All members were stopped, and start one after another. Members that join through the first find its port open,
// although there is no leader yet. No client reads stale data.
func TestColdStart(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	ca, err := democerts.New()
	if err != nil {
		t.Fatal(err)
	}
	var all, dirs, addrs []string
	for i := range 3 {
		free, peers := proctest.Listen(t), proctest.Listen(t)
		all, addrs = append(all, fmt.Sprintf("m%d=%s", i+1, peers.Addr())), append(addrs, free.Addr().String())
		dirs = append(dirs, t.TempDir())
		certify(t, ca, i, peers, dirs[i])
		freeport.Release(free)
		freeport.Release(peers)
	}
	begin := func(i int, join string) (*runningMember, error) {
		return startMember(t, fmt.Sprint("m", i+1), dirs[i], addrs[i], strings.Join(all, ","), join)
	}
	var lives []*runningMember
	end := func() {
		for _, l := range lives {
			if err := l.stop(); err != nil {
				t.Error(err)
			}
		}
		lives = nil
	}
	defer end()
	for i := range 3 {
		l, err := begin(i, "")
		if err != nil {
			t.Fatal(err)
		}
		lives = append(lives, l)
	}
	var members []*member
	for _, addr := range addrs {
		members = append(members, &member{addr: addr})
	}
	if err := write(t.Context(), members, "/first", "yes"); err != nil {
		t.Fatal(err)
	}
	end()

	first, err := begin(0, "")
	if err != nil {
		t.Fatal(err)
	}
	lives = append(lives, first)
	conn, err := net.Dial("tcp", first.addr) // a client that connects before the other members start
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "GET /first HTTP/1.0\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	for i := 1; i < 3; i++ {
		l, err := begin(i, first.addr)
		if err != nil {
			t.Fatal(err)
		}
		lives = append(lives, l)
	}
	answer, err := io.ReadAll(conn)
	if err != nil || !strings.HasSuffix(string(answer), "\r\nyes\n") {
		t.Errorf("the first client was told %q, %v", answer, err)
	}
}
