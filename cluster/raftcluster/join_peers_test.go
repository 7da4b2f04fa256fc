package raftcluster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
)

// ask has the PeerClient of s get a URL.
func (s *joiner) ask(url string) (string, error) {
	ctx, cancel := context.WithTimeout(s.f.t.Context(), time.Minute)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		s.f.t.Fatal(err)
	}
	res, err := s.node.PeerClient.Do(r)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return fmt.Sprint(res.StatusCode, " ", string(body)), err
}

// addrOf returns the address of the member id in the view of s.
func (s *joiner) addrOf(id raft.ServerID) string {
	s.f.t.Helper()
	members, err := s.node.Cluster.Members(s.f.t.Context())
	if err != nil {
		s.f.t.Fatal(err)
	}
	for _, m := range members {
		if string(m.ID) == string(id) {
			return m.Addr
		}
	}
	return ""
}

// Members reach each other over raft's port, whatever JoinConfig.URL returns.
func TestPeerClient(t *testing.T) {
	t.Parallel()
	urls := func(tell func(raft.Server) (string, error)) func(c *raftcluster.JoinConfig) {
		return func(c *raftcluster.JoinConfig) {
			local := c.Local
			c.Upgrades = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, local, r.URL.Path) })
			if tell != nil {
				c.URL = func(_ context.Context, s raft.Server) (string, error) { return tell(s) }
			}
		}
	}
	for name, c := range map[string]struct {
		tell func(raft.Server) (string, error)
		addr string // the address to wait for
		want string
	}{
		"no look-up": {want: "200 m2/x/y"},
		"a look-up that fails": {
			tell: func(raft.Server) (string, error) { return "", errors.New("away") }, want: "200 m2/x/y"},
		"a look-up": {
			tell: func(s raft.Server) (string, error) { return "https://" + string(s.ID) + ".example.org", nil },
			addr: "https://m2.example.org", want: "200 m2/x/y"},
		"below a path": {
			tell: func(s raft.Server) (string, error) { return "https://example.org/" + string(s.ID) + "/", nil },
			addr: "https://example.org/m2/", want: "200 m2/x/y"},
		"one address for all": {
			tell: func(s raft.Server) (string, error) { return "https://example.org", nil },
			addr: "https://example.org", want: "is the upgrade API of m1 and m2:"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := &joined{t: t, join: urls(c.tell)}
			f.begin(2)
			s := f.servers[0]
			if c.addr == "" {
				c.addr = "raft://" + f.servers[1].addr
			}
			until(t, "the address is "+c.addr, func() bool { return s.addrOf("m1") != "raft://"+s.addr || c.addr == "raft://"+f.servers[1].addr })
			until(t, "the address is "+c.addr, func() bool { return s.addrOf("m2") == c.addr })
			got, err := s.ask(strings.TrimRight(c.addr, "/") + "/x/y")
			if got += fmt.Sprint(err); !strings.Contains(got, c.want) {
				t.Errorf("%s, want %s", got, c.want)
			}
			if got, err := s.ask("http://nobody.example.org/x/y"); err == nil || !strings.Contains(err.Error(), "no member") {
				t.Errorf("an address of nobody: %s, %v", got, err)
			}
		})
	}
}

// A client that is not a member gets no response, and raft keeps working.
func TestPortIgnoresNonMembers(t *testing.T) {
	t.Parallel()
	f := newJoined(t, 1)
	s := f.servers[0]
	for _, request := range []string{"GET / HTTP/1.1\r\nHost: x\r\n\r\n", "LLpGET / HTTP/1.1\r\nHost: x\r\n\r\n", "L"} {
		conn, err := net.Dial("tcp", s.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, request); err != nil {
			t.Fatal(err)
		}
		conn.(*net.TCPConn).CloseWrite()
		conn.SetDeadline(time.Now().Add(time.Minute))
		if answer, err := io.ReadAll(conn); len(answer) > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%q is answered with %q, %v", request, answer, err)
		}
	}
	s.set("a", "1")
	synced(t, s)
}

// The error of Join names the missing or invalid field.
func TestJoinRefuses(t *testing.T) {
	t.Parallel()
	f := newJoined(t, 1)
	s := f.servers[0]
	_, members, err := raftcluster.ListenTCP(net.JoinHostPort(hostOf(s.addr), "0"), nil)
	if err != nil {
		t.Fatal(err)
	}
	whole := raftcluster.JoinConfig{Raft: s.raft, Local: s.id, FSM: raftcluster.Wrap(s.kv), Logs: s.logs, Members: members, Upgrades: http.NotFoundHandler()}
	for want, fault := range map[string]func(*raftcluster.JoinConfig){
		"JoinConfig.Raft is required":                    func(c *raftcluster.JoinConfig) { c.Raft = nil },
		"JoinConfig.Local is required":                   func(c *raftcluster.JoinConfig) { c.Local = "" },
		"JoinConfig.FSM is required":                     func(c *raftcluster.JoinConfig) { c.FSM = nil },
		"JoinConfig.FSM is a *raftcluster_test.kv: give": func(c *raftcluster.JoinConfig) { c.FSM = s.kv },
		"JoinConfig.Logs is required":                    func(c *raftcluster.JoinConfig) { c.Logs = nil },
		"JoinConfig.Members is required":                 func(c *raftcluster.JoinConfig) { c.Members = nil },
		"JoinConfig.Upgrades is required":                func(c *raftcluster.JoinConfig) { c.Upgrades = nil },
	} {
		c := whole
		fault(&c)
		if _, err := raftcluster.Join(c); !errors.Is(err, fs.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	s.set("a", "1")
	s.snapshot()
	s.conf.NoSnapshotRestoreOnStart, s.refused = true, true
	s.restart()
	if !errors.Is(s.err, fs.ErrInvalid) || !strings.Contains(s.err.Error(), "NoSnapshotRestoreOnStart") {
		t.Errorf("a snapshot that was not restored: %v", s.err)
	}
	if _, _, err := raftcluster.ListenTCP("0.0.0.0:0", nil); !errors.Is(err, fs.ErrInvalid) || !strings.Contains(err.Error(), "advertise") {
		t.Errorf("an address that nobody can dial: %v", err)
	}
}
